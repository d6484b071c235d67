//! Writes the schemas of `k8s-openapi` as data for `src/openapi/types.rs`. The code that produces them is several times as large.

mod types;

use std::error::Error;
use std::fmt::Write as _;
use std::path::PathBuf;
use std::{env, fs};

use schemars::Schema;
use schemars::generate::SchemaSettings;

use crate::types::{COMMON_TYPES, KIND_TYPES, KindType};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=build");
    let mut generator = SchemaSettings::openapi3().into_generator();
    let (mut kinds, mut common, mut schemas) = (String::new(), String::new(), String::new());
    for KindType { group, version, kind, listed, describe } in KIND_TYPES {
        let name = name(&describe(&mut generator));
        let gvk = format!("group: {group:?}, version: {version:?}, kind: {kind:?}");
        writeln!(kinds, "KindType {{ {gvk}, listed: {listed}, definition: {name:?} }},")?;
    }
    for describe in COMMON_TYPES {
        writeln!(common, "{:?},", name(&describe(&mut generator)))?;
    }
    for (name, schema) in generator.take_definitions(false) {
        writeln!(schemas, "({name:?}, {:?}),", schema.to_string())?;
    }
    for (file, rows) in [("kinds.rs", kinds), ("common.rs", common), ("schemas.rs", schemas)] {
        fs::write(PathBuf::from(env::var("OUT_DIR")?).join(file), format!("[{rows}]"))?;
    }
    Ok(())
}

fn name(reference: &Schema) -> String {
    let path = reference.as_value()["$ref"].as_str().expect("every type has a definition");
    path.rsplit('/').next().unwrap_or(path).to_owned()
}

//! Writes the schemas of `k8s-openapi` as data for `src/openapi/types.rs`. The code that produces them is several times as large.
//!
//! Also sets `cfg(quick_build)`, for checks that cost too much in a release.

mod types;

use std::error::Error;
use std::fmt::Write as _;
use std::path::PathBuf;
use std::{env, fs};

use k8s_openapi::serde_json::{self, Map, Value};
use schemars::Schema;
use schemars::generate::SchemaSettings;

use crate::types::{COMMON_TYPES, KIND_TYPES, KindType, RETIRED_KINDS};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=build");
    println!("cargo::rustc-check-cfg=cfg(quick_build)");
    if env::var("PROFILE")? == "debug" {
        println!("cargo::rustc-cfg=quick_build");
    }
    let mut generator = SchemaSettings::openapi3().into_generator();
    let (mut kinds, mut common, mut schemas) = (String::new(), String::new(), String::new());
    let current = KIND_TYPES.iter().map(|KindType { group, version, kind, listed, describe }| {
        ([group, version, kind], *listed, name(&describe(&mut generator)))
    });
    let retired = RETIRED_KINDS.iter().map(|[group, version, kind]| {
        let package = group.trim_end_matches(".k8s.io");
        ([group, version, kind], true, format!("io.k8s.api.{package}.{version}.{kind}"))
    });
    for ([group, version, kind], listed, name) in current.chain(retired) {
        let gvk = format!("group: {group:?}, version: {version:?}, kind: {kind:?}");
        writeln!(kinds, "KindType {{ {gvk}, listed: {listed}, definition: {name:?} }},")?;
    }
    for describe in COMMON_TYPES {
        writeln!(common, "{:?},", name(&describe(&mut generator)))?;
    }
    let retired: Map<String, Value> = serde_json::from_str(include_str!("retired.json"))?;
    for (name, schema) in generator.take_definitions(false).into_iter().chain(retired) {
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

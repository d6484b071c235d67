//! Keeps those flags of a `--no-start` line that `machine.json` does not hold, for the unit's plain `balsa up`.
//!
//! The file has the format of the configuration file, which overrides it. Settings from that file are not copied.

use std::ffi::OsString;

use anyhow::Result;
use balsa_apiserver::pki::write_private;
use balsa_nodeagent::config_file::{self, Document};
use serde_json::json;

use super::{Layer, line};
use crate::host::layout::Layout;
use crate::host::part::Part;
use crate::host::presence::exists;

/// Of these, the last value counts.
const SINGLE: [&str; 4] = ["container-runtime-endpoint", "allowed-unsafe-sysctls", "log-level", "log-format"];

/// A flag that the line has replaces all saved values of that flag.
pub fn write(layout: &Layout, words: &[OsString]) -> Result<()> {
    let texts =
        |name: &str| Vec::from_iter(line::values(words, name).into_iter().map(|it| it.to_string_lossy()));
    let repeated =
        Part::ALL.map(|part| format!("{part}-arg")).into_iter().chain(["ignore-preflight-errors".into()]);
    let mut given: Layer = repeated
        .filter(|name| !texts(name).is_empty())
        .map(|name| (name.clone(), json!(texts(&name))))
        .collect();
    given.extend(SINGLE.into_iter().filter_map(|name| Some((name.to_owned(), json!(texts(name).pop()?)))));
    if !given.is_empty() {
        let all: Document = read(layout)?.into_iter().chain(given).collect();
        write_private(&layout.saved_flags_file(), &serde_json::to_string_pretty(&all)?)?;
        println!("later starts take this line's flags from {}", layout.saved_flags_file().display());
    }
    Ok(())
}

pub(super) fn read(layout: &Layout) -> Result<Layer> {
    let path = layout.saved_flags_file();
    Ok(if exists(&path)? { super::plain(&config_file::documents(&path)?) } else { Layer::new() })
}

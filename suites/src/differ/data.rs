//! Reads the YAML files in `suites/differ`.

use std::path::Path;

use anyhow::{Context, Result};
use serde::de::DeserializeOwned;

pub(super) const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/differ");

pub(super) fn read<T: DeserializeOwned>(folder: &Path, name: &str) -> Result<T> {
    let path = folder.join(name);
    let text = std::fs::read_to_string(&path).with_context(|| format!("read {}", path.display()))?;
    let value: serde_json::Value =
        serde_saphyr::from_str(&text).with_context(|| format!("parse {}", path.display()))?;
    serde_json::from_value(value).with_context(|| format!("parse {}", path.display()))
}

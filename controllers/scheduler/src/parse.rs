//! Reads and checks the values of the configuration file.

use std::io::Read;
use std::path::Path;
use std::time::Duration;

use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use crate::limits::{CONFIG_FILE_BYTES, WAIT_MAX};

pub const API_VERSION: &str = "kubescheduler.config.k8s.io/v1";

#[expect(clippy::disallowed_methods, reason = "runs before the scheduler starts")]
pub fn read(path: &Path) -> Result<String, String> {
    let mut text = String::new();
    let bytes =
        std::fs::File::open(path).and_then(|file| file.take(CONFIG_FILE_BYTES + 1).read_to_string(&mut text));
    let bytes = bytes.map_err(|error| format!("read {}: {error}", path.display()))?;
    ensure(
        bytes as u64 <= CONFIG_FILE_BYTES,
        format!("{} is larger than {CONFIG_FILE_BYTES} bytes", path.display()),
    )?;
    Ok(text)
}

pub fn ensure(holds: bool, complaint: impl Into<String>) -> Result<(), String> {
    if holds { Ok(()) } else { Err(complaint.into()) }
}

pub fn decode<T: DeserializeOwned>(value: Value) -> Result<T, String> {
    serde_json::from_value(value).map_err(|error| error.to_string())
}

/// Reads Go's notation. As in stock, zero stands for the default.
pub fn duration<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
    let duration =
        balsa_base::flags::duration::parse(&String::deserialize(deserializer)?).map_err(Error::custom)?;
    Ok((!duration.is_zero()).then_some(duration.min(WAIT_MAX)))
}

/// Reads a type of the Kubernetes API and refuses unknown fields, which those types drop in silence.
pub fn strict<'de, D: Deserializer<'de>, T: DeserializeOwned + Serialize>(
    deserializer: D,
) -> Result<T, D::Error> {
    let given = Value::deserialize(deserializer)?;
    let typed = T::deserialize(&given).map_err(Error::custom)?;
    match dropped_field(&given, &serde_json::json!(typed)) {
        Some(field) => Err(Error::custom(format!("unknown field `{field}`"))),
        None => Ok(typed),
    }
}

fn dropped_field<'a>(given: &'a Value, kept: &Value) -> Option<&'a str> {
    match given {
        Value::Object(fields) => fields.iter().find_map(|(name, value)| {
            kept.get(name).map_or(Some(name.as_str()), |kept| dropped_field(value, kept))
        }),
        Value::Array(items) => items.iter().enumerate().find_map(|(at, item)| dropped_field(item, &kept[at])),
        _ => None,
    }
}

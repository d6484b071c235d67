//! `jsonpatch.escapeKey`.

use super::super::error::no_such_overload;
use super::super::value::Value;
use super::Native;

pub fn find(name: &str) -> Option<Native> {
    match name {
        "jsonpatch.escapeKey" => Some(|args, meter| match args {
            [Value::String(key)] => {
                meter.allocate(2 * key.len() as u64)?;
                Ok(Value::text(key.replace('~', "~0").replace('/', "~1")))
            }
            _ => Err(no_such_overload()),
        }),
        _ => None,
    }
}

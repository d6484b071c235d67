//! Carries the fields that a newer release wrote over a rewrite of a JSON file, at any depth of objects.

use anyhow::Result;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Returns `new` as text, with the fields of `old_text` that `T` does not know. A damaged text has none.
pub fn keep<T: Serialize + DeserializeOwned>(new: &T, old_text: &[u8]) -> Result<String> {
    let mut new = serde_json::to_value(new)?;
    if let Ok(known) = serde_json::from_slice::<T>(old_text) {
        copy_unknown(&serde_json::from_slice(old_text)?, &serde_json::to_value(known)?, &mut new);
    }
    Ok(serde_json::to_string_pretty(&new)?)
}

fn copy_unknown(old: &Value, known: &Value, new: &mut Value) {
    let (Value::Object(old), Value::Object(new)) = (old, new) else { return };
    for (name, value) in old {
        match (known.get(name), new.get_mut(name)) {
            (Some(known), Some(new)) => copy_unknown(value, known, new),
            (None, None) => drop(new.insert(name.clone(), value.clone())),
            (Some(_), None) | (None, Some(_)) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::cluster::machines::State;
    use crate::host::layout::Layout;

    #[test]
    fn unknown_fields_stay_and_cleared_ones_go() {
        let folder = tempfile::tempdir().unwrap();
        let layout = Layout::under(folder.path()).unwrap();
        let mut expected = json!(State::first("m1"));
        for object in ["", "/identity", "/place", "/cluster", "/view", "/backup"] {
            expected.pointer_mut(object).unwrap()["newer"] = json!({ "a": [1] });
        }
        let mut written = expected.clone();
        written["place"]["second_address"] = json!("fd00::1");
        std::fs::write(layout.machine_file(), written.to_string()).unwrap();
        State::change(&layout, |state| state.place.second_address = None).unwrap();
        let found: Value = serde_json::from_slice(&std::fs::read(layout.machine_file()).unwrap()).unwrap();
        assert_eq!(found, expected);
    }
}

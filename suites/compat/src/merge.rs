//! Adds the items of other crates to one crate's rustdoc JSON.
//!
//! `cargo-semver-checks` reads one crate, and takes a re-export from another for a removed item. With the inner crates merged in,
//! it follows the re-export and compares the item's fields, methods and traits.

use std::collections::HashMap;

use anyhow::{Context, Result};
use serde_json::{Map, Value};

/// The fields of rustdoc's format that hold an item's id, or a list of them.
const ID_FIELDS: [&str; 9] =
    ["id", "root", "items", "impls", "implementations", "fields", "variants", "tuple", "parent"];
/// The ids of the n-th crate are raised by n times this.
pub const IDS_PER_CRATE: u64 = 10_000_000;

pub fn merge(mut crates: Vec<Value>) -> Result<Value> {
    let offsets = || (0..).map(|number| number * IDS_PER_CRATE);
    let name = |summary: &Value| format!("{} {}", summary["kind"], summary["path"]);
    let summaries = crates.iter_mut().map(|doc| take_table(doc, "paths")).collect::<Result<Vec<_>>>()?;
    let mut defined = HashMap::new();
    for (summaries, offset) in summaries.iter().zip(offsets()) {
        let own = summaries.iter().filter(|(_, summary)| summary["crate_id"] == 0);
        defined.extend(own.map(|(id, summary)| (name(summary), id + offset)));
    }
    let (mut index, mut paths) = (Map::new(), Map::new());
    for ((doc, summaries), offset) in crates.iter_mut().zip(summaries).zip(offsets()) {
        let foreign = summaries.iter().filter(|(_, summary)| summary["crate_id"] != 0);
        let moved: HashMap<_, _> =
            foreign.filter_map(|(id, summary)| Some((*id, *defined.get(&name(summary))?))).collect();
        let kept = |(id, value)| (!moved.contains_key(&id)).then(|| ((id + offset).to_string(), value));
        paths.extend(summaries.into_iter().filter_map(kept));
        for (id, mut item) in take_table(doc, "index")?.into_iter().filter_map(kept) {
            renumber(&mut item, false, &|id| moved.get(&id).copied().unwrap_or(id + offset));
            if let Some(is_crate) = item.pointer_mut("/inner/module/is_crate").filter(|_| offset > 0) {
                *is_crate = false.into();
            }
            // The checker takes a trait for sealed if it has a hidden path beside its public one.
            if item["inner"]["module"].is_object() && item["attrs"].to_string().contains("doc(hidden)") {
                item["visibility"] = "crate".into();
            }
            index.insert(id, item);
        }
    }
    let mut outer = crates.into_iter().next().context("no crate was given")?;
    (outer["index"], outer["paths"]) = (index.into(), paths.into());
    Ok(outer)
}

fn take_table(doc: &mut Value, field: &str) -> Result<Vec<(u64, Value)>> {
    let table = doc[field].as_object_mut().with_context(|| format!("rustdoc's JSON has no {field}"))?;
    std::mem::take(table).into_iter().map(|(id, value)| Ok((id.parse()?, value))).collect()
}

fn renumber(value: &mut Value, is_id: bool, new_id: &dyn Fn(u64) -> u64) {
    match value {
        Value::Array(values) => values.iter_mut().for_each(|value| renumber(value, is_id, new_id)),
        Value::Object(fields) => {
            fields
                .iter_mut()
                .for_each(|(name, value)| renumber(value, ID_FIELDS.contains(&name.as_str()), new_id));
        }
        Value::Number(_) if is_id => *value = value.as_u64().map(new_id).into(),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_reexport_leads_to_the_item_of_the_inner_crate() {
        let summary = |krate: u8| json!({"crate_id": krate, "kind": "struct", "path": ["inner", "Pod"]});
        let outer = json!({"index": {"1": {"id": 1, "use": {"id": 7}}}, "paths": {"7": summary(3)}});
        let inner = json!({"index": {"1": {"id": 1, "fields": [2], "line": 5}}, "paths": {"1": summary(0)}});
        let expected = json!({
            "1": {"id": 1, "use": {"id": 10_000_001}},
            "10000001": {"id": 10_000_001, "fields": [10_000_002], "line": 5},
        });
        assert_eq!(merge(vec![outer, inner]).unwrap()["index"], expected);
    }
}

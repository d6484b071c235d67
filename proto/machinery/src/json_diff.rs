//! Finds the places at which two JSON values differ. The caller spells their paths.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Style {
    /// The differences apply in their order, as in RFC 6902. List items are matched by their position.
    Patch,
    /// Null counts as absent, and a new or removed object is listed field by field. List items are matched by their name or type.
    Fields,
}

#[derive(Clone, Copy)]
pub enum Segment<'v> {
    Field(&'v str),
    Position(usize),
    NamedItem(&'v str),
}

pub struct Difference<'v> {
    pub path: Vec<Segment<'v>>,
    pub old: Option<&'v Value>,
    pub new: Option<&'v Value>,
}

/// The old value, and then the new one.
type Pair<'v> = [Option<&'v Value>; 2];

pub fn between<'v>(old: &'v Value, new: &'v Value, style: Style) -> Vec<Difference<'v>> {
    let mut found = Vec::new();
    walk(&mut Vec::new(), [Some(old), Some(new)], style, &mut found);
    found
}

fn walk<'v>(path: &mut Vec<Segment<'v>>, pair: Pair<'v>, style: Style, found: &mut Vec<Difference<'v>>) {
    let [old, new] = pair.map(|side| side.filter(|value| style == Style::Patch || !value.is_null()));
    if old == new {
        return;
    }
    let parts = parts([old, new], style);
    if parts.is_empty() {
        found.push(Difference { path: path.clone(), old, new });
    }
    for (segment, pair) in parts {
        path.push(segment);
        walk(path, pair, style, found);
        path.pop();
    }
}

/// Returns none for values that differ as a whole.
fn parts(pair: Pair<'_>, style: Style) -> Vec<(Segment<'_>, Pair<'_>)> {
    match (pair, style) {
        ([Some(Value::Array(old)), Some(Value::Array(new))], Style::Patch) => by_position(old, new),
        ([Some(Value::Array(old)), Some(Value::Array(new))], Style::Fields) => {
            let pairs = ["name", "type"].iter().find_map(|key| by_key([old, new], key));
            pairs.into_iter().flatten().map(|(name, pair)| (Segment::NamedItem(name), pair)).collect()
        }
        ([Some(Value::Object(_)), Some(Value::Object(_))], _)
        | ([Some(Value::Object(_)), None] | [None, Some(Value::Object(_))], Style::Fields) => {
            let objects = pair.into_iter().flatten().filter_map(Value::as_object);
            let names: BTreeSet<_> = objects.flat_map(|object| object.keys()).collect();
            names.into_iter().map(|name| (Segment::Field(name), pair.map(|side| side?.get(name)))).collect()
        }
        _ => Vec::new(),
    }
}

fn by_position<'v>(old: &'v [Value], new: &'v [Value]) -> Vec<(Segment<'v>, Pair<'v>)> {
    // Removals begin at the end, so that each position still holds at its turn.
    let positions = (0..new.len()).chain((new.len()..old.len()).rev());
    positions.map(|at| (Segment::Position(at), [old.get(at), new.get(at)])).collect()
}

/// Returns `None` if `key` does not identify the items, or if their order has changed.
fn by_key<'v>(lists: [&'v [Value]; 2], key: &str) -> Option<BTreeMap<&'v str, Pair<'v>>> {
    let mut pairs = BTreeMap::<&str, Pair>::new();
    for (side, list) in lists.into_iter().enumerate() {
        for item in list {
            if pairs.entry(item[key].as_str()?).or_default()[side].replace(item).is_some() {
                return None;
            }
        }
    }
    let is_shared = |name: &&str| pairs[name].iter().all(Option::is_some);
    let [old, new] = lists.map(|list| list.iter().filter_map(|item| item[key].as_str()).filter(is_shared));
    old.eq(new).then_some(pairs)
}

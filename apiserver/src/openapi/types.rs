//! The kinds and schemas of `k8s-openapi`, as the build script wrote them.

use std::collections::BTreeMap;

use serde_json::Value;

pub(crate) struct KindType {
    pub(crate) group: &'static str,
    pub(crate) version: &'static str,
    pub(crate) kind: &'static str,
    /// Has a list type of its own.
    pub(crate) listed: bool,
    pub(crate) definition: &'static str,
}

pub(crate) static KIND_TYPES: &[KindType] = &include!(concat!(env!("OUT_DIR"), "/kinds.rs"));
static COMMON_TYPES: &[&str] = &include!(concat!(env!("OUT_DIR"), "/common.rs"));
/// Each definition's name and JSON.
static SCHEMAS: &[(&str, &str)] = &include!(concat!(env!("OUT_DIR"), "/schemas.rs"));

/// The schemas of these kinds, of the types that belong to every group, and of all that they refer to.
pub(super) fn schemas<'k>(kinds: impl IntoIterator<Item = &'k KindType>) -> BTreeMap<&'static str, Value> {
    let mut unread: BTreeMap<_, _> = SCHEMAS.iter().copied().collect();
    let mut wanted = COMMON_TYPES.to_vec();
    wanted.extend(kinds.into_iter().map(|kind| kind.definition));
    let mut found = BTreeMap::new();
    while let Some(name) = wanted.pop() {
        let Some(json) = unread.remove(name) else { continue };
        let references = json.split(r##""$ref":"#/components/schemas/"##).skip(1);
        wanted.extend(references.filter_map(|rest| rest.split('"').next()));
        found.insert(name, serde_json::from_str(json).expect("the build script writes JSON"));
    }
    found
}

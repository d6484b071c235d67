//! Carries the owners of an object's replicas to its Scale and back, so that a write to the Scale is tracked like any other.

use serde_json::Value;

use super::Operation;
use super::entries::{self, Entries, Entry};
use super::path::Step;
use super::set::Set;

const SCALE_VERSION: &str = "autoscaling/v1";
const IN_SCALE: &str = ".spec.replicas";

/// `replicas` is the dotted path of the count in `object`.
pub fn to_scale(object: &Value, replicas: &str, scale: &mut Value) {
    let replicas = only(replicas);
    let known = entries::decode(entries::of(object)).unwrap_or_default();
    let owners = known.into_iter().filter(|(_, entry)| owns(entry, &replicas)).map(|(mut id, entry)| {
        if id.operation == Operation::Update {
            id.api_version = SCALE_VERSION.to_owned();
        }
        (id, Entry { api_version: SCALE_VERSION.to_owned(), set: only(IN_SCALE), time: entry.time })
    });
    entries::set(scale, entries::encode(&owners.collect()));
}

/// As in kube-apiserver, a manager that gains the replicas this way gets an entry without a time.
pub fn from_scale(scale: &Value, replicas: &str, object: &mut Value) {
    let (replicas, in_scale) = (only(replicas), only(IN_SCALE));
    let mut owners = entries::decode(entries::of(scale)).unwrap_or_default();
    owners.retain(|_, entry| owns(entry, &in_scale));
    let mut known: Entries = entries::decode(entries::of(object)).unwrap_or_default();
    for (_, entry) in known.iter_mut().filter(|(id, _)| !owners.contains_key(id)) {
        entry.set = entry.set.difference(&replicas);
    }
    known.retain(|_, entry| !entry.set.is_empty());
    let api_version = object["apiVersion"].as_str().unwrap_or_default();
    for id in owners.into_keys() {
        let entry = Entry { api_version: api_version.to_owned(), set: replicas.clone(), time: None };
        known.entry(id).or_insert(entry);
    }
    entries::set(object, entries::encode(&known));
}

fn only(dotted: &str) -> Set {
    let mut set = Set::default();
    set.insert(&dotted.trim_start_matches('.').split('.').map(Step::field).collect::<Vec<_>>());
    set
}

fn owns(entry: &Entry, field: &Set) -> bool {
    !entry.set.intersection(field).is_empty()
}

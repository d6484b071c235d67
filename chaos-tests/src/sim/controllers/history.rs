//! The record of one run: every write of the store, in order. The verdict depends on nothing else.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use balsa_machinery::json::{items, text};
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Default, Serialize, Deserialize)]
pub struct History {
    pub writes: Vec<Arc<Write>>,
    /// Requests of controllers that were answered, refused, and lost.
    pub answered: usize,
    pub refused: usize,
    pub lost: usize,
    /// Panics, and writes of controllers that failed validation.
    pub incidents: Vec<String>,
    /// When the wait for rest ended. `None` if a violation ended the run before the healing.
    pub ended_ms: Option<u64>,
}

#[derive(Serialize, Deserialize)]
pub struct Write {
    pub revision: u64,
    pub at_ms: u64,
    /// `user`, `node`, or a process and a controller, as in `m1/job-controller`.
    pub author: String,
    /// `Kind/name`.
    pub key: String,
    /// The last state, if the object was removed.
    pub object: Value,
    pub removed: bool,
}

/// The last write of each object that exists. No kind lives in more than one namespace.
#[derive(Default)]
pub struct Objects(BTreeMap<String, Arc<Write>>);

impl History {
    /// Calls `visit` with each write and the objects before it. Returns the objects at the end.
    pub fn replay<'a>(&'a self, mut visit: impl FnMut(&'a Write, &Objects)) -> Objects {
        let mut objects = Objects::default();
        for write in &self.writes {
            visit(write, &objects);
            objects.apply(write);
        }
        objects
    }
}

impl Objects {
    pub fn apply(&mut self, write: &Arc<Write>) {
        if write.removed {
            self.0.remove(&write.key);
        } else {
            self.0.insert(write.key.clone(), write.clone());
        }
    }

    pub fn get(&self, key: &str) -> Option<&Value> {
        self.0.get(key).map(|write| &write.object)
    }

    pub fn last_writes(&self, kind: &str) -> Vec<Arc<Write>> {
        self.range(kind).cloned().collect()
    }

    pub fn of<'a>(&'a self, kind: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
        self.range(kind).map(|write| &write.object)
    }

    pub fn all(&self) -> impl Iterator<Item = &Write> {
        self.0.values().map(|write| &**write)
    }

    /// The object that a reference names by kind, name and uid.
    pub fn referred(&self, reference: &Value) -> Option<&Value> {
        let found = self.get(&format!("{}/{}", text(reference, "/kind"), text(reference, "/name")));
        found.filter(|object| reference["uid"] == uid(object))
    }

    fn range<'a>(&'a self, kind: &str) -> impl Iterator<Item = &'a Arc<Write>> + use<'a> {
        // The digit zero follows the slash.
        self.0.range(format!("{kind}/")..format!("{kind}0")).map(|(_, write)| write)
    }
}

impl Write {
    pub fn kind(&self) -> &str {
        self.key.split('/').next().unwrap_or_default()
    }
}

impl fmt::Display for Write {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.removed { "removes" } else { "writes" };
        write!(out, "revision {}: {} {verb} {}", self.revision, self.author, self.key)
    }
}

pub fn name(object: &Value) -> &str {
    text(object, "/metadata/name")
}

pub fn uid(object: &Value) -> &str {
    text(object, "/metadata/uid")
}

pub fn phase(object: &Value) -> &str {
    text(object, "/status/phase")
}

pub fn has_ended(pod: &Value) -> bool {
    matches!(phase(pod), "Succeeded" | "Failed")
}

pub fn owners(object: &Value) -> &[Value] {
    items(object, "/metadata/ownerReferences")
}

pub fn has_condition(object: &Value, type_: &str) -> bool {
    items(object, "/status/conditions").iter().any(|one| one["type"] == type_ && one["status"] == "True")
}

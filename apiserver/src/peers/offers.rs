//! The resources that other API servers have and this one lacks.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use balsa_kinds::walk::{items, text};
use parking_lot::Mutex;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};

use crate::discovery::Document;
use crate::registry::Registry;

#[derive(Default)]
pub struct Offers {
    /// The entry in discovery and the servers, by group, version and resource.
    resources: BTreeMap<[String; 3], (Value, Vec<SocketAddr>)>,
    /// Each with the ETag of the local document.
    extended: Mutex<BTreeMap<Form, (String, Document)>>,
}

/// Whether a document is of the core group, and its content type.
type Form = (bool, &'static str);

pub fn is_local(registry: &Registry, [group, version, resource]: [&str; 3]) -> bool {
    registry.kinds.lookup(group, version, resource).is_some()
        || registry.aggregated.get(group, version).is_some()
}

impl Offers {
    /// `list` is an APIGroupDiscoveryList.
    pub fn add(&mut self, registry: &Registry, server: SocketAddr, list: &Value) {
        for group in items(list, "/items") {
            for version in items(group, "/versions") {
                for resource in items(version, "/resources") {
                    let name = [
                        text(group, "/metadata/name"),
                        text(version, "/version"),
                        text(resource, "/resource"),
                    ];
                    if !name[2].is_empty() && !is_local(registry, name) {
                        let entry = self.resources.entry(name.map(str::to_owned));
                        entry.or_insert_with(|| (resource.clone(), Vec::new())).1.push(server);
                    }
                }
            }
        }
    }

    pub fn choose(&self, name: [&str; 3]) -> Option<SocketAddr> {
        self.resources.get(&name.map(str::to_owned))?.1.choose(&mut rand::rng()).copied()
    }

    /// The peers' versions come last, so clients go on preferring what this server has.
    pub fn extend(&self, is_core: bool, local: &Document) -> Option<Document> {
        let mut offered =
            self.resources.iter().filter(|([group, ..], _)| group.is_empty() == is_core).peekable();
        offered.peek()?;
        let key = (is_core, local.content_type);
        if let Some((_, document)) = self.extended.lock().get(&key).filter(|(etag, _)| *etag == local.etag) {
            return Some(document.clone());
        }
        let mut list: Value = serde_json::from_slice(&local.body).ok()?;
        for ([group, version, _], (resource, _)) in offered {
            let group = entry(&mut list["items"], "/metadata/name", json!({"metadata": {"name": group}}));
            let version = entry(
                &mut group["versions"],
                "/version",
                json!({"version": version, "freshness": "Current"}),
            );
            entry(&mut version["resources"], "/resource", resource.clone());
        }
        let document = Document::new(&list, local.content_type);
        self.extended.lock().insert(key, (local.etag.clone(), document.clone()));
        Some(document)
    }
}

/// Returns the item that has the same text at `pointer` as `new`, and appends `new` if there is none.
fn entry<'a>(list: &'a mut Value, pointer: &str, new: Value) -> &'a mut Value {
    let mut all = list.as_array_mut().map(std::mem::take).unwrap_or_default();
    let index = all.iter().position(|it| text(it, pointer) == text(&new, pointer)).unwrap_or(all.len());
    if index == all.len() {
        all.push(new);
    }
    *list = all.into();
    &mut list[index]
}

//! Finds the items that a program can name, in all crates of one version.

use std::collections::BTreeMap;

use anyhow::Result;
use balsa_base::json::{entries, items, text};
use serde_json::Value;

use crate::merge::{IDS_PER_CRATE, merge};

/// A module may re-export its own parent.
const DEEPEST_PATH: usize = 8;

pub struct Api {
    merged: Value,
    roots: Vec<Value>,
}

/// A function and a module may have the same path.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Namespace {
    Types,
    Values,
}

pub type Paths<'a> = BTreeMap<(String, Namespace), &'a Value>;

/// Blanket and automatic implementations are most of the JSON. `cargo-semver-checks` compares the automatic ones.
pub fn without_implied_impls(mut doc: Value) -> Value {
    if let Value::Object(index) = &mut doc["index"] {
        index.retain(|_, item| {
            inner(item).1["blanket_impl"].is_null() && inner(item).1["is_synthetic"] != true
        });
    }
    doc
}

/// Returns the kind of an item, such as `struct`, and its details.
pub fn inner(item: &Value) -> (&str, &Value) {
    entries(&item["inner"]).next().map_or(("", &Value::Null), |(kind, details)| (kind, details))
}

pub fn is_offered(item: &Value) -> bool {
    item["visibility"] == "public" && !is_hidden(item)
}

pub fn is_hidden(item: &Value) -> bool {
    items(&item["attrs"]).any(|attribute| attribute["other"] == "#[doc(hidden)]")
}

impl Api {
    pub fn new(crates: Vec<Value>) -> Result<Self> {
        let roots = crates
            .iter()
            .zip(0..)
            .map(|(doc, number)| doc["root"].as_u64().map(|id| id + number * IDS_PER_CRATE).into());
        Ok(Self { roots: roots.collect(), merged: merge(crates)? })
    }

    /// Returns null for an item of a library.
    pub fn item(&self, id: &Value) -> &Value {
        &self.merged["index"][id.to_string()]
    }

    /// Returns the segments of the path at which an item is defined.
    pub fn definition(&self, id: &Value) -> Vec<&str> {
        items(&self.merged["paths"][id.to_string()]["path"]).map(text).collect()
    }

    pub fn trait_impls(&self) -> impl Iterator<Item = &Value> {
        let own =
            entries(&self.merged["index"]).filter(|(_, item)| item["crate_id"] == 0 && !is_hidden(item));
        own.map(|(_, item)| &item["inner"]["impl"]).filter(|block| !block["trait"].is_null())
    }

    pub fn public_paths(&self) -> Paths<'_> {
        let mut found = Paths::new();
        for root in self.roots.iter().map(|id| self.item(id)) {
            self.add(text(&root["name"]).to_owned(), root, &mut found);
        }
        found
    }

    fn add<'a>(&'a self, path: String, item: &'a Value, found: &mut Paths<'a>) {
        let is_value = matches!(inner(item).0, "function" | "constant" | "static");
        let key = (path.clone(), if is_value { Namespace::Values } else { Namespace::Types });
        if !found.contains_key(&key) && path.matches("::").count() < DEEPEST_PATH {
            found.insert(key, item);
            self.add_contents(&path, item, &mut Vec::new(), found);
        }
    }

    /// `visited` has the modules whose contents are already at this path, since globs may form a cycle.
    fn add_contents<'a>(
        &'a self,
        path: &str,
        module: &'a Value,
        visited: &mut Vec<&'a Value>,
        found: &mut Paths<'a>,
    ) {
        if visited.contains(&&module["id"]) {
            return;
        }
        visited.push(&module["id"]);
        let contents = items(&module["inner"]["module"]["items"]).map(|id| self.item(id));
        let mut contents = Vec::from_iter(contents.filter(|item| is_offered(item)));
        // A named item hides one that a glob brings.
        contents.sort_by_key(|item| inner(item).1["is_glob"] == true);
        for item in contents {
            match inner(item) {
                ("use", used) if used["is_glob"] == true => {
                    self.add_contents(path, self.item(&used["id"]), visited, found)
                }
                ("use", used) => {
                    self.add(format!("{path}::{}", text(&used["name"])), self.item(&used["id"]), found)
                }
                _ => self.add(format!("{path}::{}", text(&item["name"])), item, found),
            }
        }
    }
}

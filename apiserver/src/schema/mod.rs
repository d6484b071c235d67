//! What every kind looks like, and everything that follows from it.
//!
//! [`types`] is the arena of structs, lists and maps that [`load`] builds from the embedded tables. Over it work
//! [`decode`] (bodies to objects, field validation), [`patch`] (JSON, merge and strategic merge patch) and
//! [`managed_fields`] (server-side apply). All of them take and give `serde_json::Value` objects and do no I/O.
//! A new API level is a new `types.txt` (see `generate.rs`) and the few new lines of `merge_facts.txt`.

pub mod types;

mod load;

pub mod decode;
pub mod patch;

pub mod managed_fields;

mod body;
mod canonical;
mod check;
mod custom;
mod go_type;
pub(crate) mod json_syntax;
pub(crate) mod measure;
mod nested_schema;
mod node;
mod repeated_keys;
mod scalar;

#[cfg(test)]
mod canonical_test;
#[cfg(test)]
mod decode_test;
#[cfg(test)]
mod encodings_test;
#[cfg(test)]
mod generate;
#[cfg(test)]
mod merge_facts_test;
#[cfg(test)]
mod sample_test;
#[cfg(test)]
mod schema_test;
#[cfg(test)]
pub(crate) mod script;

pub use canonical::canonicalize;
pub use custom::CustomTypes;
pub use decode::{Decoded, FieldValidation};
pub use load::builtin;
pub use types::{Schemas, Typed};

use std::sync::Arc;

use crate::kinds::{Custom, Kind};

/// Group, version and kind: all that this module needs to know of a [`Kind`].
#[derive(Clone, Copy)]
pub struct Gvk<'a> {
    pub group: &'a str,
    pub version: &'a str,
    pub kind: &'a str,
    /// What the definition of a custom kind says; without it the kind is looked up among the built-in ones.
    custom: Option<&'a Custom>,
}

impl PartialEq for Gvk<'_> {
    fn eq(&self, other: &Gvk<'_>) -> bool {
        (self.group, self.version, self.kind) == (other.group, other.version, other.kind)
    }
}

impl std::fmt::Debug for Gvk<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{} {}", self.api_version(), self.kind)
    }
}

impl<'a> Gvk<'a> {
    pub const fn new(group: &'a str, version: &'a str, kind: &'a str) -> Gvk<'a> {
        Gvk { group, version, kind, custom: None }
    }

    /// From the words of a body; None if `api_version` has more than one slash.
    pub fn parse(api_version: &'a str, kind: &'a str) -> Option<Gvk<'a>> {
        let (group, version) = match api_version.split_once('/') {
            Some((group, version)) => (group, version),
            None => ("", api_version),
        };
        (!version.contains('/')).then_some(Gvk::new(group, version, kind))
    }

    /// `apps/v1`, `v1`
    pub fn api_version(&self) -> String {
        match self.group {
            "" => self.version.to_owned(),
            group => format!("{group}/{}", self.version),
        }
    }

    /// The type of the kind. Options that belong to every group are found under the core group.
    pub fn typed(&self) -> Option<Typed<'a>> {
        if let Some(custom) = self.custom {
            return Some(custom.types.typed());
        }
        let schemas = builtin();
        schemas.kind(self.group, self.version, self.kind).or_else(|| {
            let common = matches!((self.group, self.version, self.kind), ("", "v1", "DeleteOptions"));
            common.then(|| schemas.definition("io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions"))?
        })
    }
}

impl<'a> From<&'a Arc<Kind>> for Gvk<'a> {
    fn from(kind: &'a Arc<Kind>) -> Gvk<'a> {
        Gvk::from(&**kind)
    }
}

impl<'a> From<&'a Kind> for Gvk<'a> {
    fn from(kind: &'a Kind) -> Gvk<'a> {
        Gvk { custom: kind.custom.as_deref(), ..Gvk::new(&kind.group, &kind.version, &kind.kind) }
    }
}

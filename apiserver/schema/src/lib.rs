//! Decodes, patches, applies and encodes Kubernetes objects by their types.
//!
//! [`types`] is the arena of structs, lists and maps that [`load`] builds from the embedded tables. Over it work
//! [`decode`] (bodies to objects, field validation), [`patch`] (JSON, merge and strategic merge patch) and
//! [`managed_fields`] (server-side apply). All of them take and give `serde_json::Value` objects and do no I/O.
//! docs/how-to/follow-upstream.md says how to regenerate the tables.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod error;
pub mod limits;
pub mod types;

mod load;

pub mod decode;
pub mod patch;
pub mod protobuf;

pub mod managed_fields;

mod body;
mod canonical;
mod check;
mod custom;
pub mod go_base64;
mod go_type;
pub mod json_syntax;
pub mod measure;
pub mod nested_schema;
mod node;
mod repeated_keys;
pub mod scalar;
pub mod script;
mod yaml_dialect;

#[cfg(test)]
mod decode_test;
#[cfg(test)]
mod merge_facts_test;
#[cfg(test)]
mod schema_test;

#[doc(hidden)]
pub use body::read_yaml;
pub use canonical::{canonicalize, drop_zero_fractions};
pub use custom::CustomTypes;
pub use decode::{Decoded, FieldValidation};
pub use load::builtin;
pub use types::{Schemas, Typed};

use std::sync::Arc;

use serde_json::Value;

/// Group, version and kind: all that this crate needs to know of a kind.
#[derive(Clone, Copy)]
pub struct Gvk<'a> {
    pub group: &'a str,
    pub version: &'a str,
    pub kind: &'a str,
    /// What the definition of a custom kind says; without it the kind is looked up among the built-in ones.
    custom: Option<&'a dyn CustomSchema>,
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

    pub fn defined_by(self, custom: &'a dyn CustomSchema) -> Gvk<'a> {
        Gvk { custom: Some(custom), ..self }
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
            return Some(custom.typed());
        }
        let schemas = builtin();
        schemas.kind(self.group, self.version, self.kind).or_else(|| {
            let common = matches!((self.group, self.version, self.kind), ("", "v1", "DeleteOptions"));
            common.then(|| schemas.definition("io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions"))?
        })
    }
}

/// The schema that a CustomResourceDefinition gives to one version of its kind.
pub trait CustomSchema: Sync {
    fn typed(&self) -> Typed<'_>;
    /// Removes unknown fields and returns their paths. Fails if the metadata is malformed.
    fn decode(&self, object: &mut Value) -> Result<Vec<String>, String>;
}

/// Lets another crate pass its `&Kind` or `&Arc<Kind>` as a [`Gvk`]. The orphan rule forbids it to implement `From` for the second.
pub trait AsGvk {
    fn gvk(&self) -> Gvk<'_>;
}

impl<K: AsGvk> AsGvk for Arc<K> {
    fn gvk(&self) -> Gvk<'_> {
        K::gvk(self)
    }
}

impl<'a, K: AsGvk> From<&'a K> for Gvk<'a> {
    fn from(kind: &'a K) -> Gvk<'a> {
        kind.gvk()
    }
}

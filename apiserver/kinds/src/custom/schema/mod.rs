//! The schema of one version of a custom kind, compiled: objects are pruned, defaulted and validated with it.
//!
//! In: `openAPIV3Schema` as JSON. Out: a [`Structural`], a few dozen kilobytes for a schema of hundreds, or every
//! reason why it is none. A write runs [`Structural::decode`] (or [`Structural::prune`]), [`Structural::default`], and after
//! admission [`Structural::validate`]; a read of a stored object runs the first two.
//! CEL rules and patterns are compiled when a value meets them, and a bounded number of them kept.

mod node;
mod path;
mod place;

mod compile;
mod structural;

mod default_errors;
mod defaults;
mod embedded;
mod prune;

mod correlate;
mod enforce;
mod list_type;
mod rules;
mod validate;

mod amount;
mod complaint;
mod format;
mod number;
mod pattern;

#[cfg(test)]
mod bounds_test;
#[cfg(test)]
mod schema_test;

use std::sync::Arc;

use balsa_schema::error::FieldError;
use balsa_schema::measure::aside_if_large;
use serde_json::Value;
use smol_str::SmolStr;

use node::{Node, NodeId};
use place::Place;

pub(in crate::custom) use compile::{below as schemas_below, below_mut as schemas_below_mut};
pub(in crate::custom) use complaint::too_many;
pub(in crate::custom) use default_errors::{DefaultChecks, default_errors};
pub(in crate::custom) use embedded::kind_complaint;
pub(in crate::custom) use format::unrecognized as unrecognized_formats;
pub use node::Rule;
pub(in crate::custom) use number::json_text as number_text;
pub use rules::RuleCall;
pub(in crate::custom) use structural::{
    complaints as structural_errors, is_int_or_string, new_complaints as new_structural_errors, unreadable,
};

/// A compiled structural schema. Clones share it.
#[derive(Debug, Clone)]
pub struct Structural {
    nodes: Arc<[Node]>,
    /// Ordered; a `NameId` is an index.
    names: Arc<[SmolStr]>,
    root: NodeId,
    /// Any of its nodes has CEL rules.
    has_rules: bool,
    /// Tells it from all others that this process made.
    id: u64,
}

impl Structural {
    /// Compiles an `openAPIV3Schema`. Errors are the stock ones, with paths that start at the schema
    /// (`properties[spec].type`).
    pub fn compile(schema: &Value) -> Result<Structural, Vec<FieldError>> {
        let errors = structural::complaints(schema, "");
        if !errors.is_empty() {
            return Err(errors);
        }
        let mut compiled = compile::compile(schema);
        compiled.prune_defaults();
        Ok(compiled)
    }

    /// Everything that a decoded body needs before defaulting: metadata in its typed form, here and in embedded resources,
    /// no unknown fields, no nulls where the schema has no place for them. Gives back the paths of what was unknown
    /// (`spec.foo`), for field validation. The error is the stock decoder's.
    pub fn decode(&self, object: &mut Value) -> Result<Vec<String>, String> {
        let mut unknown = embedded::root_metadata(object)?;
        unknown.extend(self.prune(object));
        let embedded = embedded::coerce(self.root(), object, "").map_err(|error| error.to_string())?;
        unknown.extend(embedded);
        Ok(unknown)
    }

    /// Removes what the schema does not know, and nulls that it neither allows nor replaces by a default. Gives back
    /// the paths of unknown fields, ordered. `apiVersion`, `kind` and `metadata` of the object are not looked at.
    pub fn prune(&self, object: &mut Value) -> Vec<String> {
        let unknown = prune::unknown_fields(self.root(), object);
        prune::nulls(self.root(), object);
        unknown
    }

    /// Fills in the defaults of absent fields, and of nulls that are not allowed.
    pub fn default(&self, object: &mut Value) {
        defaults::fill(self.root(), object);
    }

    /// Every complaint about the object. With the old one, what did not change is not complained about; what rules say of it
    /// goes to `warnings`, which are for the client.
    pub fn validate(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) -> Vec<FieldError> {
        let mut errors = Vec::new();
        self.add_errors(new, old, &mut errors, warnings);
        errors
    }

    /// As [`Structural::validate`]. Errors that are known already, such as a missing name, also keep CEL rules from running.
    pub(crate) fn add_errors(
        &self,
        new: &Value,
        old: Option<&Value>,
        errors: &mut Vec<FieldError>,
        warnings: &mut Vec<String>,
    ) {
        let root = self.root();
        aside_if_large([Some(new), old], || {
            errors.extend(validate::object(root, new, old));
            errors.extend(embedded::changed(root, new, old));
            errors.extend(list_type::changed(root, new, old));
            self.enforce_rules(new, old, errors, warnings);
        });
    }

    /// The same for a write through the status subresource: of the object only `status` is judged, but by all rules.
    pub fn validate_status(&self, new: &Value, old: &Value, warnings: &mut Vec<String>) -> Vec<FieldError> {
        let root = self.root();
        aside_if_large([Some(new), Some(old)], || {
            let mut errors = validate::status(root, new, old);
            errors.extend(list_type::changed(root, new, Some(old)));
            self.enforce_rules(new, Some(old), &mut errors, warnings);
            errors
        })
    }

    fn root(&self) -> Place<'_> {
        Place { schema: self, node: self.node(self.root), id: self.root }
    }

    fn node(&self, id: NodeId) -> &Node {
        &self.nodes[id.0 as usize]
    }
}

//! Validates and compiles CustomResourceDefinitions, and checks their objects.
//!
//! Source: k8s.io/apiextensions-apiserver 0.36 (behaviour and texts).
//!
//! In: a definition (`apiextensions.k8s.io/v1`) as a JSON object, decoded and in canonical form.
//!
//! | wanted | call |
//! |---|---|
//! | a definition is written | [`definition::default`], [`definition::validate`] or [`definition::validate_update`], [`definition::warnings`] |
//! | its conditions and accepted names | [`definition::status`], with the names that others of the group have |
//! | its versions, one compiled schema each | [`Structural::compile`] of `schema.openAPIV3Schema`; cloning shares it |
//! | an object is read from a client | [`Structural::decode`] (unknown fields go), [`Structural::default`] |
//! | an object is about to be stored | [`Structural::validate`] or [`Structural::validate_status`] |
//! | an object comes from the store | [`Structural::prune`], [`Structural::default`] |
//! | what tables and selectors show | [`Columns`], [`SelectableFields`], [`Scale`], each compiled from an entry of `spec.versions` |
//! | OpenAPI documents | [`publish::schemas`], for either version |

pub mod columns;
pub mod definition;
mod kept;
pub mod publish;
pub mod rules;
pub mod schema;
pub mod termination;

pub use columns::{Columns, Scale, SelectableFields};
pub use schema::Structural;

#[cfg(test)]
mod rules_test;

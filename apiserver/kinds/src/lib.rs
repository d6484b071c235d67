//! Holds the defaults, validation and table columns of each kind, without I/O.
//!
//! Start at [`kinds::Kind`]. Built-in kinds are the rows of [`kinds::table`]; [`custom`] compiles CustomResourceDefinitions.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod check;
pub mod custom;
pub mod document;
pub mod flow;
pub mod kinds;
pub mod limits;
pub mod meta;
pub mod metadata_rules;
pub mod policy;
pub mod priority;
pub mod rows;
pub mod table;
pub mod walk;
pub mod warnings;

mod client_config;

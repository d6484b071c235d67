//! Rebuilds the registry when CustomResourceDefinitions or API services change.

pub(crate) mod definition;
mod emptying;
mod keeper;

pub use keeper::Keeper;

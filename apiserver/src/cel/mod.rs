//! Expressions in the API server: the language of `balsa_cel`, and the validation rules of custom resources.

pub mod rules;

#[cfg(test)]
mod rules_test;

pub use balsa_cel::*;

//! Keeps the released paths.

pub use crate::reconcile::{act, driver, questions, world};

//! The control plane for tests, as a user without root meets it.

mod envtest;
mod history;
mod nodes;
mod private;
mod user;

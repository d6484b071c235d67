//! Records what clients saw, checks it against properties, and reports a verdict. It knows no server.

pub mod history;
pub mod outside;
pub mod properties;
pub mod report;

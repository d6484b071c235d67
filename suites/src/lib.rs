//! Checks of Balsa in which upstream's own binaries are the judge. This crate runs binaries and links no server.

pub mod addons;
pub mod conformance;
pub mod differ;
pub mod outside;

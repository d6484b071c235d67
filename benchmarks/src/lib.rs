//! Measures Balsa beside upstream's components, and prints medians with their spread.

pub mod api;
pub mod cluster;
pub mod controllers;
pub mod history;
pub mod node;
pub mod proxy;
pub mod report;
pub mod sample;
pub mod sandbox;
pub mod scale;
pub mod scheduler;
pub mod spread;
pub mod store;

mod connection;
mod endpoint_probe;
mod https_floor;
mod objects;
mod requests;
mod servers;

//! Renders the machines' metrics and scrape targets for Prometheus.
//! See `docs/how-to/monitoring.md`.
//!
//! Both come from the service's copy of the records, so they need no majority of the store.

mod machines;
mod targets;

pub use machines::page as metrics;
pub use targets::{STORE_METRICS_PORT, list as targets};

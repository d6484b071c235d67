//! Writes metrics in Prometheus' text format 0.0.4, which `prometheus_client` lacks. That library holds all values.
//!
//! [`text::prometheus`] converts what a registry has encoded. A [`page::Page`] lists series one by one: those that are computed
//! during a scrape, and those of a store member.

pub mod instrument;
pub mod page;
#[doc(hidden)]
pub mod process;
pub mod text;

//! Writes metrics in Prometheus' text format.
//!
//! Components register their series with `prometheus_client`, and serve them with [`text::prometheus`]. A [`page::Page`] is for series
//! that are computed during a scrape, and for the store, whose numbers must be spelled as etcd spells them.

pub mod instrument;
pub mod page;
pub mod text;

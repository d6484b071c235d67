//! Monitors aggregated API servers and forwards requests to them.
//!
//! ```text
//! APIService ──► aggregator ──► follower (one each): available? what does it serve? ──► status, and the registry
//! request ──► registry: whose is /apis/GROUP/VERSION? ──► forward ──► link ──► Service or endpoint
//! ```
//! Guaranteed: what this server answers itself does not wait for another one. A server is believed by the name of its Service
//! and the bundle of its API service; it learns who asks from us, and never gets a client's credentials.
//! Source: k8s.io/kube-aggregator (behaviour, texts, time-outs).

mod aggregator;
mod ask;
mod availability;
mod documents;
mod flags;
mod follower;
mod forward;
mod headers;
mod legacy;

pub use crate::compat::aggregation::*;
pub use aggregator::Aggregator;
pub(crate) use ask::ask_over;
pub use flags::AggregationArgs;
pub use forward::forward;
pub(crate) use forward::forward_over;

//! Deletes unused images by disk usage, by age, and before an eviction.
//! Source: the kubelet's `images`.
//!
//! Promised: only an image that this agent pulled is removed, and never one that is pinned, that a container was made from,
//! or that a live pod names for a container or a volume. A node that has pulled nothing asks its runtime nothing.

mod plan;
mod run;

pub use plan::Policy;
pub use run::{Collector, Config};

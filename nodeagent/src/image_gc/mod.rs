//! Image garbage collection: by the fullness of the disk, by age, and for the evictor. Source: stock kubelet, `images`.
//!
//! Promised: only an image that this agent pulled is removed, and never one that is pinned, that a container was made from,
//! or that a live pod names for a container or a volume. A node that has pulled nothing asks its runtime nothing.

mod plan;
mod run;

pub use plan::Policy;
pub use run::{Collector, Config};

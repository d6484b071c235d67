//! Describes the aggregated API servers and holds the connections to them.

pub(crate) mod aggregated;
pub(crate) mod backend;
pub(crate) mod link;

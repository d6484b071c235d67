//! Filters, authorizes and measures gRPC requests before they reach their service.

pub mod authz;
pub mod client_version;
pub mod filter;
mod frames;
mod large_messages;
pub mod learner;
pub mod need_leader;
pub mod observe;
pub mod rpc_stats;
pub mod witness;
pub mod wording;

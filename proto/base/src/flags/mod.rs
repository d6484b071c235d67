//! What the command lines of all parts have in common, whose flags are those of etcd and of Kubernetes.
//!
//! A flag acts, or is refused with a reason ([`refused`], [`gates`]); none is taken and ignored. What is wrong with a
//! command line is said at once ([`complaints`]), in Go's spellings ([`spelling`], [`value`], [`duration`]).

pub mod complaints;
pub mod duration;
pub mod gates;
pub mod kubernetes;
#[doc(hidden)]
pub mod past_time;
pub mod refused;
pub mod spelling;
pub mod value;

pub use gates::Gate;
pub use refused::{Refusal, Refused, Table};

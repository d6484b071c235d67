//! Evicts pods when the node is short of memory, disk or process ids, or when they exceed their storage limits.
//!
//! In: the machine's free resources and the pods' usage. Out: the node's [`Pressure`], and at most one victim in each round.
//! Promised: static and critical pods are never evicted, and garbage is deleted before a pod is evicted for disk.
//! Not promised: a fast leak can reach the kernel's OOM killer between two rounds. Source: stock kubelet, `eviction`.

mod end;
mod monitor;
mod rank;
mod reclaim;
mod run;
mod settings;
pub(crate) mod storage_limits;
mod usage;

pub(crate) use end::end;
pub(crate) use run::{Config, Evictor};
pub(crate) use settings::Settings;

pub use crate::compat::eviction::*;

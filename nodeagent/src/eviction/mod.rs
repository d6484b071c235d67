//! Hard eviction: the node ends pods while memory, disk or process ids are below `evictionHard`.
//!
//! In: the machine's free resources and the pods' usage. Out: the node's [`Pressure`], and at most one victim in each round.
//! Promised: static and critical pods are never evicted, and garbage is deleted before a pod is evicted for disk.
//! Not promised: a fast leak can reach the kernel's OOM killer between two rounds. Source: stock kubelet, `eviction`.

mod pressure;
mod rank;
mod reclaim;
mod run;
pub(crate) mod signals;
pub(crate) mod usage;

pub use pressure::Pressure;
pub(crate) use run::Evictor;

/// The reason in the status of an evicted pod, and of one that was refused under pressure.
pub const EVICTED: &str = "Evicted";

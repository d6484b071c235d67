//! Eviction: the node ends pods while memory, disk or process ids are below a threshold, and pods above their storage limits.
//!
//! In: the machine's free resources and the pods' usage. Out: the node's [`Pressure`], and at most one victim in each round.
//! Promised: static and critical pods are never evicted, and garbage is deleted before a pod is evicted for disk.
//! Not promised: a fast leak can reach the kernel's OOM killer between two rounds. Source: stock kubelet, `eviction`.

mod monitor;
mod pressure;
mod rank;
mod reclaim;
mod run;
mod settings;
pub(crate) mod signals;
pub(crate) mod spare;
pub(crate) mod storage_limits;
mod terms;
pub(crate) mod usage;

pub use pressure::Pressure;
pub(crate) use run::Evictor;
pub(crate) use settings::Settings;
pub use terms::Terms;
pub(crate) use terms::end;

/// The reason in the status of an evicted pod, and of one that was refused under pressure.
pub const EVICTED: &str = "Evicted";

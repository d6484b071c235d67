//! The agent's side of CNI. The container runtime calls ADD and DEL. The agent gives it folders and a configuration,
//! and calls the verbs that containerd leaves out: STATUS, CHECK and GC (CNI specification 1.1).

pub(super) mod attachment;
mod chain;
#[cfg(test)]
mod cni_test;
mod collect;
pub(super) mod conflist;
pub(crate) mod folders;
pub(super) mod lease;
pub(crate) mod upkeep;

//! The agent's side of CNI. The container runtime calls ADD and DEL. The agent gives it folders and a configuration,
//! and calls the verbs that containerd leaves out: STATUS, CHECK and GC (CNI specification 1.1).

pub mod attachment;
pub mod chain;
#[cfg(test)]
mod cni_test;
pub mod collect;
pub(super) mod conflist;
pub mod folders;
pub(super) mod lease;
pub(super) mod wiring;

//! These controllers create, scale and replace pods.

pub mod autoscaler;
pub mod cronjob;
pub mod daemonset;
pub mod deployment;
pub mod job;
pub mod podgroup_protection;
pub mod replicaset;
pub mod statefulset;
pub mod ttl_after_finished;

mod claim;
mod revision;
pub(crate) mod template;

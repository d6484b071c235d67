//! What objects use, in the words of ResourceQuota: the apiserver, which refuses, and the controller, which reports, must agree.
//!
//! In: objects as JSON, and the spec of a quota. Out: amounts by the name of the resource. Pure. Every namespaced resource has
//! `count/<plural>.<group>`; pods, services and claims have amounts besides. Source: Kubernetes 1.36, resource quotas.

mod amounts;
mod devices;
mod scope;
mod usage;

pub use amounts::{Amounts, Side, add, amount_of, amounts, is_pod_level, of_container, of_pod};
pub use devices::{ExtendedResources, RESOURCE_CLAIMS};
pub use scope::is_terminating;
pub use usage::{GroupResource, Measured, is_extended, measure, storage_class};

#[cfg(test)]
mod quota_test;

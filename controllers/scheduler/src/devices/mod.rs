//! Allocates devices to resource claims.
//!
//! In: DeviceClasses, ResourceSlices, DeviceTaintRules, ResourceClaims. Out: a [`Grant`] for each claim of a pod. There is no
//! I/O here. Sources: KEP-4381, and KEP-4815 (partitions), 4816 (alternatives), 5004 (extended resources), 5007 (binding
//! conditions), 5055 (taints), 5075 (consumable capacity).

mod claims;
mod pools;

mod capacity;
mod demand;
mod selectors;

mod candidates;
mod pod_claims;
mod search;

pub mod allocation;
pub mod extended;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_controller_runtime::object::created_at;
use k8s_openapi::api::resource::v1::DeviceClass;
use k8s_openapi::api::resource::v1beta2::DeviceTaintRule;

pub use self::claims::{Grant, Hold, Progress};
pub use self::pod_claims::{PodClaims, claim_name, lacks_claim};
pub use self::search::{Budget, Miss};

#[derive(Default)]
pub struct Devices {
    pub classes: BTreeMap<String, Arc<DeviceClass>>,
    pub taint_rules: BTreeMap<String, Arc<DeviceTaintRule>>,
    /// The gate DRADeviceTaints is off.
    pub ignores_taints: bool,
    pub pools: pools::Pools,
    pub claims: claims::Claims,
    selectors: selectors::Selectors,
}

impl Devices {
    /// The name of the class that serves an extended resource. Of several, the newest does.
    pub fn class_of_resource(&self, resource: &str) -> Option<&str> {
        let found = match resource.strip_prefix("deviceclass.resource.kubernetes.io/") {
            Some(name) => self.classes.get_key_value(name),
            None => self
                .classes
                .iter()
                .filter(|(_, class)| {
                    class.spec.as_ref().and_then(|spec| spec.extended_resource_name.as_deref())
                        == Some(resource)
                })
                .min_by_key(|(_, class)| Reverse(created_at(&class.metadata))),
        };
        found.map(|(name, _)| name.as_str())
    }
}

fn device_id(driver: &str, pool: &str, device: &str) -> String {
    format!("{driver}/{pool}/{device}")
}

//! How much a container may swap: `memorySwap.swapBehavior`. Source: KEP-2400.

use balsa_wire::cri::LinuxContainerResources;
use k8s_openapi::api::core::v1::{Container, Pod};
use procfs::{Current, Meminfo};

use super::Tree;
use crate::pod::facts::{self, QosClass};
use crate::pod::resources::cgroup_parent;

pub const FILE: &str = "memory.swap.max";
const CRITICAL_PRIORITY: i32 = 2_000_000_000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize)]
pub enum Behavior {
    #[default]
    NoSwap,
    LimitedSwap,
}

impl Behavior {
    /// The runtime fails on a file that the kernel lacks, as with cgroups v1 or without swap accounting.
    pub async fn limit(
        self,
        tree: &Tree,
        pod: &Pod,
        container: &Container,
        resources: &mut LinuxContainerResources,
    ) {
        if tokio::fs::metadata(tree.folder("memory", &cgroup_parent(pod)).join(FILE)).await.is_ok() {
            let share = |node: Meminfo| {
                u128::from(self.entitled_bytes(pod, container)) * u128::from(node.swap_total)
                    / u128::from(node.mem_total.max(1))
            };
            resources.unified.insert(FILE.to_owned(), Meminfo::current().map_or(0, share).to_string());
        }
    }

    /// The container gets the same share of the swap space as this is of the node's memory.
    fn entitled_bytes(self, pod: &Pod, container: &Container) -> u64 {
        let request = facts::request(container.resources.as_ref(), "memory").map_or(0, |it| it.value());
        let may_swap = self == Self::LimitedSwap
            && facts::qos_class(pod) == QosClass::Burstable
            && !facts::is_static(pod)
            && facts::spec(pod).priority < Some(CRITICAL_PRIORITY)
            && facts::limit(container.resources.as_ref(), "memory").is_none_or(|it| it.value() != request);
        if may_swap { request.try_into().unwrap_or(0) } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_container_that_can_burst_may_swap() {
        let requests = json!({ "memory": "100" });
        for (resources, priority, bytes) in [
            (json!({}), 0, 0),
            (json!({ "requests": requests }), 0, 100),
            (json!({ "requests": requests }), CRITICAL_PRIORITY, 0),
            (json!({ "requests": requests, "limits": requests }), 0, 0),
        ] {
            let spec =
                json!({ "priority": priority, "containers": [{ "name": "a", "resources": resources }] });
            let pod: Pod = serde_json::from_value(json!({ "spec": spec })).unwrap();
            let entitled = |it: Behavior| it.entitled_bytes(&pod, &facts::containers(&pod)[0]);
            assert_eq!([Behavior::NoSwap, Behavior::LimitedSwap].map(entitled), [0, bytes], "{spec}");
        }
    }
}

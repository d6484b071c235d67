//! From requests and limits to what the kernel enforces: shares, quota, bytes, and the order of the OOM killer.
//!
//! The numbers are the stock kubelet's, so that a pod behaves the same on either.

use balsa_machinery::Quantity;
use balsa_machinery::quota::{self, Amounts, Side};
use balsa_wire::cri as api;
use k8s_openapi::api::core::v1::{Container, Pod, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity as RawQuantity;
use serde_json::{Value, json};

use super::facts::{self, QosClass};
use crate::host::capacity::ResourceList;
use crate::host::huge_pages::PageSize;

const SHARES_PER_CPU: i64 = 1024;
const LEAST_SHARES: i64 = 2;
const MOST_SHARES: i64 = 262_144;
/// The kernel refuses less than a millisecond.
const LEAST_QUOTA_MICROS: i64 = 1000;

/// CFS period, microseconds (stock).
pub const CPU_PERIOD_MICROS: u64 = 100_000;

/// What a pod's group is held to. `None`: no limit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PodLimits {
    pub cpu_shares: u64,
    pub cpu_quota_micros: Option<u64>,
    pub memory_bytes: Option<u64>,
}

/// The node's side of the arithmetic.
#[derive(Debug, Clone, Copy)]
pub struct NodeResources {
    pub memory_bytes: i64,
    pub enforces_cpu_quota: bool,
    /// cgroups v2, where a container can be killed as a whole when it runs out of memory.
    pub kills_whole_container: bool,
}

pub(crate) fn shares(millis: i64) -> i64 {
    (millis.saturating_mul(SHARES_PER_CPU) / 1000).clamp(LEAST_SHARES, MOST_SHARES)
}

fn quota_micros(millis: i64) -> i64 {
    let period = i64::try_from(CPU_PERIOD_MICROS).unwrap_or(i64::MAX);
    (millis.saturating_mul(period) / 1000).max(LEAST_QUOTA_MICROS)
}

/// A limit of zero is no limit.
pub(crate) fn set_limit(resources: Option<&ResourceRequirements>, name: &str) -> Option<Quantity> {
    facts::limit(resources, name).filter(|limit| !limit.is_zero())
}

/// A container's resources, with the pod-level limit where it has none of its own (KEP-2837).
pub(super) fn effective(
    own: Option<&ResourceRequirements>,
    of_pod: Option<&ResourceRequirements>,
) -> ResourceRequirements {
    let mut effective = own.cloned().unwrap_or_default();
    for (name, limit) in limits_of(of_pod).filter(|(name, _)| set_limit(own, name).is_none()) {
        effective.limits.get_or_insert_default().insert(name.clone(), limit.clone());
    }
    effective
}

fn limits_of(resources: Option<&ResourceRequirements>) -> impl Iterator<Item = (&String, &RawQuantity)> {
    resources.into_iter().flat_map(|resources| resources.limits.iter().flatten())
}

pub fn container(pod: &Pod, container: &Container, node: NodeResources) -> api::LinuxContainerResources {
    let resources = Some(&effective(container.resources.as_ref(), facts::spec(pod).resources.as_ref()));
    let huge_pages = limits_of(resources).filter_map(|(name, _)| {
        let page_size = PageSize::of_resource(name)?.kernel_name();
        Some(api::HugepageLimit { page_size, limit: facts::limit(resources, name)?.value().cast_unsigned() })
    });
    let millis = facts::request(resources, "cpu").map_or(0, |q| q.milli_value());
    let mut linux = api::LinuxContainerResources {
        cpu_shares: shares(millis),
        oom_score_adj: oom_score(pod, container, node.memory_bytes),
        memory_limit_in_bytes: facts::limit(resources, "memory").map_or(0, |q| q.value()),
        hugepage_limits: huge_pages.collect(),
        ..Default::default()
    };
    let limit = facts::limit(resources, "cpu").map_or(0, |q| q.milli_value());
    if node.enforces_cpu_quota && limit > 0 {
        linux.cpu_period = i64::try_from(CPU_PERIOD_MICROS).unwrap_or(i64::MAX);
        linux.cpu_quota = quota_micros(limit);
    }
    if node.kills_whole_container {
        linux.unified.insert("memory.oom.group".to_owned(), "1".to_owned());
    }
    linux
}

/// The more a container uses of what it did not ask for, the sooner it is killed.
fn oom_score(pod: &Pod, container: &Container, node_memory_bytes: i64) -> i64 {
    const CRITICAL_PRIORITY: i32 = 2_000_000_000;
    if facts::spec(pod).priority.is_some_and(|priority| priority >= CRITICAL_PRIORITY) {
        return -997;
    }
    match facts::qos_class(pod) {
        QosClass::Guaranteed => -997,
        QosClass::BestEffort => 1000,
        QosClass::Burstable => {
            let request = protected_memory(pod, container);
            let score = 1000
                - i64::try_from(i128::from(request) * 1000 / i128::from(node_memory_bytes.max(1)))
                    .unwrap_or(1000);
            // 2 stays below every BestEffort container, 999 above every system daemon.
            score.clamp(3, 999)
        }
    }
}

/// The container's request, and an equal part of the pod-level request that no container claims. A sidecar counts at least as
/// much as the smallest container that it serves, so that it is not killed first.
fn protected_memory(pod: &Pod, container: &Container) -> i64 {
    let request = |it: &Container| facts::request(it.resources.as_ref(), "memory").map_or(0, |q| q.value());
    let is_sidecar =
        facts::init_containers(pod).iter().any(|it| it.name == container.name && facts::is_sidecar(it));
    let least = facts::containers(pod).iter().map(request).min().filter(|_| is_sidecar).unwrap_or(0);
    let claimed = quota::amount_of(&sum(pod, None, Side::Requests), "memory");
    let unclaimed = quota::amount_of(&total(pod, Side::Requests), "memory") - claimed;
    let count = i64::try_from(facts::all_containers(pod).count()).unwrap_or(1).max(1);
    request(container).max(least).saturating_add(unclaimed.value().max(0) / count)
}

/// Where the pod's containers live, or empty where there are no cgroups to write.
pub fn cgroup_parent(pod: &Pod) -> String {
    let uid = facts::uid(pod);
    match facts::qos_class(pod) {
        QosClass::Guaranteed => format!("/kubepods/pod{uid}"),
        QosClass::Burstable => format!("/kubepods/burstable/pod{uid}"),
        QosClass::BestEffort => format!("/kubepods/besteffort/pod{uid}"),
    }
}

/// The pod-level amounts, or else the most that its containers need at once; without the overhead.
pub(crate) fn total(pod: &Pod, side: Side) -> Amounts {
    sum(pod, facts::spec(pod).resources.as_ref(), side)
}

fn sum(pod: &Pod, pod_level: Option<&ResourceRequirements>, side: Side) -> Amounts {
    let brief = |list: &[Container]| -> Value {
        list.iter()
            .map(|it| json!({ "resources": it.resources, "restartPolicy": it.restart_policy }))
            .collect()
    };
    let (containers, inits) = (brief(facts::containers(pod)), brief(facts::init_containers(pod)));
    let value =
        json!({ "spec": { "containers": containers, "initContainers": inits, "resources": pod_level } });
    // No API server has defaulted the requests of a static pod to its limits.
    let of = |it: &Value| {
        quota::of_container(it, Side::Limits).into_iter().chain(quota::of_container(it, side)).collect()
    };
    quota::amounts(&value, "/spec/resources/limits")
        .into_iter()
        .chain(quota::of_pod(&value, side, of))
        .collect()
}

fn overhead_of(pod: &Pod) -> Amounts {
    quota::amounts(&json!(facts::spec(pod).overhead), "")
}

pub(crate) fn with_overhead(pod: &Pod, side: Side) -> Amounts {
    let mut amounts = total(pod, side);
    quota::add(&mut amounts, &overhead_of(pod));
    amounts
}

/// A pod has a limit only if it or every container has one. The overhead of its RuntimeClass comes on top.
pub(crate) fn pod_limit(pod: &Pod, name: &str) -> Option<Quantity> {
    let is_set = match facts::limit(facts::spec(pod).resources.as_ref(), name) {
        Some(of_pod) => !of_pod.is_zero(),
        None => facts::all_containers(pod).all(|it| set_limit(it.resources.as_ref(), name).is_some()),
    };
    with_overhead(pod, Side::Limits).remove(name).filter(|_| is_set)
}

/// The limits of the pod's group.
pub fn pod_limits(pod: &Pod, node: NodeResources) -> PodLimits {
    let limit = |name: &str| pod_limit(pod, name);
    let millis = match facts::qos_class(pod) {
        QosClass::BestEffort => 0,
        QosClass::Guaranteed | QosClass::Burstable => {
            quota::amount_of(&with_overhead(pod, Side::Requests), "cpu").milli_value()
        }
    };
    PodLimits {
        cpu_shares: shares(millis).cast_unsigned(),
        cpu_quota_micros: limit("cpu")
            .filter(|_| node.enforces_cpu_quota)
            .map(|cpu| quota_micros(cpu.milli_value()).cast_unsigned()),
        memory_bytes: limit("memory").map(|memory| memory.value().cast_unsigned()),
    }
}

/// `status.allocatedResources` of a pod with pod-level resources.
pub(crate) fn allocated(pod: &Pod) -> Option<ResourceList> {
    facts::spec(pod).resources.as_ref()?;
    Some(
        with_overhead(pod, Side::Requests)
            .into_iter()
            .map(|(name, it)| (name, RawQuantity(it.to_string())))
            .collect(),
    )
}

/// A runtime such as Kata sizes its machine by this and by [`overhead`].
pub(crate) fn sandbox(pod: &Pod) -> api::LinuxContainerResources {
    to_linux(&total(pod, Side::Requests), &total(pod, Side::Limits))
}

pub(super) fn overhead(pod: &Pod) -> Option<api::LinuxContainerResources> {
    let overhead = overhead_of(pod);
    (!overhead.is_empty()).then(|| to_linux(&overhead, &overhead))
}

fn to_linux(requests: &Amounts, limits: &Amounts) -> api::LinuxContainerResources {
    api::LinuxContainerResources {
        cpu_shares: shares(quota::amount_of(requests, "cpu").milli_value()),
        cpu_period: CPU_PERIOD_MICROS.cast_signed(),
        cpu_quota: limits
            .get("cpu")
            .filter(|cpu| !cpu.is_zero())
            .map_or(0, |cpu| quota_micros(cpu.milli_value())),
        memory_limit_in_bytes: quota::amount_of(limits, "memory").value(),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cgroup::{self, Limit, fixed_limits};

    #[test]
    fn shares_quota_and_scores_are_the_stock_numbers() {
        assert_eq!([0, 1, 100, 1000, 4000].map(shares), [2, 2, 102, 1024, 4096]);
        assert_eq!([1, 10, 500, 2000].map(quota_micros), [1000, 1000, 50_000, 200_000]);
        let pod = pod("containers: [{name: a, resources: {requests: {memory: 1Gi}}}]");
        let first = &facts::containers(&pod)[0];
        assert_eq!(oom_score(&pod, first, 4 << 30), 750);
        assert_eq!(cgroup_parent(&pod), "/kubepods/burstable/pod");
    }

    const NODE: NodeResources =
        NodeResources { memory_bytes: 1000, enforces_cpu_quota: true, kills_whole_container: false };

    fn pod(spec: &str) -> Pod {
        serde_saphyr::from_str(&format!("spec: {{{spec}}}")).unwrap()
    }

    #[test]
    fn pod_level_resources_and_overhead_reach_the_kernel() {
        let free = "containers: [{name: a}]";
        let sized = "containers: [{name: a, resources: {limits: {cpu: 500m, memory: '100'}}}]";
        let overhead = "overhead: {cpu: 500m, memory: '50'}";
        let whole = "resources: {limits: {cpu: '2', memory: '400'}}";
        let request = "resources: {requests: {memory: '300'}}, initContainers: [{name: i}]";
        let sidecar = "initContainers: [{name: s, restartPolicy: Always}]";
        // The class; shares, quota and memory of the pod; quota, memory and OOM score of its first container.
        for (containers, more, expected) in [
            (free, overhead, "BestEffort 2 None None, 0 0 1000"),
            (sized, overhead, "Guaranteed 1024 Some(100000) Some(150), 50000 100 -997"),
            (free, whole, "Guaranteed 2048 Some(200000) Some(400), 200000 400 -997"),
            (sized, request, "Burstable 512 None None, 0 0 900"),
            (sized, sidecar, "Burstable 512 None None, 0 0 900"),
        ] {
            let pod = pod(&format!("{containers}, {more}"));
            let PodLimits { cpu_shares, cpu_quota_micros, memory_bytes } = pod_limits(&pod, NODE);
            let first = container(&pod, facts::all_containers(&pod).next().unwrap(), NODE);
            let first =
                format!("{} {} {}", first.cpu_quota, first.memory_limit_in_bytes, first.oom_score_adj);
            let class = facts::qos_class(&pod).as_str();
            assert_eq!(
                format!("{class} {cpu_shares} {cpu_quota_micros:?} {memory_bytes:?}, {first}"),
                expected
            );
        }
    }

    #[test]
    fn a_pod_gets_only_the_huge_pages_that_it_asks_for() {
        let pod = pod("containers: [{name: a, resources: {limits: {hugepages-2Mi: 4Mi}}}]");
        let [small, large] = [PageSize(2 << 20), PageSize(1 << 30)];
        let limits = fixed_limits(&pod, &cgroup::Settings::default(), &[(small, 1 << 30), (large, 1 << 30)]);
        assert_eq!(limits[..2], [Limit::HugePageBytes(small, 4 << 20), Limit::HugePageBytes(large, 0)]);
        let own = container(&pod, &facts::containers(&pod)[0], NODE).hugepage_limits;
        assert_eq!(own, [api::HugepageLimit { page_size: "2MB".into(), limit: 4 << 20 }]);
    }

    #[test]
    fn on_cgroups_v2_a_container_runs_out_of_memory_as_a_whole() {
        let pod = pod("containers: [{name: a}]");
        let unified = |kills_whole_container| {
            let node = NodeResources { memory_bytes: 1, enforces_cpu_quota: true, kills_whole_container };
            container(&pod, &facts::containers(&pod)[0], node).unified
        };
        assert_eq!(unified(true).get("memory.oom.group").map(String::as_str), Some("1"));
        assert!(unified(false).is_empty());
    }
}

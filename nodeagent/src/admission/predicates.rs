//! The checks of admission that no preemption can satisfy, with the reasons and messages that stock reports.

use balsa_machinery::node_affinity;
use balsa_machinery::taint::{is_tolerated, tolerates};
use k8s_openapi::api::core::v1::{Node, Pod, Taint};

use super::demand::Demand;
use crate::host::pressure::Pressure;
use crate::pod::facts::{self, QosClass};
use crate::pod::refusal::Refusal;
use crate::pod::terms::EVICTED;

pub fn operating_system(pod: &Pod) -> Result<(), Refusal> {
    let label = pod.metadata.labels.as_ref().and_then(|labels| labels.get("kubernetes.io/os"));
    if label.is_some_and(|name| name != "linux") {
        let message = "Failed to admit pod as the `kubernetes.io/os` label doesn't match node label";
        return Err(Refusal::new("PodOSSelectorNodeLabelDoesNotMatch", message));
    }
    if facts::spec(pod).os.as_ref().is_some_and(|os| os.name != "linux") {
        let message = "Failed to admit pod as the OS field doesn't match node OS";
        return Err(Refusal::new("PodOSNotSupported", message));
    }
    Ok(())
}

/// Memory pressure keeps out BestEffort pods that do not tolerate it. Other pressure keeps out all but critical pods.
pub fn pressure(pod: &Pod, demand: &Demand, pressure: Pressure) -> Result<(), Refusal> {
    let key = "node.kubernetes.io/memory-pressure".to_owned();
    let taint = Taint { key, effect: "NoSchedule".to_owned(), ..Taint::default() };
    let bears_memory_pressure = demand.class != QosClass::BestEffort
        || facts::spec(pod).tolerations.iter().flatten().any(|it| tolerates(it, &taint));
    let is_kept_out = pressure.disk || pressure.pids || (pressure.memory && !bears_memory_pressure);
    if is_kept_out && !demand.is_critical {
        return Err(Refusal::new(
            EVICTED,
            format!("The node had condition: [{}]. ", pressure.conditions().join(" ")),
        ));
    }
    Ok(())
}

pub fn placement(pod: &Pod, demand: &Demand, others: &[&Demand], node: Option<&Node>) -> Result<(), Refusal> {
    let (name, why) = if node.is_some_and(|node| !node_affinity::admits(facts::spec(pod), node.into())) {
        ("NodeAffinity", "node(s) didn't match Pod's node affinity/selector")
    } else if others.iter().any(|other| demand.shares_a_port(other)) {
        ("NodePorts", "node(s) didn't have free ports for the requested pod ports")
    } else if node.is_some_and(|node| is_repelled(pod, node)) {
        ("TaintToleration", "node(s) had taints that the pod didn't tolerate")
    } else {
        return Ok(());
    };
    Err(Refusal::new(name, format!("Predicate {name} failed: {why}")))
}

/// A static pod was given a toleration of all these taints when it was read.
fn is_repelled(pod: &Pod, node: &Node) -> bool {
    let tolerations = facts::spec(pod).tolerations.as_deref().unwrap_or_default();
    let mut taints = node.spec.iter().flat_map(|spec| spec.taints.iter().flatten());
    taints.any(|taint| taint.effect == "NoExecute" && !is_tolerated(taint, tolerations))
}

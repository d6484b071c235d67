//! Measures decisions without a server, for `./dev bench`.

use std::sync::Arc;

use balsa_client::shared_codecs::from_value;
use futures::FutureExt;
use k8s_openapi::api::core::v1::{Node, Pod};
use serde_json::json;
use tokio::time::Instant;

use crate::act::Step;
use crate::config::Policy;
use crate::digest;
use crate::feed::apply;
use crate::state::State;

const HOST: &str = "kubernetes.io/hostname";
const ZONE: &str = "topology.kubernetes.io/zone";
const IMAGE: &str = "registry.example/app:1";
/// The pods belong to this many applications, in turn.
const APPS: usize = 100;

#[derive(Clone, Copy, Debug)]
pub struct Load {
    pub nodes: usize,
    /// Pods that run before the clock starts.
    pub placed_pods: usize,
    pub decisions: usize,
    /// Each pod must spread over zones and keep off the hosts of its application, and prefers the zones of another.
    pub with_spread_and_affinity: bool,
}

/// Times the way of each pod through intake, queue, the default profile and the snapshot, on the calling thread.
/// Returns `None` if a pod found no node; up to 30 pods for each node always fit.
pub fn decisions_per_second(load: Load) -> Option<f64> {
    let policy = Arc::<Policy>::default();
    let (digest_node, digest_pod) = (digest::nodes(&policy), digest::pods(policy.clone()));
    let mut state = State::new(policy, Instant::now());
    for node in (0..load.nodes).map(node) {
        apply(&mut state, State::take_node, None, Arc::new(digest_node(node)));
    }
    for number in 0..load.placed_pods {
        let host = (number / APPS + number % APPS * load.nodes / APPS).checked_rem(load.nodes)?;
        let pod = pod(number, Some(format!("node-{host}")), load);
        apply(&mut state, State::take_pod, None, Arc::new(digest_pod(pod)));
    }
    let waiting: Vec<_> =
        (0..load.decisions).map(|number| pod(load.placed_pods + number, None, load)).collect();
    let start = std::time::Instant::now();
    for pod in waiting {
        apply(&mut state, State::take_pod, None, Arc::new(digest_pod(pod)));
        state.decide_next(Instant::now).now_or_never()?;
        state.outbox.pop_front().filter(|write| matches!(write.step, Step::Bind { .. }))?;
    }
    Some(load.decisions as f64 / start.elapsed().as_secs_f64())
}

fn node(number: usize) -> Node {
    let name = format!("node-{number}");
    let images = number.is_multiple_of(2).then(|| json!([{ "names": [IMAGE], "sizeBytes": 200 << 20 }]));
    let node = json!({
        "metadata": { "name": name, "labels": { HOST: name, ZONE: format!("zone-{}", number % 3) } },
        "status": { "allocatable": { "cpu": "32", "memory": "128Gi", "pods": "110" }, "images": images },
    });
    from_value(node).expect("the JSON above is a node")
}

fn pod(number: usize, node: Option<String>, load: Load) -> Pod {
    let labels = |number: usize| json!({ "app": format!("app-{}", number % APPS) });
    let term =
        |key: &str, number| json!({ "topologyKey": key, "labelSelector": { "matchLabels": labels(number) } });
    let container = json!({ "name": "app", "image": IMAGE, "resources": { "requests": { "cpu": "100m", "memory": "256Mi" } } });
    let mut spec = json!({ "nodeName": node, "containers": [container] });
    if load.with_spread_and_affinity {
        let mut spread = term(ZONE, number);
        spread["maxSkew"] = json!(1);
        spread["whenUnsatisfiable"] = json!("DoNotSchedule");
        spec["topologySpreadConstraints"] = json!([spread]);
        let near = json!({ "weight": 10, "podAffinityTerm": term(ZONE, number + 1) });
        spec["affinity"] = json!({
            "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": [term(HOST, number)] },
            "podAffinity": { "preferredDuringSchedulingIgnoredDuringExecution": [near] },
        });
    }
    let name = format!("pod-{number}");
    let meta = json!({ "name": name, "uid": name, "namespace": "default", "labels": labels(number) });
    from_value(json!({ "metadata": meta, "spec": spec })).expect("the JSON above is a pod")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_is_a_rate_only_if_every_pod_was_placed() {
        for with_spread_and_affinity in [false, true] {
            let load = Load { nodes: 150, placed_pods: 300, decisions: 120, with_spread_and_affinity };
            assert!(decisions_per_second(load).is_some());
            assert_eq!(decisions_per_second(Load { nodes: 1, ..load }), None);
        }
    }
}

//! Which node may see which object, because a pod bound to that node refers to it.
//!
//! In: pods as they change. Out: [`NodeGraph::reaches`]. Mirror pods count for nothing: a node makes them
//! itself and could otherwise name any secret. Volumes are reached through their claim, by the caller.
//! Invariant: `edges` counts exactly the references of `pods`.

use std::collections::HashMap;

use balsa_base::json::items;
use serde_json::Value;
use smol_str::SmolStr;

const MIRROR_ANNOTATION: &str = "kubernetes.io/config.mirror";
/// All that [`NodeGraph::put_pod`] reads.
pub(super) const POD_PATHS: &[&[&str]] = &[
    &["metadata", "annotations", MIRROR_ANNOTATION],
    &["spec"],
    &["status", "resourceClaimStatuses"],
    &["status", "extendedResourceClaimStatus"],
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Target {
    Secret,
    ConfigMap,
    Claim,
    ResourceClaim,
    ServiceAccount,
    Pod,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Edge {
    target: Target,
    namespace: SmolStr,
    name: SmolStr,
}

/// Namespace and name.
type PodKey = (SmolStr, SmolStr);

#[derive(Default)]
pub struct NodeGraph {
    /// With the pod's node.
    pods: HashMap<PodKey, (SmolStr, Box<[Edge]>)>,
    /// How many of each node's pods hold each edge.
    edges: HashMap<SmolStr, HashMap<Edge, usize>>,
}

impl NodeGraph {
    pub fn put_pod(&mut self, namespace: &str, name: &str, pod: &Value) {
        self.remove_pod(namespace, name);
        let Some(node) = pod["spec"]["nodeName"].as_str().filter(|node| !node.is_empty()) else { return };
        let namespace = SmolStr::new(namespace);
        let edges = Box::<[_]>::from_iter(references(name, pod).into_iter().map(|(target, name)| Edge {
            target,
            namespace: namespace.clone(),
            name: name.into(),
        }));
        let counts = self.edges.entry(node.into()).or_default();
        for edge in &edges {
            *counts.entry(edge.clone()).or_default() += 1;
        }
        self.pods.insert((namespace, name.into()), (node.into(), edges));
    }

    pub fn remove_pod(&mut self, namespace: &str, name: &str) {
        let Some((node, edges)) = self.pods.remove(&(namespace.into(), name.into())) else { return };
        let counts = self.edges.get_mut(&node).expect("every pod has an edge to itself");
        for edge in edges {
            let count = counts.get_mut(&edge).expect("every edge of a pod is counted");
            *count -= 1;
            if *count == 0 {
                counts.remove(&edge);
            }
        }
        if counts.is_empty() {
            self.edges.remove(&node);
        }
    }

    /// Namespace and name of the claims that the node's pods use.
    pub fn claims(&self, node: &str) -> Vec<(String, String)> {
        let claims = self
            .edges
            .get(node)
            .into_iter()
            .flat_map(HashMap::keys)
            .filter(|edge| edge.target == Target::Claim);
        claims.map(|edge| (edge.namespace.to_string(), edge.name.to_string())).collect()
    }

    pub fn reaches(&self, node: &str, target: Target, namespace: &str, name: &str) -> bool {
        self.edges.get(node).is_some_and(|edges| {
            edges.contains_key(&Edge { target, namespace: namespace.into(), name: name.into() })
        })
    }
}

/// What a pod refers to in the API, if anything, in the words of a refusal.
pub fn api_reference(pod: &Value) -> Option<&'static str> {
    let mut found = Vec::new();
    add_references(&mut found, "", pod);
    if let Some((target, _)) = found.first() {
        return Some(match target {
            Target::Secret => "secrets",
            Target::ConfigMap => "configmaps",
            Target::Claim => "persistentvolumeclaims",
            Target::ResourceClaim => "resourceclaims",
            Target::ServiceAccount => "serviceaccounts",
            Target::Pod => "pods",
        });
    }
    if items(&pod["spec"]["resourceClaims"]).next().is_some() {
        return Some("resourceclaims");
    }
    items(&pod["spec"]["volumes"]).find_map(api_volume)
}

/// Whether the pod names a Secret anywhere.
pub(crate) fn names_secret(pod: &Value) -> bool {
    let mut found = Vec::new();
    add_references(&mut found, "", pod);
    found.iter().any(|(target, _)| *target == Target::Secret)
}

/// Volumes that need the API beyond the objects that the graph knows.
fn api_volume(volume: &Value) -> Option<&'static str> {
    let needs_api = |source: &Value| source.get("downwardAPI").is_none();
    if volume.get("csi").is_some() {
        Some("csidrivers (via CSI volumes)")
    } else if volume.get("glusterfs").is_some() {
        Some("endpoints (via glusterFS volumes)")
    } else if items(&volume["projected"]["sources"]).any(needs_api) {
        Some("serviceaccounts (via projected volumes)")
    } else {
        None
    }
}

/// Everything in the pod's namespace that its node needs to run it.
fn references(pod_name: &str, pod: &Value) -> Vec<(Target, String)> {
    let mut found = vec![(Target::Pod, pod_name.to_owned())];
    if pod["metadata"]["annotations"].get(MIRROR_ANNOTATION).is_none() {
        add_references(&mut found, pod_name, pod);
    }
    found
}

fn add_references(found: &mut Vec<(Target, String)>, pod_name: &str, pod: &Value) {
    let spec = &pod["spec"];
    add(found, Target::ServiceAccount, &spec["serviceAccountName"]);
    for secret in items(&spec["imagePullSecrets"]) {
        add(found, Target::Secret, &secret["name"]);
    }
    for list in ["initContainers", "containers", "ephemeralContainers"] {
        items(&spec[list]).for_each(|container| add_environment(found, container));
    }
    items(&spec["volumes"]).for_each(|volume| add_volume(found, pod_name, volume));
    for status in items(&pod["status"]["resourceClaimStatuses"]) {
        add(found, Target::ResourceClaim, &status["resourceClaimName"]);
    }
    add(found, Target::ResourceClaim, &pod["status"]["extendedResourceClaimStatus"]["resourceClaimName"]);
    for claim in items(&spec["resourceClaims"]) {
        add(found, Target::ResourceClaim, &claim["resourceClaimName"]);
    }
}

fn add_environment(found: &mut Vec<(Target, String)>, container: &Value) {
    for source in items(&container["envFrom"]) {
        add(found, Target::ConfigMap, &source["configMapRef"]["name"]);
        add(found, Target::Secret, &source["secretRef"]["name"]);
    }
    for variable in items(&container["env"]) {
        add(found, Target::ConfigMap, &variable["valueFrom"]["configMapKeyRef"]["name"]);
        add(found, Target::Secret, &variable["valueFrom"]["secretKeyRef"]["name"]);
    }
}

fn add_volume(found: &mut Vec<(Target, String)>, pod_name: &str, volume: &Value) {
    add(found, Target::ConfigMap, &volume["configMap"]["name"]);
    add(found, Target::Secret, &volume["secret"]["secretName"]);
    add(found, Target::Claim, &volume["persistentVolumeClaim"]["claimName"]);
    if volume.get("ephemeral").is_some() {
        let claim = format!("{pod_name}-{}", volume["name"].as_str().unwrap_or_default());
        found.push((Target::Claim, claim));
    }
    for source in items(&volume["projected"]["sources"]) {
        add(found, Target::ConfigMap, &source["configMap"]["name"]);
        add(found, Target::Secret, &source["secret"]["name"]);
    }
    // In-tree drivers and CSI name their secrets in the same namespace.
    for driver in ["azureFile", "cephfs", "cinder", "flexVolume", "iscsi", "rbd", "scaleIO", "storageos"] {
        add(found, Target::Secret, &volume[driver]["secretRef"]["name"]);
        add(found, Target::Secret, &volume[driver]["secretName"]);
    }
    add(found, Target::Secret, &volume["csi"]["nodePublishSecretRef"]["name"]);
}

fn add(found: &mut Vec<(Target, String)>, target: Target, name: &Value) {
    if let Some(name) = name.as_str().filter(|name| !name.is_empty()) {
        found.push((target, name.to_owned()));
    }
}

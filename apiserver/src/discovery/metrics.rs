//! The discovery entries of the built-in Metrics API, which has no kinds in the registry.

use balsa_kinds::kinds::Kinds;
use balsa_kinds::priority::Priority;
use serde_json::{Value, json};

use crate::backends::aggregated::Aggregated;

pub const GROUP: &str = "metrics.k8s.io";
pub const VERSIONS: [&str; 2] = ["v1", "v1beta1"];
/// The priority of metrics-server's APIService.
pub const PRIORITY: Priority = Priority { group: 100, version: 100 };
/// Without `delete` and `watch`, namespace deletion and the garbage collector skip the resources.
pub const VERBS: [&str; 2] = ["get", "list"];

pub struct Resource {
    pub plural: &'static str,
    pub kind: &'static str,
    pub is_namespaced: bool,
}

pub static RESOURCES: [Resource; 2] = [
    Resource { plural: "nodes", kind: "NodeMetrics", is_namespaced: false },
    Resource { plural: "pods", kind: "PodMetrics", is_namespaced: true },
];

/// An APIService or a CRD of either version takes precedence, so that both never show different sources.
pub fn is_served(kinds: &Kinds, aggregated: &Aggregated) -> bool {
    aggregated.has_builtin_metrics
        && VERSIONS
            .iter()
            .all(|version| aggregated.get(GROUP, version).is_none() && !kinds.has_version(GROUP, version))
}

pub(super) fn resource_list(api_version: &str) -> Value {
    let resources = RESOURCES.each_ref().map(|Resource { plural, kind, is_namespaced }| {
        json!({ "name": plural, "singularName": "", "namespaced": is_namespaced, "kind": kind, "verbs": VERBS })
    });
    json!({ "kind": "APIResourceList", "apiVersion": "v1", "groupVersion": api_version, "resources": resources })
}

pub(super) fn aggregated_resources() -> Value {
    let entry = |resource: &Resource| {
        json!({
            "resource": resource.plural, "singularResource": "", "verbs": VERBS,
            "responseKind": { "group": "", "version": "", "kind": resource.kind },
            "scope": if resource.is_namespaced { "Namespaced" } else { "Cluster" },
        })
    };
    RESOURCES.iter().map(entry).collect()
}

//! What objects use, and which of them the scopes of a quota choose.

use serde_json::{Value, json};

use super::*;

const PODS: GroupResource<'_> = GroupResource { group: "", plural: "pods" };

fn used(resource: GroupResource<'_>, object: &Value) -> String {
    let now = "2026-01-01T00:00:00Z".parse().expect("a time");
    let measured = measure(resource, object, now);
    let usage = measured.counted_by(&json!({"spec": {}})).expect("a quota without scopes counts all");
    let amounts = usage.iter().filter(|(name, _)| !name.starts_with("count/"));
    amounts.map(|(name, amount)| format!("{name}={amount} ")).collect()
}

#[test]
fn pods_use_what_they_ask_for_until_they_end() {
    let asks = json!({"requests": {"cpu": "1", "nvidia.com/gpu": "2", "hugepages-2Mi": "4Mi"}, "limits": {"cpu": "2"}});
    let running = json!({"spec": {"containers": [{"name": "a", "resources": asks}]}});
    assert_eq!(
        used(PODS, &running),
        "cpu=1 hugepages-2Mi=4Mi limits.cpu=2 pods=1 requests.cpu=1 requests.hugepages-2Mi=4Mi \
         requests.nvidia.com/gpu=2 "
    );
    let mut ended = running.clone();
    ended["status"] = json!({"phase": "Succeeded"});
    assert_eq!(used(PODS, &ended), "");
    let mut lost = running.clone();
    lost["metadata"] = json!({"deletionTimestamp": "2025-12-31T23:59:00Z", "deletionGracePeriodSeconds": 30});
    assert_eq!(used(PODS, &lost), "");
    // The runtime's own share, and what the node still grants while it makes the pod smaller.
    let mut shrinking = running;
    shrinking["spec"]["overhead"] = json!({"cpu": "250m", "memory": "1Mi"});
    shrinking["status"] =
        json!({"containerStatuses": [{"name": "a", "resources": {"requests": {"cpu": "3"}}}]});
    let usage = used(PODS, &shrinking);
    assert!(usage.contains("requests.cpu=3250m requests.hugepages-2Mi=4Mi requests.memory=1Mi "), "{usage}");
    assert!(usage.contains("limits.cpu=2250m memory=1Mi pods=1 "), "{usage}");
}

#[test]
fn services_and_claims_have_amounts_besides() {
    let service = |spec: Value| used(GroupResource { group: "", plural: "services" }, &json!({"spec": spec}));
    let ports = json!([{"port": 1}, {"port": 2, "nodePort": 30000}]);
    assert_eq!(
        service(json!({"type": "ClusterIP", "ports": ports})),
        "services=1 services.loadbalancers=0 services.nodeports=0 "
    );
    assert_eq!(
        service(json!({"type": "LoadBalancer", "ports": ports, "allocateLoadBalancerNodePorts": false})),
        "services=1 services.loadbalancers=1 services.nodeports=1 "
    );
    let claim = json!({
        "spec": {"storageClassName": "gold", "resources": {"requests": {"storage": "1Gi"}}},
        "status": {"allocatedResources": {"storage": "2Gi"}},
    });
    assert_eq!(
        used(GroupResource { group: "", plural: "persistentvolumeclaims" }, &claim),
        "gold.storageclass.storage.k8s.io/persistentvolumeclaims=1 gold.storageclass.storage.k8s.io/requests.storage=2Gi \
         persistentvolumeclaims=1 requests.storage=2Gi "
    );
    let fraction = json!({"spec": {"resources": {"requests": {"storage": "1.1Gi"}}}});
    assert_eq!(
        used(GroupResource { group: "", plural: "persistentvolumeclaims" }, &fraction),
        "persistentvolumeclaims=1 requests.storage=1181116007 "
    );
}

#[test]
fn names_belong_to_resources() {
    let claims = GroupResource { group: "", plural: "persistentvolumeclaims" };
    let deployments = GroupResource { group: "apps", plural: "deployments" };
    let cases = [
        (PODS, "limits.ephemeral-storage", true),
        (PODS, "requests.nvidia.com/gpu", true),
        (PODS, "limits.nvidia.com/gpu", false),
        (PODS, "requests.storage", false),
        (PODS, "requests.pods", false),
        (PODS, "count/pods", true),
        (claims, "gold.storageclass.storage.k8s.io/requests.storage", true),
        (deployments, "count/deployments.apps", true),
        (deployments, "deployments", false),
    ];
    for (resource, name, expected) in cases {
        assert_eq!(resource.uses(name), expected, "{resource:?} {name}");
    }
    assert_eq!(GroupResource::counted_as("count/deployments.apps"), Some(deployments));
    assert_eq!(GroupResource::counted_as("secrets"), Some(GroupResource { group: "", plural: "secrets" }));
    assert_eq!(GroupResource::counted_as("requests.cpu"), None);
}

#[test]
fn scopes_choose_what_counts() {
    let selector = |scope: &str, operator: &str, values: Value| json!({"scopeSelector": {"matchExpressions": [{"scopeName": scope, "operator": operator, "values": values}]}});
    let high = || json!({"priorityClassName": "high"});
    let far = json!({"affinity": {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [
        {"podAffinityTerm": {"namespaces": ["other"]}},
    ]}}});
    let asks = json!({"containers": [{"resources": {"limits": {"memory": "1"}}}]});
    let cases = [
        (json!({"scopes": ["Terminating"]}), json!({"activeDeadlineSeconds": 5}), true),
        (json!({"scopes": ["Terminating"]}), json!({}), false),
        (json!({"scopes": ["NotTerminating", "BestEffort"]}), json!({}), true),
        (json!({"scopes": ["NotTerminating", "BestEffort"]}), asks.clone(), false),
        (json!({"scopes": ["NotBestEffort"]}), json!({}), false),
        (json!({"scopes": ["NotBestEffort"]}), asks, true),
        (selector("PriorityClass", "In", json!(["high"])), high(), true),
        (selector("PriorityClass", "NotIn", json!(["high"])), high(), false),
        (selector("PriorityClass", "NotIn", json!(["high"])), json!({}), true),
        (selector("PriorityClass", "Exists", json!([])), json!({}), false),
        (selector("CrossNamespacePodAffinity", "Exists", json!([])), far, true),
        (selector("CrossNamespacePodAffinity", "Exists", json!([])), json!({}), false),
    ];
    for (scopes, spec, expected) in cases {
        let now = "2026-01-01T00:00:00Z".parse().expect("a time");
        let measured = measure(PODS, &json!({"spec": spec}), now);
        assert_eq!(measured.counted_by(&json!({"spec": scopes})).is_some(), expected, "{scopes} {spec}");
    }
}

#[test]
fn resource_claims_use_devices_of_their_classes() {
    let claim = json!({"spec": {"devices": {"requests": [
        {"exactly": {"deviceClassName": "gpu", "count": 2}},
        {"firstAvailable": [
            {"deviceClassName": "gpu", "count": 1},
            {"deviceClassName": "gpu", "count": 3},
            {"deviceClassName": "nic", "allocationMode": "All"},
        ]},
    ]}}});
    assert_eq!(
        used(RESOURCE_CLAIMS, &claim),
        "gpu.deviceclass.resource.k8s.io/devices=5 nic.deviceclass.resource.k8s.io/devices=32 "
    );
    assert!(RESOURCE_CLAIMS.uses("gpu.deviceclass.resource.k8s.io/devices"));
    assert!(PODS.uses("requests.deviceclass.resource.kubernetes.io/gpu"));
}

#[test]
fn a_pod_pays_for_one_claim_of_its_extended_resources() {
    let class = json!({"metadata": {"name": "gpu"}, "spec": {"extendedResourceName": "example.com/gpu"}});
    let extended = ExtendedResources::of([class]);
    let requests = json!({"requests": {"example.com/gpu": "2"}});
    let pod = json!({"metadata": {"uid": "u"}, "spec": {"containers": [{"resources": requests}]}});
    let claim = |uid: &str| {
        json!({
            "metadata": {
                "annotations": {"resource.kubernetes.io/extended-resource-claim": "true"},
                "ownerReferences": [{"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": uid, "controller": true}],
            },
            "spec": {"devices": {"requests": [{"exactly": {"deviceClassName": "gpu", "count": 2}}]}},
        })
    };
    for (owners, expected) in [(&["u"][..], 0), (&["other"], 2), (&["u", "u", "u"], 4)] {
        let claims: Vec<Value> = owners.iter().map(|uid| claim(uid)).collect();
        let total = extended.used_by(&claims, |_| Some(pod.clone()), jiff::Timestamp::UNIX_EPOCH);
        assert_eq!(amount_of(&total, "requests.example.com/gpu").value(), expected, "{owners:?}");
    }
}

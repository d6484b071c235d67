//! What admission has checked of a new pod stays true, whichever subresource writes the pod later.

use serde_json::{Value, json};

use super::lay_down;
use crate::harness::{Client, Cluster};
use crate::{ACCOUNTS, BUDGETS, PODS, STRATEGIC, bare, named};

const APP_ARMOR: &str = "container.apparmor.security.beta.kubernetes.io/main";
const MIRROR: &str = "kubernetes.io/config.mirror";

async fn start() -> (Cluster, Client) {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    admin.create(ACCOUNTS, bare("default")).await;
    (cluster, admin)
}

fn pod(name: &str, mut spec: Value) -> Value {
    if spec["containers"].is_null() {
        spec["containers"] = json!([{ "name": "main", "image": "x" }]);
    }
    named(name, spec)
}

#[tokio::test(flavor = "multi_thread")]
async fn app_armor_and_mirror_annotations_are_fixed_at_creation() {
    let (_cluster, admin) = start().await;
    admin.create(PODS, pod("plain", json!({}))).await;
    let mut marked = pod("marked", json!({ "nodeName": "n1" }));
    marked["metadata"]["annotations"] = json!({ APP_ARMOR: "runtime/default", MIRROR: "hash" });
    admin.create(PODS, marked).await;
    for (key, what) in [(APP_ARMOR, "AppArmor annotations"), (MIRROR, "mirror pod annotation")] {
        let annotated = |value: Value| json!({ "metadata": { "annotations": { key: value } } });
        for subresource in ["", "/status"] {
            for (name, value, verb) in [
                ("plain", json!("unconfined"), "add"),
                ("marked", json!("unconfined"), "remove or update"),
                ("marked", Value::Null, "remove or update"),
            ] {
                let reply = admin.merge(&format!("{PODS}/{name}{subresource}"), &annotated(value)).await;
                reply.refused(422, &format!("may not {verb} {what}"));
            }
        }
        let mut binding = annotated(json!("unconfined"));
        binding["metadata"]["name"] = json!("plain");
        binding["target"] = json!({ "name": "n1" });
        admin.post(&format!("{PODS}/plain/binding"), &binding).await.refused(422, what);
    }
    let other = json!({ "metadata": { "annotations": { "a": "b" } } });
    admin.merge(&format!("{PODS}/marked"), &other).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_binding_is_admitted_under_both_its_names_and_passes_on_its_labels() {
    const BINDINGS: &str = "/api/v1/namespaces/default/bindings";
    let (_cluster, admin) = start().await;
    admin.create(PODS, pod("p", json!({}))).await;
    for (node, resource) in [("one", "bindings"), ("two", "pods/binding")] {
        let validation = json!({ "expression": format!("object.target.name != '{node}'") });
        lay_down(&admin, node, ["", "v1", resource, "CREATE"], validation, Value::Null).await;
    }
    let binding = |node: &str, label: &str| json!({ "metadata": { "name": "p", "labels": { "a": label } }, "target": { "name": node } });
    for node in ["one", "two"] {
        admin.post(BINDINGS, &binding(node, "b")).await.refused(422, &format!("Policy '{node}'"));
    }
    admin.post(BINDINGS, &binding("three", "no label")).await.refused(422, "metadata.labels");
    admin.post(BINDINGS, &binding("three", "b")).await.ok();
    assert_eq!(admin.get(&format!("{PODS}/p")).await.ok()["metadata"]["labels"], json!({ "a": "b" }));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gated_pod_can_only_narrow_its_nodes() {
    let (_cluster, admin) = start().await;
    let term = |keys: &[&str]| {
        let all: Vec<Value> = keys.iter().map(|key| json!({ "key": key, "operator": "Exists" })).collect();
        json!({ "matchExpressions": all })
    };
    let required = |terms: Value| {
        json!({ "affinity": { "nodeAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": { "nodeSelectorTerms": terms },
    } } })
    };
    let mut spec = required(json!([term(&["a"])]));
    spec["schedulingGates"] = json!([{ "name": "wait" }]);
    spec["nodeSelector"] = json!({ "pool": "tenants" });
    admin.create(PODS, pod("p", spec)).await;
    let change = async |spec: Value| admin.merge(&format!("{PODS}/p"), &json!({ "spec": spec })).await;
    let far = json!([{ "topologyKey": "zone", "namespaces": ["other"] }]);
    for (spec, why) in [
        (json!({ "nodeSelector": null }), "only additions to spec.nodeSelector"),
        (required(json!([term(&["a"]), term(&["b"])])), "no additions/deletions"),
        (required(json!([term(&["b"])])), "only additions are allowed"),
        (
            json!({ "affinity": { "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": far } } }),
            "pod updates may not change fields",
        ),
    ] {
        change(spec).await.refused(422, why);
    }
    change(json!({ "nodeSelector": { "zone": "z" } })).await.ok();
    change(required(json!([term(&["a", "b"])]))).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn pods_use_only_the_secrets_that_their_account_lists() {
    let (_cluster, admin) = start().await;
    let metadata =
        json!({ "name": "strict", "annotations": { "kubernetes.io/enforce-mountable-secrets": "True" } });
    let listed = json!([{ "name": "listed" }]);
    admin
        .create(ACCOUNTS, json!({ "metadata": metadata, "secrets": listed, "imagePullSecrets": listed }))
        .await;
    let containers = |secret: &str| {
        let variable =
            json!({ "name": "V", "valueFrom": { "secretKeyRef": { "name": secret, "key": "k" } } });
        [
            json!([{ "name": "c", "image": "x", "env": [variable] }]),
            json!([{ "name": "c", "image": "x", "envFrom": [{ "secretRef": { "name": secret } }] }]),
        ]
    };
    let specs = |secret: &str| {
        let mut specs = vec![
            json!({ "volumes": [{ "name": "v", "secret": { "secretName": secret } }] }),
            json!({ "imagePullSecrets": [{ "name": secret }] }),
        ];
        for list in containers(secret) {
            specs.extend([json!({ "containers": list }), json!({ "initContainers": list })]);
        }
        specs
    };
    let dry = format!("{PODS}?dryRun=All");
    for (listed, other) in specs("listed").into_iter().zip(specs("other")) {
        let strict = |mut spec: Value| {
            spec["serviceAccountName"] = json!("strict");
            pod("p", spec)
        };
        admin.post(&dry, &strict(listed)).await.ok();
        admin.post(&dry, &pod("p", other.clone())).await.ok();
        let why = "\"other\" is not allowed because service account strict does not reference that";
        admin.post(&dry, &strict(other.clone())).await.refused(403, why);

        let mut mirror = pod("p", other);
        mirror["spec"]["nodeName"] = json!("n1");
        mirror["metadata"]["annotations"] = json!({ MIRROR: "hash" });
        admin.post(&dry, &mirror).await.refused(403, "a mirror pod may not reference secrets");
    }
    admin.create(PODS, pod("p", json!({ "serviceAccountName": "strict" }))).await;
    for list in containers("other") {
        let debugger = json!({ "spec": { "ephemeralContainers": list } });
        let reply = admin.merge(&format!("{PODS}/p/ephemeralcontainers"), &debugger).await;
        reply.refused(403, "ephemeral container c with env");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_eviction_is_no_delete_to_admission() {
    let (_cluster, admin) = start().await;
    admin.create(PODS, pod("p", json!({ "nodeName": "n1" }))).await;
    let running =
        json!({ "status": { "phase": "Running", "conditions": [{ "type": "Ready", "status": "True" }] } });
    admin.merge(&format!("{PODS}/p/status"), &running).await.ok();
    admin.create(BUDGETS, named("b", json!({ "minAvailable": 0, "selector": {} }))).await;
    let counted = json!({ "status": { "observedGeneration": 1, "disruptionsAllowed": 1 } });
    admin.merge(&format!("{BUDGETS}/b/status"), &counted).await.ok();
    lay_down(&admin, "kept", ["", "v1", "pods", "DELETE"], json!({ "expression": "false" }), Value::Null)
        .await;
    admin.delete(&format!("{PODS}/p"), &json!({})).await.refused(422, "'kept'");

    let evict = async |options: Value| {
        let eviction = json!({ "metadata": { "name": "p" }, "deleteOptions": options });
        admin.post(&format!("{PODS}/p/eviction"), &eviction).await
    };
    // A refusal leaves the only disruption to the next eviction.
    evict(json!({ "propagationPolicy": "Sideways" })).await.refused(422, "propagationPolicy");
    evict(json!({})).await.ok();
    assert!(admin.get(&format!("{PODS}/p")).await.ok()["metadata"]["deletionTimestamp"].is_string());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resize_beyond_the_node_is_refused() {
    let (_cluster, admin) = start().await;
    let status = json!({ "allocatable": { "cpu": "2", "memory": "1Gi" } });
    admin.create("/api/v1/nodes", json!({ "metadata": { "name": "n1" }, "status": status })).await;
    let containers =
        |cpu: &str| json!([{ "name": "main", "image": "x", "resources": { "requests": { "cpu": cpu } } }]);
    admin.create(PODS, pod("p", json!({ "nodeName": "n1", "containers": containers("1") }))).await;
    let resize = async |cpu: &str| {
        let patch = json!({ "spec": { "containers": containers(cpu) } });
        admin.patch(&format!("{PODS}/p/resize"), STRATEGIC, &patch).await
    };
    let refused = resize("3").await;
    refused.refused(403, "enough allocatable resources: cpu, requested: 3000, allocatable: 2000");
    assert_eq!(refused.json()["details"]["causes"][0]["reason"], "NodeCapacity");
    resize("2").await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_level_resize_needs_a_node_that_declares_it() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    admin.create(crate::ACCOUNTS, crate::bare("default")).await;
    let resources = |cpu: &str| json!({ "requests": { "cpu": cpu } });
    for (name, features, code) in
        [("old", json!([]), 403), ("new", json!(["InPlacePodLevelResourcesVerticalScaling"]), 200)]
    {
        let status = json!({ "declaredFeatures": features, "allocatable": { "cpu": "4" } });
        admin.create("/api/v1/nodes", json!({ "metadata": { "name": name }, "status": status })).await;
        let spec = json!({ "nodeName": name, "resources": resources("1"), "containers": [{ "name": "c", "image": "i" }] });
        admin.create(PODS, named(name, spec)).await;
        let reply = admin
            .merge(&format!("{PODS}/{name}/resize"), &json!({ "spec": { "resources": resources("2") } }))
            .await;
        assert_eq!(
            (reply.code, reply.text().contains("requires features")),
            (code, code == 403),
            "{}",
            reply.text()
        );
    }
}

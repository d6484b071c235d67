//! Admission as clients meet it: quotas under requests in parallel, Pod Security, and policies.

mod claims;
mod manifests;
mod mutations;
mod parameters;
mod pods;
mod signing_requests;
mod versions;
mod webhooks;

use futures::future::join_all;
use serde_json::{Value, json};

use crate::harness::{Client, Cluster, Reply, until};
use crate::{MAPS, bare, named};

#[tokio::test(flavor = "multi_thread")]
async fn a_quota_holds_against_many_at_once() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let quota = named("q", json!({ "hard": { "configmaps": "7" } }));
    admin.post("/api/v1/namespaces/default/resourcequotas", &quota).await.ok();
    // Also what another server has not heard of yet counts; here the cache follows before the next answer.
    admin.get("/api/v1/namespaces/default/resourcequotas").await.ok();
    let create = async |number| admin.post(MAPS, &bare(&format!("m{number}"))).await;
    let answers = join_all((0..24).map(create)).await;
    let made = answers.iter().filter(|answer| answer.code == 201).count();
    assert_eq!(made, 7);
    let refused = answers.into_iter().find(|answer| answer.code != 201).expect("some are refused");
    refused.refused_ending(
        "exceeded quota: q, requested: configmaps=1, used: configmaps=7, limited: configmaps=7",
    );
    let told = admin.get("/api/v1/namespaces/default/resourcequotas/q").await.ok();
    assert_eq!(told["status"]["used"], json!({ "configmaps": "7" }));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_namespace_says_what_its_pods_may() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let labels = json!({ "pod-security.kubernetes.io/enforce": "baseline" });
    let namespace = json!({ "metadata": { "name": "strict", "labels": labels } });
    admin.post("/api/v1/namespaces", &namespace).await.ok();
    admin.post("/api/v1/namespaces/strict/serviceaccounts", &bare("default")).await.ok();
    let spec = json!({ "hostPID": true, "containers": [{ "name": "main", "image": "x" }] });
    let pod = named("p", spec.clone());
    assert_eq!(
        admin.post("/api/v1/namespaces/strict/pods", &pod).await.failure(),
        "403 Forbidden: pods \"p\" is forbidden: violates PodSecurity \"baseline:latest\": host namespaces (hostPID=true)"
    );
    let workload = json!({
        "metadata": { "name": "d" },
        "spec": {
            "selector": { "matchLabels": { "app": "d" } },
            "template": { "metadata": { "labels": { "app": "d" } }, "spec": spec },
        },
    });
    let made = admin.post("/apis/apps/v1/namespaces/strict/deployments", &workload).await;
    assert_eq!(
        made.header("warning"),
        "299 - \"would violate PodSecurity \\\"baseline:latest\\\": host namespaces (hostPID=true)\""
    );
}

/// Posts an autoscaler in `autoscaling/v1`.
async fn post_scaler(admin: &Client) -> Reply {
    let target = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": "d" });
    let scaler = named("s", json!({ "maxReplicas": 2, "scaleTargetRef": target }));
    admin.post("/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers", &scaler).await
}

/// The rules of a policy or webhook for one resource. Spaces separate the operations.
fn rules([group, version, resource, operations]: [&str; 4]) -> Value {
    let operations: Vec<&str> = operations.split(' ').collect();
    json!([{ "apiGroups": [group], "apiVersions": [version], "resources": [resource], "operations": operations }])
}

/// A policy with one rule and one validation, and its binding.
async fn lay_down(admin: &Client, name: &str, rule: [&str; 4], validation: Value, parameters: Value) {
    let mut spec =
        json!({ "matchConstraints": { "resourceRules": rules(rule) }, "validations": [validation] });
    let mut binding = json!({ "validationActions": ["Deny"] });
    if parameters.is_object() {
        spec["paramKind"] = json!({ "apiVersion": "v1", "kind": "ConfigMap" });
        binding["paramRef"] = parameters;
    }
    admin.bind_policy("validating", name, spec, binding).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn policies_judge_every_write() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let map = |name: &str, data: Value| json!({ "metadata": { "name": name }, "data": data });
    admin.post(MAPS, &map("limit", json!({ "most": "1" }))).await.ok();
    let few = json!({
        "expression": "size(object.data) <= int(params.data.most)",
        "messageExpression": "'at most ' + params.data.most",
    });
    let limit = json!({ "name": "limit", "namespace": "default", "parameterNotFoundAction": "Deny" });
    lay_down(&admin, "few", ["", "v1", "configmaps", "CREATE UPDATE"], few, limit).await;
    let two = json!({ "a": "1", "b": "2" });
    let refusal = "422 Invalid: configmaps \"m\" is forbidden: ValidatingAdmissionPolicy 'few' with binding 'few' denied \
                   request: at most 1";
    assert_eq!(admin.post(MAPS, &map("m", two.clone())).await.failure(), refusal);
    admin.post(MAPS, &map("m", json!({ "a": "1" }))).await.ok();
    let more = admin.merge(&format!("{MAPS}/m"), &json!({ "data": two })).await;
    assert_eq!(more.failure(), refusal);

    let kept = json!({ "expression": "oldObject.metadata.name != 'limit'", "reason": "Forbidden" });
    lay_down(&admin, "kept", ["", "*", "configmaps", "DELETE"], kept, Value::Null).await;
    let deleted = admin.delete(&format!("{MAPS}/limit"), &json!({})).await.failure();
    assert!(deleted.starts_with("403 Forbidden: configmaps \"limit\" is forbidden: "), "{deleted}");

    // A policy for one version meets requests in the others, too, with objects of its own.
    let seen = json!({ "expression": "request.requestKind.version == object.apiVersion", "message": "seen" });
    let scalers = ["autoscaling", "v2", "horizontalpodautoscalers", "CREATE"];
    lay_down(&admin, "seen", scalers, seen, Value::Null).await;
    post_scaler(&admin).await.refused_ending("denied request: seen");
}

#[tokio::test]
async fn admin_access_to_devices_needs_a_label_on_the_namespace() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let claims = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims";
    let request = json!({ "name": "a", "exactly": { "deviceClassName": "c", "adminAccess": true } });
    let claim = named("c", json!({ "devices": { "requests": [request] } }));
    let refusal = admin.post(claims, &claim).await.json();
    assert_eq!(refusal["details"]["causes"][0]["field"], "spec.devices.requests[0].adminAccess");
    let label = json!({ "metadata": { "labels": { "resource.kubernetes.io/admin-access": "true" } } });
    admin.merge("/api/v1/namespaces/default", &label).await.ok();
    until("the label counts", async || (admin.post(claims, &claim).await.code == 201).then_some(())).await;
}

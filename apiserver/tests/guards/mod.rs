//! Admission as clients meet it: quotas under requests in parallel, Pod Security, and policies.

mod claims;
mod mutations;
mod parameters;
mod pods;
mod signing_requests;
mod versions;
mod webhooks;

use futures::future::join_all;
use serde_json::{Value, json};

use crate::harness::{Client, Cluster, Reply, until};

#[tokio::test(flavor = "multi_thread")]
async fn a_quota_holds_against_many_at_once() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let quota = json!({ "metadata": { "name": "q" }, "spec": { "hard": { "configmaps": "7" } } });
    admin.post("/api/v1/namespaces/default/resourcequotas", &quota).await.ok();
    // Also what another server has not heard of yet counts; here the cache follows before the next answer.
    admin.get("/api/v1/namespaces/default/resourcequotas").await.ok();
    let requests = (0..24).map(|number| {
        let client = cluster.admin();
        async move {
            let map = json!({ "metadata": { "name": format!("m{number}") } });
            client.post("/api/v1/namespaces/default/configmaps", &map).await
        }
    });
    let answers = join_all(requests).await;
    let made = answers.iter().filter(|answer| answer.code == 201).count();
    assert_eq!(made, 7);
    let refused = answers.into_iter().find(|answer| answer.code != 201).expect("some are refused");
    let refusal = refused.failure();
    assert!(
        refusal.ends_with(
            "exceeded quota: q, requested: configmaps=1, used: configmaps=7, limited: configmaps=7"
        ),
        "{refusal}"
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
    let account = json!({ "metadata": { "name": "default" } });
    admin.post("/api/v1/namespaces/strict/serviceaccounts", &account).await.ok();
    let spec = json!({ "hostPID": true, "containers": [{ "name": "main", "image": "x" }] });
    let pod = json!({ "metadata": { "name": "p" }, "spec": spec });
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
    let warning = made.headers.get("warning").and_then(|value| value.to_str().ok()).unwrap_or_default();
    assert_eq!(
        warning,
        "299 - \"would violate PodSecurity \\\"baseline:latest\\\": host namespaces (hostPID=true)\""
    );
}

/// Creates an object, and returns once admission sees it: a list waits until the cache has all that is stored.
async fn create(admin: &Client, collection: &str, object: Value) -> Value {
    let made = admin.post(collection, &object).await.ok();
    admin.get(collection).await.ok();
    made
}

/// Gives a user these rules in the whole cluster, through a role and a binding called `name`.
async fn grant(admin: &Client, name: &str, user: &str, rules: Value) {
    const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";
    let metadata = json!({ "name": name });
    create(admin, &format!("{RBAC}/clusterroles"), json!({ "metadata": metadata, "rules": rules })).await;
    let binding = json!({
        "metadata": metadata, "subjects": [{ "kind": "User", "name": user }],
        "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": name },
    });
    create(admin, &format!("{RBAC}/clusterrolebindings"), binding).await;
}

#[track_caller]
fn assert_refused(reply: &Reply, code: u16, text: &str) {
    let body = String::from_utf8_lossy(&reply.body);
    assert!(reply.code == code && reply.failure().contains(text), "wanted {code} {text}, got {body}");
}

/// A policy with one rule and one validation, and its binding.
async fn lay_down(admin: &Client, name: &str, rule: [&str; 4], validation: Value, parameters: Value) {
    const ADMISSION: &str = "/apis/admissionregistration.k8s.io/v1";
    let [group, version, resource, operations] = rule;
    let operations: Vec<&str> = operations.split(' ').collect();
    let rule = json!({
        "apiGroups": [group], "apiVersions": [version], "resources": [resource], "operations": operations,
    });
    let mut spec = json!({ "matchConstraints": { "resourceRules": [rule] }, "validations": [validation] });
    let mut binding = json!({ "policyName": name, "validationActions": ["Deny"] });
    if parameters.is_object() {
        spec["paramKind"] = json!({ "apiVersion": "v1", "kind": "ConfigMap" });
        binding["paramRef"] = parameters;
    }
    for (plural, spec) in
        [("validatingadmissionpolicies", spec), ("validatingadmissionpolicybindings", binding)]
    {
        let made = json!({ "metadata": { "name": name }, "spec": spec });
        admin.post(&format!("{ADMISSION}/{plural}"), &made).await.ok();
        // Policies are read from the cache, and a list waits until it knows all that is stored.
        admin.get(&format!("{ADMISSION}/{plural}")).await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn policies_judge_every_write() {
    const MAPS: &str = "/api/v1/namespaces/default/configmaps";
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
    let more =
        admin.patch(&format!("{MAPS}/m"), "application/merge-patch+json", &json!({ "data": two })).await;
    assert_eq!(more.failure(), refusal);

    let kept = json!({ "expression": "oldObject.metadata.name != 'limit'", "reason": "Forbidden" });
    lay_down(&admin, "kept", ["", "*", "configmaps", "DELETE"], kept, Value::Null).await;
    let deleted = admin.delete(&format!("{MAPS}/limit"), &json!({})).await.failure();
    assert!(deleted.starts_with("403 Forbidden: configmaps \"limit\" is forbidden: "), "{deleted}");

    // A policy for one version meets requests in the others, too, with objects of its own.
    let seen = json!({ "expression": "request.requestKind.version == object.apiVersion", "message": "seen" });
    let scalers = ["autoscaling", "v2", "horizontalpodautoscalers", "CREATE"];
    lay_down(&admin, "seen", scalers, seen, Value::Null).await;
    let target = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": "d" });
    let scaler =
        json!({ "metadata": { "name": "s" }, "spec": { "maxReplicas": 2, "scaleTargetRef": target } });
    let path = "/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers";
    assert!(admin.post(path, &scaler).await.failure().ends_with("denied request: seen"));
}

#[tokio::test]
async fn admin_access_to_devices_needs_a_label_on_the_namespace() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let claims = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims";
    let request = json!({ "name": "a", "exactly": { "deviceClassName": "c", "adminAccess": true } });
    let claim = json!({ "metadata": { "name": "c" }, "spec": { "devices": { "requests": [request] } } });
    let refusal = admin.post(claims, &claim).await.json();
    assert_eq!(refusal["details"]["causes"][0]["field"], "spec.devices.requests[0].adminAccess");
    let label = json!({ "metadata": { "labels": { "resource.kubernetes.io/admin-access": "true" } } });
    admin.patch("/api/v1/namespaces/default", "application/merge-patch+json", &label).await.ok();
    until("the label counts", async || (admin.post(claims, &claim).await.code == 201).then_some(())).await;
}

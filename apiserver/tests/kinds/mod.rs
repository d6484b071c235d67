//! Kinds and subresources beyond the common ones: what they answer, and what they say about what is not done yet.

use balsa_client::{ObjectRef, Patch};
use http::Method;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::ConfigMap;
use serde_json::{Value, json};

use crate::custom::condition;
use crate::harness::Cluster;
use crate::{ACCOUNTS, APPLY, DEFINITIONS, JSON_PATCH, PODS, RBAC, STRATEGIC, TABLE, bare, named, names};

#[tokio::test(flavor = "multi_thread")]
async fn component_statuses_are_looked_at_when_asked_for() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let list = admin.get("/api/v1/componentstatuses").await;
    assert_eq!(list.header("warning"), "299 - \"v1 ComponentStatus is deprecated in v1.19+\"");
    let list = list.ok();
    assert_eq!(list["metadata"], json!({}));
    assert_eq!(names(&list), ["controller-manager", "etcd-0", "scheduler"]);
    let etcd = admin.get("/api/v1/componentstatuses/etcd-0").await.ok();
    assert_eq!(etcd["conditions"], json!([{ "type": "Healthy", "status": "True", "message": "ok" }]));
    let rows =
        admin.send(Method::GET, "/api/v1/componentstatuses/etcd-0", &[("accept", TABLE)], "").await.ok();
    assert_eq!(rows["rows"][0]["cells"], json!(["etcd-0", "Healthy", "ok", ""]));
    assert_eq!(
        admin.get("/api/v1/componentstatuses/other").await.failure(),
        "404 NotFound: componentstatuses \"other\" not found"
    );
    assert_eq!(admin.get("/api/v1/componentstatuses?watch=1").await.code, 405);
}

fn definition(name: &str) -> Value {
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": { "name": name },
        "spec": {
            "group": "example.com", "scope": "Namespaced",
            "names": { "plural": "widgets", "kind": "Widget" },
            "versions": [{
                "name": "v1", "served": true, "storage": true,
                "schema": { "openAPIV3Schema": { "type": "object" } },
            }],
        },
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn definitions_are_completed_and_checked() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let made = admin.post(DEFINITIONS, &definition("widgets.example.com")).await.ok();
    assert_eq!(made["spec"]["names"]["listKind"], "WidgetList");
    assert_eq!(made["spec"]["conversion"]["strategy"], "None");
    assert_eq!(made["status"]["storedVersions"], json!(["v1"]));
    assert_eq!(
        admin.post(DEFINITIONS, &definition("gadgets.example.com")).await.failure(),
        "422 Invalid: CustomResourceDefinition.apiextensions.k8s.io \"gadgets.example.com\" is invalid: metadata.name: \
         Invalid value: \"gadgets.example.com\": must be spec.names.plural+\".\"+spec.group"
    );
    let more = json!({ "spec": { "versions": [
        { "name": "v1", "served": true, "storage": false, "schema": { "openAPIV3Schema": { "type": "object" } } },
        { "name": "v2", "served": true, "storage": true, "schema": { "openAPIV3Schema": { "type": "object" } } },
    ] } });
    let moved = admin.merge(&format!("{DEFINITIONS}/widgets.example.com"), &more).await.ok();
    assert_eq!(moved["status"]["storedVersions"], json!(["v1", "v2"]));
    assert_eq!(moved["metadata"]["generation"], 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn api_services_tell_what_is_answered_here() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    const PATH: &str = "/apis/apiregistration.k8s.io/v1/apiservices";
    let apps = admin.get(&format!("{PATH}/v1.apps")).await.ok();
    assert_eq!(apps["spec"]["groupPriorityMinimum"], 17_800);
    assert_eq!(condition(&apps, "Available")["reason"], "Local");
    let foreign = json!({
        "metadata": { "name": "v1beta1.metrics.k8s.io" },
        "spec": {
            "group": "metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": 100, "versionPriority": 100,
            "service": { "namespace": "kube-system", "name": "metrics-server" },
        },
    });
    let made = admin.post(PATH, &foreign).await.ok();
    assert_eq!(made["spec"]["service"]["port"], 443);
    let path = format!("{PATH}/v1beta1.metrics.k8s.io");
    let rows = admin.send(Method::GET, &path, &[("accept", TABLE)], "").await.ok();
    assert_eq!(rows["rows"][0]["cells"][1], "kube-system/metrics-server");
    let reply = admin.put(&path, &foreign).await;
    reply.refused_ending("metadata.resourceVersion: Invalid value: 0: must be specified for an update");
    let mut misnamed = foreign.clone();
    misnamed["metadata"]["name"] = json!("other");
    admin.post(PATH, &misnamed).await.refused_with("must be `spec.version+\".\"+spec.group`");
}

#[tokio::test(flavor = "multi_thread")]
async fn signing_requests_are_approved_by_those_who_may() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    const PATH: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
    let pem = balsa_apiserver::pki::signing_request(&cluster.path("r.key")).expect("a request");
    let request = json!({
        "metadata": { "name": "r" },
        "spec": { "request": k8s_openapi::ByteString(pem.into()), "signerName": "example.com/one", "usages": ["client auth"] },
    });
    admin.post(PATH, &request).await.ok();
    let rule = json!({
        "apiGroups": ["certificates.k8s.io"], "resources": ["certificatesigningrequests/approval"],
        "verbs": ["update", "patch"],
    });
    admin.grant("approver", "ann", None, json!([rule])).await;
    let verdict = json!({
        "spec": { "signerName": "example.com/other" },
        "status": { "certificate": "eA==", "conditions": [{ "type": "Approved", "status": "True", "reason": "Fine" }] },
    });
    let approval = format!("{PATH}/r/approval");
    let ann = cluster.user("ann", &[]);
    assert_eq!(
        ann.merge(&approval, &verdict).await.failure(),
        "403 Forbidden: certificatesigningrequests.certificates.k8s.io \"r\" is forbidden: user not permitted to approve \
         requests with signerName \"example.com/one\""
    );
    let signers = json!([{
        "op": "add", "path": "/rules/-",
        "value": {
            "apiGroups": ["certificates.k8s.io"], "resources": ["signers"], "resourceNames": ["example.com/*"],
            "verbs": ["approve"],
        },
    }]);
    admin.patch(&format!("{RBAC}/clusterroles/approver"), JSON_PATCH, &signers).await.ok();
    // Rights are read from the cache, and a list waits until the cache knows all that is stored.
    admin.get(&format!("{RBAC}/clusterroles")).await.ok();
    let approved = ann.merge(&approval, &verdict).await.ok();
    assert_eq!(approved["spec"]["signerName"], "example.com/one");
    assert!(approved["status"]["certificate"].is_null());
    assert!(condition(&approved, "Approved")["lastTransitionTime"].is_string());
    let through_status = json!({ "status": { "conditions": null } });
    let reply = admin.merge(&format!("{PATH}/r/status"), &through_status).await;
    reply.refused_with("updates may not remove a condition of type \"Approved\"");
}

#[tokio::test(flavor = "multi_thread")]
async fn pods_take_debuggers_and_resources_through_their_own_doors() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    admin.post(ACCOUNTS, &bare("default")).await.ok();
    let resources = json!({ "requests": { "cpu": "100m" } });
    let pod = json!({
        "metadata": { "name": "p" },
        "spec": { "containers": [{ "name": "main", "image": "x", "resources": resources }] },
    });
    let made = admin.post(PODS, &pod).await.ok();
    assert_eq!(made["metadata"]["generation"], 1);
    let debugger = json!({ "spec": { "ephemeralContainers": [{ "name": "debugger", "image": "y" }] } });
    assert_eq!(admin.patch(&format!("{PODS}/p"), STRATEGIC, &debugger).await.code, 422);
    let debugged = admin.patch(&format!("{PODS}/p/ephemeralcontainers"), STRATEGIC, &debugger).await.ok();
    assert_eq!(debugged["spec"]["ephemeralContainers"][0]["image"], "y");
    assert_eq!(debugged["metadata"]["generation"], 2);

    let more =
        |amounts: Value| json!({ "spec": { "containers": [{ "name": "main", "resources": amounts }] } });
    let bigger = more(json!({ "requests": { "cpu": "200m" } }));
    assert_eq!(admin.patch(&format!("{PODS}/p"), STRATEGIC, &bigger).await.code, 422);
    let resized = admin.patch(&format!("{PODS}/p/resize"), STRATEGIC, &bigger).await.ok();
    assert_eq!(resized["spec"]["containers"][0]["resources"]["requests"]["cpu"], "200m");
    let storage = more(json!({ "requests": { "ephemeral-storage": "1Gi" } }));
    assert_eq!(
        admin.patch(&format!("{PODS}/p/resize"), STRATEGIC, &storage).await.failure(),
        "422 Invalid: Pod \"p\" is invalid: spec: Forbidden: only cpu and memory resources are mutable"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn both_doors_refuse_unknown_fields_in_what_is_applied() {
    let cluster = Cluster::start().await;
    const PATH: &str = "/api/v1/namespaces/default/configmaps/m?fieldManager=component";
    let wrong = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "m" }, "dataa": { "a": "1" } });
    let refusal =
        "failed to create typed patch object (/m; v1, Kind=ConfigMap): .dataa: field not declared in schema";
    let rest = cluster.admin().patch(PATH, APPLY, &wrong).await;
    assert_eq!(rest.json()["message"], refusal);

    let component = cluster.component("component", &["system:masters"]);
    let place = ObjectRef::new("default", "m");
    let intent = |object: &Value| Patch::Apply { intent: object.clone(), force: false };
    let refused = component.patch::<ConfigMap>(&place, &intent(&wrong)).await.expect_err("an unknown field");
    assert_eq!((refused.code(), refused.to_string().as_str()), (Some(500), refusal));

    let right =
        json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "m" }, "data": { "a": "1" } });
    let made = component.patch::<ConfigMap>(&place, &intent(&right)).await.expect("a config map");
    let entry = &made.metadata.managed_fields.expect("managed fields")[0];
    assert_eq!((entry.manager.as_deref(), entry.operation.as_deref()), (Some("component"), Some("Apply")));
    let scale = ObjectRef::new("default", "none").subresource("scale");
    let scaled = component.patch::<Deployment>(&scale, &intent(&right)).await.expect_err("it is absent");
    assert_eq!(scaled.code(), Some(404));
}

#[tokio::test(flavor = "multi_thread")]
async fn ambiguous_ranges_pass_only_without_the_gate_and_stay_writable_with_it() {
    const POLICIES: &str = "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies";
    let gate = "--feature-gates=StrictIPCIDRValidation=false";
    let mut cluster = Cluster::start_with(async |_, _| vec![gate.to_owned()]).await;
    let admin = cluster.admin();
    let policy = |name: &str| {
        named(name, json!({ "ingress": [{ "from": [{ "ipBlock": { "cidr": "10.0.0.1/8" } }] }] }))
    };
    admin.post(POLICIES, &policy("old")).await.ok();
    let loopback =
        json!({ "metadata": { "name": "e" }, "subsets": [{ "addresses": [{ "ip": "::ffff:127.0.0.1" }] }] });
    let reply = admin.post("/api/v1/namespaces/default/endpoints", &loopback).await;
    reply.refused_with("may not be in the loopback range");

    cluster.flags = Vec::new();
    cluster.restart_server().await;
    let reply = admin.post(POLICIES, &policy("new")).await;
    reply.refused_ending("must not have bits set beyond the prefix length");
    admin.merge(&format!("{POLICIES}/old"), &json!({ "metadata": { "labels": { "a": "b" } } })).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_write_path_runs_the_rules_that_depend_on_the_request() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let event = json!({ "metadata": { "name": "e" }, "type": "Normal" });
    let reply = admin.post("/apis/events.k8s.io/v1/namespaces/default/events", &event).await;
    reply.refused_ending("eventTime: Required value");
    admin.post("/api/v1/namespaces/default/events", &event).await.ok();

    let spec = json!({ "accessModes": ["ReadWriteOnce"], "capacity": { "storage": "1Gi" }, "nfs": { "server": "s", "path": "/" }, "persistentVolumeReclaimPolicy": "Recycle" });
    let made = admin.post("/api/v1/persistentvolumes", &named("v", spec)).await;
    assert!(made.header("warning").contains("Recycle reclaim policy is deprecated"));
    let phase = json!({ "status": { "phase": "Available", "lastPhaseTransitionTime": null } });
    let changed = admin.merge("/api/v1/persistentvolumes/v/status", &phase).await.ok();
    assert!(changed["status"]["lastPhaseTransitionTime"].is_string());

    let namespace = named("default", json!({ "finalizers": ["mine"] }));
    assert_eq!(admin.put("/api/v1/namespaces/default/finalize", &namespace).await.code, 422);
}

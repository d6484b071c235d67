//! What becomes of objects on their way in: zeros, defaults, budgets, warnings; and clients that never finish.

mod deletes;
mod writes;

use balsa_wire::resources as pb;
use http::Method;
use serde_json::{Value, json};

use crate::grpc::code_of;
use crate::harness::{Client, Cluster, Reply};
use crate::{ACCOUNTS, BUDGETS, DEPLOYMENTS, JSON_PATCH, MAPS, PODS, bare, each, named};

fn deployment(name: &str, pod: Value) -> Value {
    let labels = json!({ "app": name });
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": name },
        "spec": {
            "selector": { "matchLabels": labels },
            "template": { "metadata": { "labels": labels }, "spec": pod },
        },
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_zero_that_is_left_out_again_changes_nothing() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let pod = |mount: Value, more: Value| {
        let mut pod = json!({
            "volumes": [{ "name": "d", "emptyDir": {} }],
            "containers": [{ "name": "main", "image": "x", "volumeMounts": [mount] }],
        });
        pod.as_object_mut().expect("an object").extend(more.as_object().cloned().expect("an object"));
        pod
    };
    let with_zeros = pod(
        json!({ "name": "d", "mountPath": "/d", "readOnly": false, "subPath": "" }),
        json!({ "hostNetwork": false, "nodeName": "", "tolerations": [] }),
    );
    let without = pod(json!({ "name": "d", "mountPath": "/d" }), json!({}));
    let made = admin.post(DEPLOYMENTS, &deployment("zero", with_zeros)).await.ok();
    let same = admin.put(&format!("{DEPLOYMENTS}/zero"), &deployment("zero", without)).await.ok();
    assert_eq!(same["spec"], made["spec"]);
    assert_eq!((&same["metadata"]["generation"], &made["metadata"]["generation"]), (&json!(1), &json!(1)));
}

#[tokio::test(flavor = "multi_thread")]
async fn templates_keep_their_ports_and_claims() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let pod = json!({
        "hostNetwork": true,
        "containers": [{ "name": "main", "image": "x", "ports": [{ "containerPort": 28081 }] }],
    });
    admin.post(DEPLOYMENTS, &deployment("hostnet", pod)).await.ok();
    let place = "/spec/template/spec/containers/0/ports/0/containerPort";
    let other = json!([{ "op": "replace", "path": place, "value": 28082 }]);
    let moved = admin.patch(&format!("{DEPLOYMENTS}/hostnet"), JSON_PATCH, &other).await.ok();
    assert_eq!(moved.pointer(place), Some(&json!(28082)));

    let mut set = deployment(
        "db",
        json!({
            "containers": [{ "name": "main", "image": "x", "volumeMounts": [{ "name": "data", "mountPath": "/data" }] }],
        }),
    );
    set["kind"] = json!("StatefulSet");
    set["spec"]["serviceName"] = json!("db");
    let claim =
        json!({ "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } });
    set["spec"]["volumeClaimTemplates"] = json!([{ "metadata": { "name": "data" }, "spec": claim }]);
    let made = admin.post("/apis/apps/v1/namespaces/default/statefulsets", &set).await;
    assert!(made.ok()["spec"]["template"]["spec"]["volumes"].is_null());
    let policy = named("none", json!({ "podSelector": {} }));
    let made = admin.post("/apis/networking.k8s.io/v1/namespaces/default/networkpolicies", &policy).await;
    assert_eq!(made.header("warning"), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn events_are_selected_by_the_fields_of_their_version() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    for name in ["a", "b"] {
        let about = json!({ "kind": "Pod", "name": name, "namespace": "default" });
        let event = json!({ "metadata": { "name": name }, "involvedObject": about, "reason": "Tested" });
        admin.post("/api/v1/namespaces/default/events", &event).await.ok();
    }
    const EVENTS: &str = "/apis/events.k8s.io/v1/namespaces/default/events?fieldSelector=";
    let found = admin.get(&format!("{EVENTS}regarding.name%3Da,reason%3DTested")).await.ok();
    assert_eq!(each(&found["items"], "/regarding/name"), ["a"]);
    assert_eq!(
        admin.get(&format!("{EVENTS}involvedObject.name%3Da")).await.failure(),
        "400 BadRequest: field label not supported: involvedObject.name"
    );
}

/// A pod that runs on a node, and is ready or not.
async fn running(admin: &Client, name: &str, ready: &str) {
    let pod = json!({
        "metadata": { "name": name, "labels": { "app": "web" } },
        "spec": { "nodeName": "n1", "containers": [{ "name": "main", "image": "x" }] },
    });
    admin.post(PODS, &pod).await.ok();
    let status =
        json!({ "status": { "phase": "Running", "conditions": [{ "type": "Ready", "status": ready }] } });
    admin.merge(&format!("{PODS}/{name}/status"), &status).await.ok();
}

fn pod(name: &str) -> pb::Target {
    let (version, resource, namespace) = ("v1".into(), "pods".into(), "default".into());
    pb::Target { version, resource, namespace, name: name.into(), ..Default::default() }
}

async fn evict(admin: &Client, name: &str, query: &str) -> Reply {
    let eviction = json!({ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": { "name": name, "namespace": "default" } });
    admin.post(&format!("{PODS}/{name}/eviction{query}"), &eviction).await
}

#[tokio::test(flavor = "multi_thread")]
async fn evictions_keep_to_the_disruption_budget() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    admin.post(ACCOUNTS, &bare("default")).await.ok();
    for (name, ready) in [("a", "True"), ("b", "True"), ("sick", "False")] {
        running(&admin, name, ready).await;
    }
    let selector = json!({ "matchLabels": { "app": "web" } });
    let budget = |name: &str| named(name, json!({ "minAvailable": 1, "selector": selector }));
    admin.post(BUDGETS, &budget("web")).await.ok();

    // Nobody has counted yet.
    const REFUSED: &str =
        "429 TooManyRequests: Cannot evict pod as it would violate the pod's disruption budget.";
    let refused = evict(&admin, "a", "").await;
    assert_eq!(refused.failure(), REFUSED);
    assert_eq!(refused.headers["retry-after"], "10");
    assert_eq!(
        refused.json()["details"]["causes"],
        json!([{ "reason": "DisruptionBudget", "message": "The disruption budget web is still being processed by the server." }])
    );

    let counted = json!({ "status": {
        "observedGeneration": 1, "disruptionsAllowed": 1, "currentHealthy": 2, "desiredHealthy": 1, "expectedPods": 3,
    } });
    admin.merge(&format!("{BUDGETS}/web/status"), &counted).await.ok();
    assert_eq!(evict(&admin, "a", "?dryRun=All").await.code, 201);
    assert_eq!(admin.get(&format!("{BUDGETS}/web")).await.ok()["status"]["disruptionsAllowed"], 1);
    // The same wish in the options of the body, through the other door.
    let options =
        json!({ "metadata": { "name": "a" }, "deleteOptions": { "dryRun": ["All"] } }).to_string().into();
    let target = Some(pb::Target { subresource: "eviction".into(), ..pod("a") });
    cluster
        .resources()
        .create(pb::CreateRequest { target, json: options, ..Default::default() })
        .await
        .expect("leave");
    assert!(admin.get(&format!("{PODS}/a")).await.ok()["metadata"]["deletionTimestamp"].is_null());
    assert_eq!(evict(&admin, "a", "").await.code, 201);
    let gone = admin.get(&format!("{PODS}/a")).await.ok();
    assert!(gone["metadata"]["deletionTimestamp"].is_string());
    let conditions = gone["status"]["conditions"].as_array().expect("conditions");
    assert!(conditions.iter().any(|condition| condition["reason"] == "EvictionByEvictionAPI"), "{gone}");
    let spent = admin.get(&format!("{BUDGETS}/web")).await.ok();
    assert_eq!(spent["status"]["disruptionsAllowed"], 0);
    assert!(spent["status"]["disruptedPods"]["a"].is_string());

    assert_eq!(evict(&admin, "b", "").await.failure(), REFUSED);
    assert!(admin.get(&format!("{PODS}/b")).await.ok()["metadata"]["deletionTimestamp"].is_null());
    // Not healthy, while enough others are: nothing is lost with it.
    assert_eq!(evict(&admin, "sick", "").await.code, 201);

    admin.post(BUDGETS, &budget("more")).await.ok();
    let two = evict(&admin, "b", "").await;
    let message =
        "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.";
    assert_eq!(two.failure(), format!("500 : {message}"));
    admin.merge(&format!("{PODS}/b/status"), &json!({ "status": { "phase": "Succeeded" } })).await.ok();
    assert_eq!(evict(&admin, "b", "").await.code, 201);
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_whose_bodies_never_arrive_take_no_place() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    // More than may be answered at one time.
    let _stalled = admin.stall(MAPS, 700).await;
    assert_eq!(admin.post(MAPS, &bare("m")).await.code, 201);
    assert_eq!(admin.send(Method::GET, "/api/v1/namespaces/default/configmaps/m", &[], "").await.code, 200);
}

/// Both doors share the memory for bodies, and so the limits.
#[tokio::test(flavor = "multi_thread")]
async fn calls_are_held_to_the_limits_of_rest() {
    let cluster = Cluster::start().await;
    let call = |size_bytes: usize| {
        let json = vec![b' '; size_bytes].into();
        let request = pb::CreateRequest { target: Some(pod("")), json, ..Default::default() };
        let mut door = cluster.resources();
        async move { door.create(request).await.expect_err("no pod") }
    };
    for (size_bytes, code) in [(3 << 20, 400), ((3 << 20) + (64 << 10), 413)] {
        let refused = call(size_bytes).await;
        assert_eq!(code_of(refused.details()), code, "{refused}");
    }
}

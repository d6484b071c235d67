//! ResourceClaims: quotas of their devices, and the rights that each part of their status takes.

use serde_json::{Value, json};

use crate::harness::{Client, Cluster};
use crate::named;

const CLAIMS: &str = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims";

fn claim(name: &str, count: i64) -> Value {
    let request = json!({ "name": "r", "exactly": { "deviceClassName": "gpu", "count": count } });
    named(name, json!({ "devices": { "requests": [request] } }))
}

fn allocation() -> Value {
    let result = json!({ "request": "r", "driver": "a.example.com", "pool": "p", "device": "d" });
    json!({ "status": { "allocation": { "devices": { "results": [result] } } } })
}

async fn allow(admin: &Client, subresource: &str, verb: &str, names: &[&str]) {
    let rule = json!({
        "apiGroups": ["resource.k8s.io"], "resources": [format!("resourceclaims/{subresource}")], "verbs": [verb],
        "resourceNames": names,
    });
    admin.grant(&format!("{subresource}-{verb}-{}x", names.concat()), "ann", None, json!([rule])).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quota_of_a_device_class_holds() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let hard = json!({ "gpu.deviceclass.resource.k8s.io/devices": "3" });
    let quota = named("q", json!({ "hard": hard }));
    admin.create("/api/v1/namespaces/default/resourcequotas", quota).await;
    admin.post(CLAIMS, &claim("a", 2)).await.ok();
    admin.post(CLAIMS, &claim("b", 2)).await.refused(403, "exceeded quota: q");
    admin.post(CLAIMS, &claim("b", 1)).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn each_part_of_the_status_takes_its_own_right() {
    let cluster = Cluster::start().await;
    let (admin, ann) = (cluster.admin(), cluster.user("ann", &[]));
    admin.create(CLAIMS, claim("c", 1)).await;
    let status = format!("{CLAIMS}/c/status");
    allow(&admin, "status", "patch", &[]).await;
    allow(&admin, "binding", "update", &[]).await;
    let why = "requires resource=\"resourceclaims/binding\", verb=\"patch\" permission";
    ann.merge(&status, &allocation()).await.refused(422, why);
    allow(&admin, "binding", "patch", &[]).await;
    ann.merge(&status, &allocation()).await.ok();

    let report =
        json!({ "status": { "devices": [{ "driver": "a.example.com", "pool": "p", "device": "d" }] } });
    allow(&admin, "driver", "arbitrary-node:patch", &["b.example.com"]).await;
    allow(&admin, "driver", "associated-node:patch", &["a.example.com"]).await;
    let why = "requires resource=\"resourceclaims/driver\", verb=\"[arbitrary-node:patch]\" permission";
    ann.merge(&status, &report).await.refused(422, why);
    allow(&admin, "driver", "arbitrary-node:patch", &["a.example.com"]).await;
    ann.merge(&status, &report).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_feature_gate_the_right_on_the_status_is_enough() {
    let gate = "--feature-gates=DRAResourceClaimGranularStatusAuthorization=false";
    let cluster = Cluster::start_with(async |_, _| vec![gate.to_owned()]).await;
    let admin = cluster.admin();
    admin.create(CLAIMS, claim("c", 1)).await;
    allow(&admin, "status", "patch", &[]).await;
    cluster.user("ann", &[]).merge(&format!("{CLAIMS}/c/status"), &allocation()).await.ok();
}

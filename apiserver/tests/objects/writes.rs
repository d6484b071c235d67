//! Writes that kube-apiserver accepts and clients rely on: lenient JSON patches, dry runs, and apply on a scale.

use serde_json::{Value, json};

use crate::harness::Cluster;
use crate::{APPLY, DEPLOYMENTS, JSON_PATCH, MAPS, STRATEGIC, config_map, deployment};

#[tokio::test(flavor = "multi_thread")]
async fn replace_adds_an_absent_member() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    admin.post(DEPLOYMENTS, &deployment("d", 0)).await.ok();
    let replace = async |subresource: &str, path: &str, value: Value| {
        let patch = json!([{ "op": "replace", "path": path, "value": value }]);
        admin.patch(&format!("{DEPLOYMENTS}/d{subresource}"), JSON_PATCH, &patch).await
    };
    let args = "/spec/template/spec/containers/0/args";
    assert_eq!(replace("", args, json!(["-v"])).await.ok().pointer(args), Some(&json!(["-v"])));
    assert_eq!(replace("", "/spec/absent/member", json!(1)).await.code, 422);
    assert_eq!(replace("/scale", "/spec/replicas", json!(2)).await.ok()["spec"]["replicas"], 2);
    // A patched scale is decoded like any body: its replicas have 32 bits.
    assert_eq!(replace("/scale", "/spec/replicas", json!(1_i64 << 40)).await.code, 422);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_may_create_with_a_resource_version() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let with = |version: &str| {
        let mut map = config_map("m", json!({}));
        map["metadata"]["resourceVersion"] = json!(version);
        map
    };
    let dry = format!("{MAPS}?dryRun=All");
    assert_eq!(admin.post(&dry, &with("7")).await.ok()["metadata"]["resourceVersion"], "7");
    admin.post(MAPS, &with("7")).await.refused_ending("should not be set on objects to be created");
    admin.post(MAPS, &with("0")).await.ok();
    assert_eq!(admin.post(&dry, &with("7")).await.code, 409);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_applied_scale_shares_the_owners_of_the_replicas() {
    let cluster = Cluster::start().await;
    let (admin, path) = (cluster.admin(), format!("{DEPLOYMENTS}/d"));
    let whole = async |query: &str| {
        admin.patch(&format!("{path}?fieldManager=deployer{query}"), APPLY, &deployment("d", 1)).await
    };
    let scale = async |query: &str, spec: Value| {
        let scale = json!({ "apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": { "name": "d" }, "spec": spec });
        admin.patch(&format!("{path}/scale?fieldManager=scaler{query}"), APPLY, &scale).await
    };
    assert_eq!(scale("", json!({ "replicas": 3 })).await.code, 404);
    whole("").await.ok();
    scale("", json!({ "replicas": 3 })).await.refused_ending("conflict with \"deployer\": .spec.replicas");
    let scaled = scale("&force=true", json!({ "replicas": 3 })).await.ok();
    assert_eq!((&scaled["kind"], &scaled["spec"]["replicas"]), (&json!("Scale"), &json!(3)));
    whole("").await.refused_ending("conflict with \"scaler\" with subresource \"scale\": .spec.replicas");

    scale("", json!({ "replicas": 0 })).await.ok();
    assert_eq!(admin.get(&path).await.ok()["spec"]["replicas"], 0);
    scale("", json!({ "other": 1 })).await.refused_ending("field not declared in schema");
    // A Scale without replicas leaves those of another owner alone.
    admin.merge(&path, &json!({ "spec": { "replicas": 5 } })).await.ok();
    assert_eq!(scale("", json!({})).await.ok()["spec"]["replicas"], 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_strategic_patch_of_the_wrong_type_has_upstreams_error() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    admin.post(MAPS, &config_map("m", json!({ "a": "b" }))).await.ok();
    let patch = json!({ "metadata": { "labels": "invalid" } });
    admin
        .patch(&format!("{MAPS}/m"), STRATEGIC, &patch)
        .await
        .refused_ending("cannot restore map from string");
}

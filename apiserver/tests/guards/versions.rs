//! Policies for one version of a custom resource see writes in the others, through its conversion webhook.

use serde_json::{Value, json};

use crate::DEFINITIONS;
use crate::harness::webhook::Webhook;
use crate::harness::{Client, Cluster};

const V1: &str = "/apis/example.com/v1/namespaces/default/boxes";
const V2: &str = "/apis/example.com/v2/namespaces/default/boxes";

/// `size` of v1 is `volume` in v2. A volume of 13 cannot be converted.
fn convert(_: &str, request: &Value) -> Value {
    let mut object = request["objects"][0].clone();
    let status = if object["spec"]["volume"] == 13 { "Failure" } else { "Success" };
    object["apiVersion"] = request["desiredAPIVersion"].clone();
    let amount = object["spec"].get("size").unwrap_or(&object["spec"]["volume"]).clone();
    object["spec"] = match object["apiVersion"].as_str() {
        Some("example.com/v1") => json!({ "size": amount }),
        _ => json!({ "volume": amount }),
    };
    json!({ "result": { "status": status }, "convertedObjects": [object] })
}

/// Boxes are stored in v2. v3 has the same fields, and is not served.
async fn start() -> (Cluster, Client) {
    let cluster = Cluster::start().await;
    let (admin, webhook) = (cluster.admin(), Webhook::serve(&cluster, convert).await);
    let schema =
        json!({ "openAPIV3Schema": { "type": "object", "x-kubernetes-preserve-unknown-fields": true } });
    let version = |name: &str| json!({ "name": name, "served": name != "v3", "storage": name == "v2", "schema": schema });
    let definition = json!({
        "metadata": { "name": "boxes.example.com" },
        "spec": {
            "group": "example.com", "scope": "Namespaced", "names": { "plural": "boxes", "kind": "Box" },
            "versions": [version("v1"), version("v2"), version("v3")],
            "conversion": {
                "strategy": "Webhook",
                "webhook": { "conversionReviewVersions": ["v1"], "clientConfig": webhook.at("convert") },
            },
        },
    });
    admin.create(DEFINITIONS, definition).await;
    admin.until_code(V2, 200).await;
    (cluster, admin)
}

fn rules(version: &str) -> Value {
    super::rules(["example.com", version, "boxes", "CREATE"])
}

fn in_v2(name: &str, volume: i64) -> Value {
    json!({ "apiVersion": "example.com/v2", "kind": "Box", "metadata": { "name": name }, "spec": { "volume": volume } })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_validating_policy_gets_objects_and_parameters_in_its_version() {
    let (_cluster, admin) = start().await;
    admin.create(V2, in_v2("limit", 5)).await;
    let policy = json!({
        "matchConstraints": { "resourceRules": rules("v1") },
        "paramKind": { "apiVersion": "example.com/v1", "kind": "Box" },
        "validations": [{ "expression": "object.spec.size <= params.spec.size", "message": "too large" }],
    });
    let limit = json!({ "name": "limit", "parameterNotFoundAction": "Deny" });
    admin
        .bind_policy("validating", "p", policy, json!({ "validationActions": ["Deny"], "paramRef": limit }))
        .await;
    admin.post(V2, &in_v2("a", 5)).await.ok();
    admin.post(V2, &in_v2("b", 6)).await.refused(422, "too large");
    admin.post(V2, &in_v2("b", 13)).await.refused(422, "failed to convert object version");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mutating_policy_changes_the_object_in_its_version() {
    let (_cluster, admin) = start().await;
    let doubled = "[JSONPatch{op: 'replace', path: '/spec/size', value: object.spec.size * 2}]";
    let policy = json!({
        "matchConstraints": { "resourceRules": rules("v1") }, "reinvocationPolicy": "Never",
        "mutations": [{ "patchType": "JSONPatch", "jsonPatch": { "expression": doubled } }],
    });
    admin.bind_policy("mutating", "p", policy, json!({})).await;
    assert_eq!(admin.post(V2, &in_v2("a", 2)).await.ok()["spec"], json!({ "volume": 4 }));
    admin.post(V2, &in_v2("b", 13)).await.refused(403, "failed to convert object version");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exclusion_holds_for_equivalent_versions() {
    let (_cluster, admin) = start().await;
    let mut excluded = rules("v1");
    excluded[0]["resourceNames"] = json!(["free"]);
    let policy = json!({
        "matchConstraints": { "resourceRules": rules("*"), "excludeResourceRules": excluded },
        "validations": [{ "expression": "false" }],
    });
    admin.bind_policy("validating", "p", policy, json!({ "validationActions": ["Deny"] })).await;
    admin.post(V2, &in_v2("free", 1)).await.ok();
    let other = json!({ "apiVersion": "example.com/v1", "kind": "Box", "metadata": { "name": "other" }, "spec": { "size": 1 } });
    admin.post(V1, &other).await.refused(422, "failed expression: false");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_outlives_the_serving_of_its_version() {
    let (_cluster, admin) = start().await;
    let validation =
        json!({ "expression": "object.apiVersion != 'example.com/v3'", "message": "seen in v3" });
    let policy = json!({ "matchConstraints": { "resourceRules": rules("v3") }, "validations": [validation] });
    admin.bind_policy("validating", "p", policy, json!({ "validationActions": ["Deny"] })).await;
    admin.post(V2, &in_v2("a", 1)).await.refused(422, "seen in v3");
}

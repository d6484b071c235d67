//! Objects in another version than the stored one: each version has its own schema, and a webhook may convert between them.

use balsa_wire::resources as pb;
use serde_json::{Value, json};

use super::{WIDGETS, definition, establish, widget};
use crate::grpc::{kept_open, next};
use crate::harness::webhook::Webhook;
use crate::harness::{Cluster, until};
use crate::{DEFINITIONS, JSON_PATCH, each, names};

const BETA: &str = "/apis/example.com/v1beta1/namespaces/default/widgets";

fn beta(name: &str, spec: Value) -> Value {
    let mut widget = widget(name, spec);
    widget["apiVersion"] = json!("example.com/v1beta1");
    widget
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_returns_the_defaults_of_the_stored_version_as_a_read_does() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let mut definition = definition();
    definition["spec"]["versions"][1]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]["color"] =
        json!({ "type": "string" });
    establish(&admin, &definition).await;
    let made = admin.post(BETA, &beta("one", json!({ "size": 1 }))).await.ok();
    assert_eq!(made["spec"]["color"], "red");
    assert_eq!(made, admin.get(&format!("{BETA}/one")).await.ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn openapi_has_every_version_and_the_index_follows_a_changed_schema() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    establish(&admin, &definition()).await;
    let v2 = admin.get("/openapi/v2").await.ok();
    for version in ["v1", "v1beta1"] {
        assert!(v2["definitions"][format!("com.example.{version}.Widget")].is_object());
        assert!(v2["paths"][format!("/apis/example.com/{version}/widgets")].is_object());
    }
    assert!(v2["definitions"]["io.k8s.api.core.v1.Pod"].is_object());
    let url = async || {
        let index = admin.get("/openapi/v3").await.ok();
        index["paths"]["apis/example.com/v1"]["serverRelativeURL"].as_str().expect("in the index").to_owned()
    };
    let before = url().await;
    assert!(admin.get(&before).await.header("cache-control").contains("immutable"));
    let change = json!([{ "op": "add", "path": "/spec/versions/0/schema/openAPIV3Schema/description", "value": "Changed." }]);
    admin.patch(&format!("{DEFINITIONS}/widgets.example.com"), JSON_PATCH, &change).await.ok();
    let after = until("the index changes", async || Some(url().await).filter(|now| *now != before)).await;
    assert_eq!(admin.get(&before).await.header("location"), after);
    assert!(admin.get(&after).await.text().contains("Changed."));
}

#[tokio::test(flavor = "multi_thread")]
async fn each_version_is_checked_by_its_own_schema() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let mut definition = definition();
    let properties = &mut definition["spec"]["versions"][1]["schema"]["openAPIV3Schema"]["properties"]["spec"]
        ["properties"];
    properties["size"]["maximum"] = json!(10);
    properties["note"] = json!({ "type": "string" });
    establish(&admin, &definition).await;
    assert_eq!(
        admin.post(BETA, &beta("one", json!({ "size": 11 }))).await.failure(),
        "422 Invalid: Widget.example.com \"one\" is invalid: spec.size: Invalid value: 11: spec.size in body should be \
         less than or equal to 10"
    );
    // What the stored version does not know is lost.
    let made = admin.post(BETA, &beta("one", json!({ "size": 9, "note": "x" }))).await.ok();
    assert_eq!((&made["apiVersion"], &made["spec"]["note"]), (&json!("example.com/v1beta1"), &Value::Null));
    admin.post(WIDGETS, &widget("two", json!({ "size": 11 }))).await.ok();
    let list = admin.get(BETA).await.ok();
    assert_eq!((names(&list), &list["items"][1]["spec"]["size"]), (vec!["one", "two"], &json!(11)));
    assert_eq!(list["items"][1]["apiVersion"], "example.com/v1beta1");
    let changed = admin.merge(&format!("{BETA}/one"), &json!({ "spec": { "size": 8 } })).await.ok();
    assert_eq!(
        (&changed["apiVersion"], &changed["metadata"]["generation"]),
        (&made["apiVersion"], &json!(2))
    );

    // The components' door gives the same.
    let target = pb::Target {
        group: "example.com".into(),
        version: "v1beta1".into(),
        resource: "widgets".into(),
        ..Default::default()
    };
    let create = pb::WatchCreate { watch_id: 1, target: Some(target), ..Default::default() };
    let request = pb::WatchRequest { request: Some(pb::watch_request::Request::Create(create)) };
    let mut answers =
        cluster.resources().watch(kept_open(vec![request])).await.expect("a stream").into_inner();
    let first = next(&mut answers).await;
    let Some(pb::watch_response::Response::Events(events)) = first else { panic!("no events: {first:?}") };
    let first: Value = serde_json::from_slice(&events.events[0].json).expect("JSON");
    assert_eq!((&first["apiVersion"], &first["spec"]["size"]), (&json!("example.com/v1beta1"), &json!(8)));
}

/// A conversion webhook: `size` of `v1` is `large` or `small` in `v1beta1`.
fn answer(path: &str, request: &Value) -> Value {
    let status = if path == "refuse" { "Failure" } else { "Success" };
    let wanted = &request["desiredAPIVersion"];
    let convert = |object: &Value| {
        let mut object = object.clone();
        object["apiVersion"] = wanted.clone();
        object["spec"]["size"] = match object["spec"]["size"].as_i64() {
            Some(size) => json!(if size > 9 { "large" } else { "small" }),
            None => json!(if object["spec"]["size"] == "large" { 10 } else { 1 }),
        };
        object
    };
    let objects: Vec<Value> = request["objects"].as_array().expect("objects").iter().map(convert).collect();
    json!({ "result": { "status": status }, "convertedObjects": objects })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_converts_between_versions() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let webhook = Webhook::serve(&cluster, answer).await;
    let mut definition = definition();
    let properties = &mut definition["spec"]["versions"][1]["schema"]["openAPIV3Schema"]["properties"]["spec"]
        ["properties"];
    properties["size"] = json!({ "type": "string", "enum": ["small", "large"] });
    definition["spec"]["versions"][1]["selectableFields"] = json!([{ "jsonPath": ".spec.size" }]);
    definition["spec"]["conversion"] = json!({
        "strategy": "Webhook",
        "webhook": {
            "conversionReviewVersions": ["v1"],
            "clientConfig": webhook.at("convert"),
        },
    });
    establish(&admin, &definition).await;
    let made = admin.post(BETA, &beta("one", json!({ "size": "large" }))).await.ok();
    assert_eq!(made["spec"]["size"], "large");
    assert_eq!(admin.get(&format!("{WIDGETS}/one")).await.ok()["spec"]["size"], 10);
    admin.post(WIDGETS, &widget("two", json!({ "size": 3 }))).await.ok();
    let list = admin.get(BETA).await.ok();
    assert_eq!(each(&list["items"], "/spec/size"), ["large", "small"]);
    let mut events = admin.watch(&format!("{BETA}?watch=1&fieldSelector=metadata.name%3Dtwo")).await;
    assert_eq!(events.next().await.expect("its state")["object"]["spec"]["size"], "small");
    let (small, large) = (
        format!("{BETA}?fieldSelector=spec.size%3Dsmall"),
        format!("{BETA}?fieldSelector=spec.size!%3Dsmall"),
    );
    assert_eq!(names(&admin.get(&small).await.ok()), ["two"]);
    assert_eq!(names(&admin.get(&large).await.ok()), ["one"]);
    let mut small = admin.watch(&format!("{small}&watch=1")).await;
    let mut large = admin.watch(&format!("{large}&watch=1")).await;
    let grown = admin.merge(&format!("{BETA}/two"), &json!({ "spec": { "size": "large" } })).await.ok();
    assert_eq!(grown["spec"]["size"], "large");
    assert_eq!(events.next().await.expect("a change")["object"]["spec"]["size"], "large");
    assert_eq!([small.line().await, small.line().await], ["ADDED two", "DELETED two"]);
    assert_eq!([large.line().await, large.line().await], ["ADDED one", "ADDED two"]);

    // Objects of the stored version do not need it.
    let refusing =
        json!({ "spec": { "conversion": { "webhook": { "clientConfig": webhook.at("refuse") } } } });
    let path = format!("{DEFINITIONS}/widgets.example.com");
    admin.merge(&path, &refusing).await.ok();
    let refused = loop {
        let answer = admin.get(&format!("{BETA}/one")).await;
        if answer.code != 200 {
            break answer.failure();
        }
    };
    let why = "conversion webhook for example.com/v1, Kind=Widget failed: response.result.status was 'Failure', not";
    assert!(refused.contains(why), "{refused}");
    assert_eq!(admin.get(&format!("{WIDGETS}/one")).await.ok()["spec"]["size"], 10);
}

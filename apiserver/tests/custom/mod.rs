//! Kinds that definitions bring: they are served like built-in ones, through both doors, until their definition goes.

mod kubectl;
mod updates;
mod versions;

use std::time::Instant;

use http::Method;
use serde_json::{Value, json};

use crate::harness::{Client, Cluster, until};
use crate::{APPLY, DEFINITIONS, JSON_PATCH, STRATEGIC, TABLE, each, names};

const WIDGETS: &str = "/apis/example.com/v1/namespaces/default/widgets";

/// Two versions, a status, a scale, columns, a keyed list and a default.
fn definition() -> Value {
    let schema = json!({
        "type": "object",
        "properties": {
            "spec": {
                "type": "object",
                "required": ["size"],
                "properties": {
                    "size": { "type": "integer", "minimum": 1, "description": "How large it is." },
                    "color": { "type": "string", "default": "red" },
                    "replicas": { "type": "integer" },
                    "parts": {
                        "type": "array",
                        "x-kubernetes-list-type": "map",
                        "x-kubernetes-list-map-keys": ["name"],
                        "items": {
                            "type": "object",
                            "required": ["name"],
                            "properties": { "name": { "type": "string" }, "count": { "type": "integer" } },
                        },
                    },
                },
            },
            "status": {
                "type": "object",
                "properties": { "replicas": { "type": "integer" }, "phase": { "type": "string" } },
            },
        },
    });
    let version = |name: &str, storage: bool| {
        json!({
            "name": name, "served": true, "storage": storage,
            "schema": { "openAPIV3Schema": schema },
            "subresources": {
                "status": {},
                "scale": { "specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas" },
            },
            "additionalPrinterColumns": [{ "name": "Size", "type": "integer", "jsonPath": ".spec.size" }],
            "selectableFields": [{ "jsonPath": ".spec.color" }],
        })
    };
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": { "name": "widgets.example.com" },
        "spec": {
            "group": "example.com", "scope": "Namespaced",
            "names": { "plural": "widgets", "kind": "Widget", "shortNames": ["wd"], "categories": ["all"] },
            "versions": [version("v1", true), version("v1beta1", false)],
        },
    })
}

fn widget(name: &str, spec: Value) -> Value {
    json!({ "apiVersion": "example.com/v1", "kind": "Widget", "metadata": { "name": name }, "spec": spec })
}

pub fn condition(object: &Value, kind: &str) -> Value {
    let conditions = object["status"]["conditions"].as_array().cloned().unwrap_or_default();
    conditions.into_iter().find(|condition| condition["type"] == kind).unwrap_or_default()
}

/// Creates the definition, and waits until its watch says that it is established.
async fn establish(admin: &Client, definition: &Value) -> Value {
    let made = admin.post(DEFINITIONS, definition).await.ok();
    let name = made["metadata"]["name"].as_str().expect("a name");
    let version = made["metadata"]["resourceVersion"].as_str().expect("a resourceVersion");
    let path =
        format!("{DEFINITIONS}?watch=1&fieldSelector=metadata.name%3D{name}&resourceVersion={version}");
    let mut events = admin.watch(&path).await;
    loop {
        let event = events.next().await.expect("the definition changes");
        if condition(&event["object"], "Established")["status"] == "True" {
            return event["object"].clone();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_definition_makes_a_kind_with_all_verbs_until_it_goes() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let established = establish(&admin, &definition()).await;
    assert_eq!(condition(&established, "NamesAccepted")["reason"], "NoConflicts");
    assert_eq!(condition(&established, "Established")["reason"], "InitialNamesAccepted");
    assert_eq!(established["status"]["acceptedNames"]["listKind"], "WidgetList");
    assert_eq!(established["status"]["storedVersions"], json!(["v1"]));

    writes_are_checked(&admin).await;
    reads_and_patches(&admin).await;
    subresources(&admin).await;
    documents_tell_of_it(&admin).await;

    // What has a finalizer holds its definition.
    let held = json!({ "metadata": { "finalizers": ["example.com/wait"] } });
    admin.merge(&format!("{WIDGETS}/one"), &held).await.ok();
    let mut events = admin.watch(&format!("{WIDGETS}?watch=1&fieldSelector=metadata.name%3Done")).await;
    assert_eq!(events.line().await, "ADDED one");
    let path = format!("{DEFINITIONS}/widgets.example.com");
    let going = admin.delete(&path, &json!({})).await.ok();
    assert_eq!(condition(&going, "Terminating")["status"], "True");
    let marked = events.next().await.expect("the object is deleted");
    assert!(marked["object"]["metadata"]["deletionTimestamp"].is_string(), "{marked}");
    assert_eq!(admin.post(WIDGETS, &widget("late", json!({ "size": 1 }))).await.code, 405);
    let mut definitions = admin
        .watch(&format!("{DEFINITIONS}?watch=1&fieldSelector=metadata.name%3Dwidgets.example.com"))
        .await;
    admin.merge(&format!("{WIDGETS}/one"), &json!({ "metadata": { "finalizers": null } })).await.ok();
    while definitions.next().await.expect("the definition goes")["type"] != "DELETED" {}
    while admin.get(WIDGETS).await.code != 404 {}
    assert_eq!(admin.get("/apis/example.com/v1").await.code, 404);

    // Nothing is left for the next one of that name.
    establish(&admin, &definition()).await;
    assert!(names(&admin.get(WIDGETS).await.ok()).is_empty());
}

async fn writes_are_checked(admin: &Client) {
    let made = admin.post(WIDGETS, &widget("one", json!({ "size": 3, "unknown": 1 }))).await;
    assert_eq!(made.header("warning"), "299 - \"unknown field \\\"spec.unknown\\\"\"");
    let made = made.ok();
    assert_eq!(made["spec"], json!({ "size": 3, "color": "red" }));
    assert_eq!(made["metadata"]["generation"], 1);
    let strict = format!("{WIDGETS}?fieldValidation=Strict");
    assert_eq!(
        admin.post(&strict, &widget("two", json!({ "size": 3, "unknown": 1 }))).await.failure(),
        "400 BadRequest: Widget in version \"v1\" cannot be handled as a Widget: strict decoding error: unknown field \
         \"spec.unknown\""
    );
    assert_eq!(
        admin.post(WIDGETS, &widget("two", json!({ "size": 0 }))).await.failure(),
        "422 Invalid: Widget.example.com \"two\" is invalid: spec.size: Invalid value: 0: spec.size in body should be \
         greater than or equal to 1"
    );
    let mut other = widget("two", json!({ "size": 1 }));
    other["kind"] = json!("Gadget");
    admin.post(WIDGETS, &other).await.refused_with("must be Widget");
}

async fn reads_and_patches(admin: &Client) {
    let path = format!("{WIDGETS}/one");
    let read = admin.get(&path).await.ok();
    let mut wanted = read.clone();
    wanted["spec"]["size"] = json!(4);
    wanted["status"] = json!({ "phase": "ignored" });
    let updated = admin.put(&path, &wanted).await.ok();
    assert_eq!((&updated["metadata"]["generation"], &updated["status"]), (&json!(2), &Value::Null));
    assert_eq!(admin.put(&path, &wanted).await.code, 409);

    let merged = admin.merge(&path, &json!({ "spec": { "color": "blue" } })).await.ok();
    assert_eq!(merged["spec"]["color"], "blue");
    let replace = json!([{ "op": "replace", "path": "/spec/size", "value": 5 }]);
    assert_eq!(admin.patch(&path, JSON_PATCH, &replace).await.ok()["spec"]["size"], 5);
    assert_eq!(admin.patch(&path, STRATEGIC, &json!({})).await.code, 415);

    // Two managers, each with an element of the keyed list.
    for (manager, part) in [("a", "left"), ("b", "right")] {
        let intent = widget("one", json!({ "size": 5, "parts": [{ "name": part, "count": 1 }] }));
        let path = format!("{path}?fieldManager={manager}&force=true");
        admin.patch(&path, APPLY, &intent).await.ok();
    }
    let applied = admin.get(&path).await.ok();
    assert_eq!(
        applied["spec"]["parts"],
        json!([{ "name": "left", "count": 1 }, { "name": "right", "count": 1 }])
    );
    let unknown = widget("one", json!({ "size": 5, "none": 1 }));
    let reply = admin.patch(&format!("{path}?fieldManager=a"), APPLY, &unknown).await;
    reply.refused_with(".spec.none: field not declared in schema");

    // The other version shows the same object.
    let beta = admin.get("/apis/example.com/v1beta1/namespaces/default/widgets/one").await.ok();
    assert_eq!((&beta["apiVersion"], &beta["spec"]), (&json!("example.com/v1beta1"), &applied["spec"]));

    admin.post(WIDGETS, &widget("two", json!({ "size": 1 }))).await.ok();
    let list = admin.get("/apis/example.com/v1/widgets").await.ok();
    assert_eq!((&list["kind"], names(&list)), (&json!("WidgetList"), vec!["one", "two"]));
    let red = admin.get(&format!("{WIDGETS}?fieldSelector=spec.color%3Dred")).await.ok();
    assert_eq!(names(&red), ["two"]);
    assert_eq!(admin.get(&format!("{WIDGETS}?fieldSelector=spec.size%3D1")).await.code, 400);
    let table = admin.send(Method::GET, WIDGETS, &[("accept", TABLE)], "").await.ok();
    assert_eq!(table["columnDefinitions"][1]["name"], "Size");
    assert_eq!(table["rows"][0]["cells"], json!(["one", 5]));

    let mut events = admin.watch(&format!("{WIDGETS}?watch=1")).await;
    assert_eq!((events.line().await, events.line().await), ("ADDED one".into(), "ADDED two".into()));
    admin.delete(&format!("{WIDGETS}/two"), &json!({})).await.ok();
    assert_eq!(events.line().await, "DELETED two");
    admin.post(WIDGETS, &widget("three", json!({ "size": 1 }))).await.ok();
    admin.delete(&format!("{WIDGETS}?fieldSelector=metadata.name%3Dthree"), &json!({})).await.ok();
    assert_eq!(names(&admin.get(WIDGETS).await.ok()), ["one"]);
}

async fn subresources(admin: &Client) {
    let path = format!("{WIDGETS}/one");
    let report = json!({ "spec": { "size": 9 }, "status": { "phase": "Ready", "replicas": 2 } });
    let reported = admin.merge(&format!("{path}/status"), &report).await.ok();
    assert_eq!((&reported["spec"]["size"], &reported["status"]["phase"]), (&json!(5), &json!("Ready")));
    assert_eq!(admin.get(&format!("{path}/scale")).await.code, 500);
    let scaled = admin.merge(&format!("{path}/scale"), &json!({ "spec": { "replicas": 3 } })).await.ok();
    assert_eq!((&scaled["kind"], &scaled["spec"]["replicas"]), (&json!("Scale"), &json!(3)));
    assert_eq!(admin.get(&path).await.ok()["spec"]["replicas"], 3);
    assert_eq!(admin.get(&format!("{path}/scale")).await.ok()["status"]["replicas"], 2);
}

async fn documents_tell_of_it(admin: &Client) {
    let resources = admin.get("/apis/example.com/v1").await.ok();
    assert_eq!(each(&resources["resources"], "/name"), ["widgets", "widgets/scale", "widgets/status"]);
    let group = admin.get("/apis/example.com").await.ok();
    assert_eq!(group["preferredVersion"]["version"], "v1");
    let v3 = admin.get("/openapi/v3/apis/example.com/v1").await.ok();
    let paths = v3["paths"].to_string();
    assert!(
        paths.contains("application/merge-patch") && !paths.contains("application/strategic"),
        "kubectl apply would fail"
    );
    let schema = &v3["components"]["schemas"]["com.example.v1.Widget"];
    assert_eq!(schema["properties"]["spec"]["properties"]["color"]["default"], "red");
    let v2 = admin.get("/openapi/v2").await.ok();
    assert!(v2["definitions"]["com.example.v1beta1.WidgetList"].is_object());
    assert!(v2["paths"]["/apis/example.com/v1/namespaces/{namespace}/widgets/{name}/scale"].is_object());
}

#[tokio::test(flavor = "multi_thread")]
async fn kinds_outlive_the_server_and_names_belong_to_the_first() {
    let mut cluster = Cluster::start().await;
    let admin = cluster.admin();
    establish(&admin, &definition()).await;
    admin.post(WIDGETS, &widget("one", json!({ "size": 3 }))).await.ok();

    let mut other = definition();
    other["metadata"]["name"] = json!("gadgets.example.com");
    other["spec"]["names"] = json!({ "plural": "gadgets", "kind": "Widget" });
    admin.post(DEFINITIONS, &other).await.ok();
    let refused = loop {
        let read = admin.get(&format!("{DEFINITIONS}/gadgets.example.com")).await.ok();
        if condition(&read, "NamesAccepted")["status"] == "False" {
            break read;
        }
    };
    assert_eq!(condition(&refused, "NamesAccepted")["reason"], "ListKindConflict");
    assert_eq!(condition(&refused, "Established")["reason"], "NotAccepted");
    assert_eq!(admin.get("/apis/example.com/v1/gadgets").await.code, 404);

    cluster.restart_server().await;
    assert_eq!(names(&admin.get(WIDGETS).await.ok()), ["one"]);

    // The name is free once its owner has gone.
    admin.delete(&format!("{DEFINITIONS}/widgets.example.com"), &json!({})).await.ok();
    while admin.get("/apis/example.com/v1/gadgets").await.code == 404 {}
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_schema_holds_for_what_is_stored() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    establish(&admin, &definition()).await;
    admin.post(WIDGETS, &widget("one", json!({ "size": 3 }))).await.ok();
    let path = format!("{DEFINITIONS}/widgets.example.com");
    let shape = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties";
    let change = json!([
        { "op": "remove", "path": format!("{shape}/color") },
        { "op": "remove", "path": "/spec/versions/0/selectableFields" },
        { "op": "add", "path": format!("{shape}/weight"), "value": { "type": "integer", "default": 7 } },
    ]);
    admin.patch(&path, JSON_PATCH, &change).await.ok();
    let wanted = json!({ "size": 3, "weight": 7 });
    // Lists follow first, then everything that reads the store.
    while admin.get(&format!("{WIDGETS}/one")).await.ok()["spec"] != wanted {}
    assert_eq!(admin.get(&format!("{WIDGETS}?resourceVersion=0")).await.ok()["items"][0]["spec"], wanted);
}

#[tokio::test(flavor = "multi_thread")]
async fn doubles_keep_every_digit_through_every_kind_of_write() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let mut definition = definition();
    for version in definition["spec"]["versions"].as_array_mut().expect("versions") {
        version["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]["doubles"] =
            json!({ "type": "array", "items": { "type": "number" } });
    }
    establish(&admin, &definition).await;
    let path = format!("{WIDGETS}/one");
    let doubles =
        |round: u32| json!((1..500).map(|at| f64::from(at * 4 + round).sqrt() + 0.1).collect::<Vec<_>>());
    // The text is compared, so that the test does not depend on its own parser.
    let assert_stored = async |round: u32| {
        let stored = admin.get(&path).await;
        assert!(stored.text().contains(&doubles(round).to_string()), "round {round}");
    };
    let with = |round| widget("one", json!({ "size": 1, "doubles": doubles(round) }));
    admin.post(WIDGETS, &with(0)).await.ok();
    assert_stored(0).await;
    admin.merge(&path, &with(1)).await.ok();
    assert_stored(1).await;
    admin
        .patch(&path, JSON_PATCH, &json!([{ "op": "add", "path": "/spec/doubles", "value": doubles(2) }]))
        .await
        .ok();
    assert_stored(2).await;
    let yaml = serde_saphyr::to_string(&with(3)).expect("YAML");
    let apply = format!("{path}?fieldManager=test&force=true");
    admin.send(Method::PATCH, &apply, &[("content-type", APPLY)], yaml).await.ok();
    assert_stored(3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_finalizer_without_a_domain_gets_a_warning_when_it_is_added() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    establish(&admin, &definition()).await;
    admin.post(WIDGETS, &widget("w", json!({ "size": 1 }))).await.ok();
    let (path, patch) = (format!("{WIDGETS}/w"), json!({ "metadata": { "finalizers": ["bare"] } }));
    let added = admin.merge(&path, &patch).await;
    assert!(added.header("warning").contains("prefer a domain-qualified finalizer"));
    assert!(!admin.merge(&path, &patch).await.headers.contains_key("warning"));
}

/// A patch matches each entry with its old one, which a create does not. A busy machine can delay either, so both may be
/// tried again. A quadratic search is too slow every time.
#[tokio::test(flavor = "multi_thread")]
async fn a_long_list_map_is_patched_about_as_fast_as_it_is_created() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    establish(&admin, &definition()).await;
    let long = |name: &str, count: u32| {
        let parts: Vec<_> = (0..15_000).map(|at| json!({ "name": at.to_string(), "count": count })).collect();
        widget(name, json!({ "size": 1, "parts": parts }))
    };
    admin.post(WIDGETS, &long("stored", 0)).await.ok();
    let (new, changed) = (long("new", 1), long("stored", 1));
    until("a patch takes less than five creates", async || {
        let began = Instant::now();
        admin.post(&format!("{WIDGETS}?dryRun=All"), &new).await.ok();
        let create = began.elapsed();
        admin.merge(&format!("{WIDGETS}/stored?dryRun=All"), &changed).await.ok();
        let patch = began.elapsed() - create;
        eprintln!("the create took {create:.0?}, the patch {patch:.0?}");
        (patch < 5 * create).then_some(())
    })
    .await;
}

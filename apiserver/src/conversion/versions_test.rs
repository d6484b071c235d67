//! What is asked of a conversion webhook, and which answers are refused.

use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use serde_json::{Value, json};

use super::review::Review;
use crate::definitions::definition::compile;

fn kind() -> Arc<Kind> {
    let version = |name: &str, storage: bool| json!({ "name": name, "served": true, "storage": storage, "schema": { "openAPIV3Schema": { "type": "object" } } });
    let names =
        json!({ "plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList" });
    let definition = json!({
        "metadata": { "name": "widgets.example.com" },
        "spec": {
            "group": "example.com", "scope": "Namespaced", "names": names, "versions": [version("v1", true)],
            "conversion": { "strategy": "None" },
        },
        "status": { "acceptedNames": names },
    });
    compile(&definition, false, &Default::default()).expect("a kind").storage
}

fn object(version: &str) -> Value {
    json!({
        "apiVersion": format!("example.com/{version}"), "kind": "Widget",
        "metadata": { "name": "one", "namespace": "default", "uid": "u", "labels": { "a": "b" } },
    })
}

#[test]
fn answers_are_checked_and_metadata_is_restored() {
    let (kind, originals) = (kind(), [object("v1beta1")]);
    let review = Review { version: "v1", uid: "r".into(), kind: &kind, objects: &originals };
    assert_eq!(review.request()["request"]["desiredAPIVersion"], "example.com/v1");
    let answer = |change: fn(&mut Value)| {
        let mut answer = json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "ConversionReview",
            "response": { "uid": "r", "result": { "status": "Success" }, "convertedObjects": [object("v1")] },
        });
        change(&mut answer);
        review.converted(answer).map(|mut objects| objects.remove(0)["metadata"].take())
    };
    let labelled = answer(|answer| {
        let metadata = &mut answer["response"]["convertedObjects"][0]["metadata"];
        metadata["labels"] = json!({ "c": "d" });
        metadata["finalizers"] = json!(["x/y"]);
    });
    let expected = json!({ "name": "one", "namespace": "default", "uid": "u", "labels": { "c": "d" } });
    assert_eq!(labelled, Ok(expected));
    type Spoiled = (fn(&mut Value), &'static str);
    let refused: [Spoiled; 7] = [
        (|answer| answer["response"]["uid"] = json!("x"), "failed: expected response.uid=\"r\", got \"x\""),
        (|answer| answer["response"] = Value::Null, "failed: no response provided"),
        (
            |answer| answer["response"]["result"] = json!({ "status": "Failed", "message": "no" }),
            "failed: no",
        ),
        (|answer| answer["response"]["convertedObjects"] = json!([]), "returned 0 objects, expected 1"),
        (
            |answer| answer["response"]["convertedObjects"][0]["apiVersion"] = json!("example.com/v2"),
            "returned invalid converted object at index 0: invalid groupVersion (expected example.com/v1, received \
             example.com/v2)",
        ),
        (
            |answer| answer["response"]["convertedObjects"][0]["metadata"]["name"] = json!("two"),
            "returned invalid converted object at index 0: must have the same name: one != two",
        ),
        (
            |answer| answer["response"]["convertedObjects"][0]["metadata"]["labels"] = json!({ "a": 1 }),
            "returned invalid converted object at index 0: metadata.labels must be a map of strings",
        ),
    ];
    for (change, why) in refused {
        assert_eq!(answer(change), Err(why.to_owned()));
    }
}

//! What older versions stored is read as what this one stores.

use balsa_kinds::kinds::{Kind, lookup, lookup_resource};
use balsa_schema::canonicalize;
use bytes::Bytes;
use serde_json::{Value, json};

use crate::cache::{ApiObject, encode};

fn kind(plural: &str) -> &'static Kind {
    lookup_resource("apps", plural).expect("a served kind")
}

/// A pod template as it was stored when zeros were kept, and as it is stored now.
fn templates() -> (Value, Value) {
    let template = |spec: Value, container: Value, mount: Value| {
        let mut template = json!({"metadata": {"labels": {"app": "zero"}}, "spec": spec});
        template["spec"]["containers"] = json!([container]);
        template["spec"]["containers"][0]["volumeMounts"] = json!([mount]);
        template
    };
    let before = template(
        json!({"hostNetwork": false, "terminationGracePeriodSeconds": 0}),
        json!({"name": "main", "env": [{"name": "A", "value": ""}], "tty": false}),
        json!({"name": "d", "mountPath": "/d", "readOnly": false, "subPath": ""}),
    );
    let now = template(
        json!({"terminationGracePeriodSeconds": 0}),
        json!({"name": "main", "env": [{"name": "A"}], "resources": {}}),
        json!({"name": "d", "mountPath": "/d"}),
    );
    (before, now)
}

/// Deployments find their ReplicaSet, and DaemonSets their revision, by comparing templates: one that was stored with zeros
/// must equal one that was written without them, or an upgrade restarts every pod.
#[test]
fn stored_zeros_make_no_new_template() {
    let (before, now) = templates();
    for (plural, place) in [
        ("deployments", "/spec/template"),
        ("replicasets", "/spec/template"),
        ("daemonsets", "/spec/template"),
        ("controllerrevisions", "/data/spec/template"),
    ] {
        let mut object = json!({
            "apiVersion": "apps/v1", "kind": kind(plural).kind, "metadata": {"name": "zero"},
            "spec": {"template": {}}, "data": {"spec": {"template": {}}},
        });
        object.as_object_mut().expect("an object").remove(if place.starts_with("/spec") {
            "data"
        } else {
            "spec"
        });
        *object.pointer_mut(place).expect("a template") = before.clone();
        let read = ApiObject::decode(kind(plural), encode::stored(&object), 7).expect("an object");
        assert_eq!(read.value().pointer(place), Some(&now), "{plural}");
        // From then on it stays as it is.
        let again = ApiObject::decode(kind(plural), read.stored().into_owned().into(), 8).expect("an object");
        assert_eq!(again.stored(), read.stored(), "{plural}");
    }
}

#[test]
fn canonical_bytes_are_kept_as_they_are() {
    let bytes = Bytes::from_static(
        br#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"x"},"data":{"a":""},"immutable":false}"#,
    );
    let maps = lookup_resource("", "configmaps").expect("a served kind");
    let read = ApiObject::decode(maps, bytes.clone(), 1).expect("an object");
    assert_eq!(read.stored().as_ptr(), bytes.as_ptr());
    assert!(!canonicalize(maps, &mut read.value()));
}

#[test]
fn a_stored_template_gets_newer_defaults_of_volumes_when_it_is_read() {
    let kind = lookup("apps", "v1", "deployments").expect("deployments");
    let stored =
        r#"{"metadata":{"name":"x"},"spec":{"template":{"spec":{"volumes":[{"image":{"reference":"r"}}]}}}}"#;
    let read = ApiObject::decode(kind, stored.into(), 1).unwrap().value();
    assert_eq!(read["spec"]["template"]["spec"]["volumes"][0]["image"]["pullPolicy"], "Always");
}

//! Mutating policies: what they make of a write.

use serde_json::{Value, json};

use crate::harness::{Client, Cluster};
use crate::{DEPLOYMENTS, MAPS};

/// A policy for new objects of a resource, bound to all of them.
async fn lay_down(admin: &Client, name: &str, [group, resource]: [&str; 2], mutations: Value) {
    let rules = super::rules([group, "v1", resource, "CREATE"]);
    let spec = json!({
        "matchConstraints": { "resourceRules": rules }, "mutations": mutations, "reinvocationPolicy": "IfNeeded",
        "matchConditions": [{ "name": "c", "expression": "object.metadata.name != 'free'" }],
        "variables": [{ "name": "who", "expression": "request.userInfo.username" }],
    });
    admin.bind_policy("mutating", name, spec, json!({})).await;
}

fn applied(expression: &str) -> Value {
    json!({ "patchType": "ApplyConfiguration", "applyConfiguration": { "expression": expression } })
}

fn patched(expression: &str) -> Value {
    json!({ "patchType": "JSONPatch", "jsonPatch": { "expression": expression } })
}

#[tokio::test(flavor = "multi_thread")]
async fn policies_change_what_is_written() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let mutations = json!([
        applied("Object{metadata: Object.metadata{labels: {'made-by': variables.who}}}"),
        patched(
            "[JSONPatch{op: 'test', path: '/data/a', value: '1'}, \
             JSONPatch{op: 'add', path: '/metadata/labels/' + jsonpatch.escapeKey('example.com/a'), value: 'one'}]"
        ),
        patched(
            "[JSONPatch{op: 'test', path: '/data/a', value: '2'}, JSONPatch{op: 'remove', path: '/data/a'}]"
        ),
    ]);
    lay_down(&admin, "labels", ["", "configmaps"], mutations).await;
    let map =
        |name: &str| json!({ "metadata": { "name": name, "labels": { "own": "x" } }, "data": { "a": "1" } });
    let made = admin.post(MAPS, &map("m")).await.ok();
    assert_eq!(made["metadata"]["labels"], json!({ "own": "x", "made-by": "admin", "example.com/a": "one" }));
    assert_eq!(made["data"], json!({ "a": "1" }));
    assert_eq!(admin.post(MAPS, &map("free")).await.ok()["metadata"]["labels"], json!({ "own": "x" }));

    let container = |fields: &str| {
        json!([applied(&format!(
            "Object{{spec: Object.spec{{template: Object.spec.template{{spec: Object.spec.template.spec{{\
             containers: [Object.spec.template.spec.containers{fields}]}}}}}}}}"
        ))])
    };
    lay_down(&admin, "sidecar", ["apps", "deployments"], container("{name: 'sidecar', image: 'y'}")).await;
    let made = admin.post(DEPLOYMENTS, &crate::deployment("d", 1)).await.ok();
    let containers = made["spec"]["template"]["spec"]["containers"].as_array().expect("containers");
    let names: Vec<&Value> = containers.iter().map(|container| &container["name"]).collect();
    assert_eq!(names, ["main", "sidecar"]);
    assert_eq!(containers[1]["terminationMessagePath"], "/dev/termination-log");

    // What would replace a whole list by accident is refused.
    lay_down(&admin, "args", ["apps", "replicasets"], container("{name: 'main', args: ['x']}")).await;
    let mut set = crate::deployment("r", 1);
    set["kind"] = json!("ReplicaSet");
    assert_eq!(
        admin.post("/apis/apps/v1/namespaces/default/replicasets", &set).await.failure(),
        "403 Invalid: policy 'args' with binding 'args' denied request: error applying patch: invalid \
         ApplyConfiguration: may not mutate atomic arrays, maps or structs: .spec.template.spec.containers[0].args"
    );
}

//! Gates that are on by default hide their fields when they are turned off.

use serde_json::{Value, json};

use crate::harness::Cluster;
use crate::{ACCOUNTS, PODS, bare, named};

/// Each gate, with a field of [`pod`] that it hides.
const HIDDEN: [(&str, &str); 3] = [
    ("PodLevelResources", "/spec/resources"),
    ("ContainerRestartRules", "/spec/containers/0/restartPolicy"),
    ("MatchLabelKeysInPodTopologySpread", "/spec/topologySpreadConstraints/0/matchLabelKeys"),
];

fn pod(name: &str) -> Value {
    let spread = json!({
        "maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule", "labelSelector": {}, "matchLabelKeys": ["app"],
    });
    let container = json!({ "name": "c", "image": "i", "restartPolicy": "Never" });
    named(
        name,
        json!({ "resources": { "limits": { "cpu": "1" } }, "containers": [container], "topologySpreadConstraints": [spread] }),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gate_that_is_off_drops_its_fields_unless_they_are_in_use() {
    let mut cluster = Cluster::start().await;
    let admin = cluster.admin();
    admin.create(ACCOUNTS, bare("default")).await;
    admin.post(PODS, &pod("old")).await.ok();
    let off = HIDDEN.map(|(gate, _)| format!("{gate}=false")).join(",");
    cluster.flags = vec![format!("--feature-gates={off},MaxUnavailableStatefulSet=false")];
    cluster.restart_server().await;
    let new = admin.post(PODS, &pod("new")).await.ok();
    let old =
        admin.merge(&format!("{PODS}/old"), &json!({ "metadata": { "labels": { "a": "b" } } })).await.ok();
    for (gate, field) in HIDDEN {
        assert!(new.pointer(field).is_none() && old.pointer(field).is_some(), "{gate}");
    }
    assert_eq!(new["spec"]["containers"][0]["resources"], json!({}));
    assert_eq!(new["status"]["qosClass"], "BestEffort");

    let mut early = pod("early");
    early["spec"]["initContainers"] = json!([{ "name": "first", "image": "i", "restartPolicy": "Never" }]);
    admin.post(PODS, &early).await.refused(422, "the feature gate ContainerRestartRules is off");

    let template = json!({ "metadata": { "labels": { "a": "b" } }, "spec": { "containers": [{ "name": "c", "image": "i" }] } });
    let strategy = json!({ "rollingUpdate": { "maxUnavailable": 2 } });
    let set = named(
        "set",
        json!({ "selector": { "matchLabels": { "a": "b" } }, "template": template, "updateStrategy": strategy }),
    );
    let set = admin.post("/apis/apps/v1/namespaces/default/statefulsets", &set).await.ok();
    assert_ne!(set["spec"]["updateStrategy"]["rollingUpdate"]["maxUnavailable"], 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_keeps_its_size_while_the_gate_for_resizing_it_is_off() {
    let gates = "--feature-gates=InPlacePodLevelResourcesVerticalScaling=false,RestartAllContainersOnContainerExits=false";
    let cluster = Cluster::start_with(async |_, _| vec![gates.to_owned()]).await;
    let admin = cluster.admin();
    admin.create(ACCOUNTS, bare("default")).await;
    admin.post(PODS, &pod("sized")).await.ok();
    let larger = json!({ "spec": { "resources": { "limits": { "cpu": "2" } } } });
    admin
        .merge(&format!("{PODS}/sized/resize"), &larger)
        .await
        .refused(422, "InPlacePodLevelResourcesVerticalScaling is off");
    let mut restarting = pod("restarting");
    restarting["spec"]["containers"][0]["restartPolicyRules"] =
        json!([{ "action": "RestartAllContainers", "exitCodes": { "operator": "In", "values": [1] } }]);
    admin.post(PODS, &restarting).await.refused(422, "RestartAllContainersOnContainerExits is off");
}

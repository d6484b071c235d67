//! Alpha and beta kinds: how they are switched on and off, and the guards that look beyond one object.

mod certificates;
mod gates;

use serde_json::{Value, json};

use crate::harness::{Cluster, until};
use crate::{APPLY, DEFINITIONS, DEPLOYMENTS, RBAC, deployment, named};

const GROUPS: &str = "/apis/scheduling.k8s.io/v1alpha2/namespaces/default/podgroups";

fn flags(api: &str, gates: &str) -> Vec<String> {
    vec![format!("--runtime-config={api}"), format!("--feature-gates={gates}")]
}

async fn start(api: &str, gates: &str) -> Cluster {
    Cluster::start_with(async |_, _| flags(api, gates)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kind_its_role_and_its_field_come_with_the_flags() {
    let mut cluster = Cluster::start().await;
    let admin = cluster.admin();
    let role = format!("{RBAC}/clusterroles/system:controller:podgroup-protection-controller");
    let has_group = |object: Value| object.pointer("/spec/template/spec/schedulingGroup").is_some();
    assert_eq!((admin.get(GROUPS).await.code, admin.get(&role).await.code), (404, 404));
    for (name, is_on) in [("on", true), ("off", false)] {
        cluster.flags = flags("scheduling.k8s.io/v1alpha2", &format!("GenericWorkload={is_on}"));
        cluster.restart_server().await;
        let service = "/apis/apiregistration.k8s.io/v1/apiservices/v1alpha2.scheduling.k8s.io";
        for path in [GROUPS, service, "/openapi/v3/apis/scheduling.k8s.io/v1alpha2"] {
            assert_eq!(admin.get(path).await.code, if is_on { 200 } else { 404 }, "{path}");
        }
        let mut object = deployment(name, 1);
        object["spec"]["template"]["spec"]["schedulingGroup"] = json!({ "podGroupName": "g" });
        let reply = admin.post(DEPLOYMENTS, &object).await;
        assert_eq!((has_group(reply.ok()), reply.headers.contains_key("warning")), (is_on, !is_on));
    }
    admin.get(&role).await.ok();
    let scaled = admin.merge(&format!("{DEPLOYMENTS}/on"), &json!({ "spec": { "replicas": 2 } })).await;
    assert!(has_group(scaled.ok()), "a field that is in use stays");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gang_needs_its_template_and_fixes_the_size_of_its_job() {
    let cluster = start("api/alpha=true", "GenericWorkload=true").await;
    let (admin, workloads) = (cluster.admin(), GROUPS.replace("podgroups", "workloads"));
    let gang = json!({ "gang": { "minCount": 2 } });
    let workload = named("w", json!({ "podGroupTemplates": [{ "name": "t", "schedulingPolicy": gang }] }));
    admin.create(&workloads, workload).await;
    let group = |workload: &str, template: &str| {
        let reference = json!({ "workload": { "workloadName": workload, "podGroupTemplateName": template } });
        named("g", json!({ "podGroupTemplateRef": reference, "schedulingPolicy": gang }))
    };
    admin.post(GROUPS, &group("x", "t")).await.refused_with(r#"Workload "x" not found"#);
    admin.post(GROUPS, &group("w", "x")).await.refused_with(r#"PodGroupTemplate "x" not found"#);
    let made = admin.create(GROUPS, group("w", "t")).await;
    assert_eq!(made["metadata"]["finalizers"], json!(["scheduling.k8s.io/podgroup-protection"]));

    let jobs = "/apis/batch/v1/namespaces/default/jobs";
    let pod = json!({
        "restartPolicy": "Never", "containers": [{ "name": "c", "image": "i" }], "schedulingGroup": { "podGroupName": "g" },
    });
    admin.post(jobs, &named("j", json!({ "template": { "spec": pod } }))).await.ok();
    let resized = admin.merge(&format!("{jobs}/j"), &json!({ "spec": { "parallelism": 3 } })).await;
    resized.refused_with("cannot change parallelism");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_is_served_without_its_stored_version_and_a_new_effect_restarts_its_time() {
    let cluster = start("resource.k8s.io/v1alpha3", "").await;
    let (admin, rules) = (cluster.admin(), "/apis/resource.k8s.io/v1alpha3/devicetaintrules");
    let then = "2020-01-01T00:00:00Z";
    admin
        .post(rules, &named("r", json!({ "taint": { "key": "k", "effect": "None", "timeAdded": then } })))
        .await
        .ok();
    for (taint, keeps_time) in [(json!({ "value": "v" }), true), (json!({ "effect": "NoExecute" }), false)] {
        admin.merge(&format!("{rules}/r"), &json!({ "spec": { "taint": taint } })).await.ok();
        let listed = admin.get(rules).await.ok();
        assert_eq!(listed["items"][0]["spec"]["taint"]["timeAdded"] == then, keeps_time, "{listed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_announces_its_versions_and_removes_only_expired_leases_of_servers() {
    let mut cluster = Cluster::start().await;
    let (admin, leases) = (cluster.admin(), "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases");
    let others = [
        ("dead", "kube-apiserver", 2020, 404),
        ("live", "kube-apiserver", 2200, 200),
        ("foreign", "x", 2020, 200),
    ];
    for (name, label, year, _) in others {
        let renewed = format!("{year}-01-01T00:00:00.000000Z");
        let mut lease = named(name, json!({ "leaseDurationSeconds": 3600, "renewTime": renewed }));
        lease["metadata"]["labels"] = json!({ "apiserver.kubernetes.io/identity": label });
        admin.post(leases, &lease).await.ok();
    }
    cluster.flags = flags("internal.apiserver.k8s.io/v1alpha1", "StorageVersionAPI=true");
    cluster.restart_server().await;
    for (name, _, _, code) in others {
        assert_eq!(admin.get(&format!("{leases}/{name}")).await.code, code, "{name}");
    }
    let pods = admin.get("/apis/internal.apiserver.k8s.io/v1alpha1/storageversions/core.pods").await.ok();
    assert_eq!(pods["status"]["commonEncodingVersion"], "v1");
    let server = pods["status"]["storageVersions"][0]["apiServerID"].as_str().unwrap();
    admin.get(&format!("{leases}/{server}")).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_empty_apply_of_a_migrator_rewrites_an_old_version_once() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let version = |name: &str, storage: bool| json!({ "name": name, "served": true, "storage": storage, "schema": { "openAPIV3Schema": { "type": "object" } } });
    let names = json!({ "kind": "Thing", "plural": "things" });
    let spec =
        json!({ "group": "a.test", "scope": "Cluster", "names": names, "versions": [version("v1", true)] });
    admin.post(DEFINITIONS, &named("things.a.test", spec)).await.ok();
    let thing = json!({ "apiVersion": "a.test/v1", "kind": "Thing", "metadata": { "name": "t" } });
    until("v1 is served", async || {
        (admin.post("/apis/a.test/v1/things", &thing).await.code == 201).then_some(())
    })
    .await;
    let change = json!({ "spec": { "versions": [version("v1", false), version("v2", true)] } });
    admin.merge(&format!("{DEFINITIONS}/things.a.test"), &change).await.ok();
    let path = "/apis/a.test/v2/things/t";
    let old = admin.until_code(path, 200).await;

    let migrate = async |object: &Value| {
        let metadata = &object["metadata"];
        let guard = json!({ "uid": metadata["uid"], "resourceVersion": metadata["resourceVersion"] });
        let empty = json!({ "apiVersion": "a.test/v2", "kind": "Thing", "metadata": guard });
        admin.patch(&format!("{path}?fieldManager=m"), APPLY, &empty).await
    };
    let new = migrate(&old.ok()).await.ok();
    assert!(cluster.etcd_value("/registry/a.test/things/t").starts_with(br#"{"apiVersion":"a.test/v2""#));
    assert_eq!(migrate(&new).await.ok(), new);
    admin.delete(path, &json!({})).await.ok();
    migrate(&new).await.refused_with("409 Conflict");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_group_reads_the_same_in_both_versions() {
    let cluster = start("scheduling.k8s.io/v1alpha2", "GenericWorkload=true").await;
    let (admin, beta, basic) =
        (cluster.admin(), GROUPS.replace("v1alpha2", "v1beta1"), json!({ "basic": {} }));
    let workload = named("w", json!({ "podGroupTemplates": [{ "name": "t", "schedulingPolicy": basic }] }));
    admin.create(&beta.replace("podgroups", "workloads"), workload).await;
    let reference = json!({ "workloadName": "w", "templateName": "t" });
    let spec =
        json!({ "workloadRef": reference, "schedulingPolicy": basic, "disruptionMode": { "single": {} } });
    assert_eq!(admin.create(&beta, named("g", spec.clone())).await["spec"], spec);
    let condition = json!({ "type": "PodGroupInitiallyScheduled", "status": "True", "reason": "R", "lastTransitionTime": "2020-01-01T00:00:00Z" });
    admin.merge(&format!("{beta}/g/status"), &json!({ "status": { "conditions": [condition] } })).await.ok();
    let alpha = admin.get(&format!("{GROUPS}/g")).await.ok();
    assert_eq!(alpha["spec"]["podGroupTemplateRef"]["workload"]["podGroupTemplateName"], "t");
    assert_eq!(alpha["spec"]["disruptionMode"], "Pod");
    assert_eq!(alpha["status"]["conditions"][0]["type"], "PodGroupScheduled");
    let moved = json!({ "spec": { "workloadRef": { "templateName": "u" } } });
    assert_eq!(
        admin.merge(&format!("{beta}/g"), &moved).await.json()["details"]["causes"][0]["field"],
        "spec.workloadRef"
    );
}

/// A server of release 0.1 knows no other version of these, and reads the same store during an upgrade.
#[test]
fn stored_versions_are_those_of_the_last_release() {
    for (group, plural, version) in [
        ("certificates.k8s.io", "clustertrustbundles", "v1beta1"),
        ("certificates.k8s.io", "podcertificaterequests", "v1beta1"),
        ("resource.k8s.io", "devicetaintrules", "v1beta2"),
        ("scheduling.k8s.io", "podgroups", "v1alpha2"),
        ("scheduling.k8s.io", "workloads", "v1alpha2"),
        ("storagemigration.k8s.io", "storageversionmigrations", "v1beta1"),
    ] {
        assert_eq!(
            balsa_kinds::kinds::lookup_resource(group, plural).unwrap().stored().version,
            version,
            "{plural}"
        );
    }
}

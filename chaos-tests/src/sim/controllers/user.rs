//! A user who creates, changes and deletes objects at random. Names are few, so they are used again with new uids.

use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};

use super::cluster::{Cluster, Shared, encode, now_ms, sleep_ms};
use super::history::{name, uid};
use super::nodes::{NODES, ready};
use super::process::BALANCER_ADDRESSES;
use super::run::LOAD_MS;

const SERVICES: usize = BALANCER_ADDRESSES + 1;
const PAUSE_MAX_MS: u64 = 5_000;
/// Kind, prefix of the names, how many names there are, and how many objects exist at the start.
const OBJECTS: &[(&str, &str, usize, usize)] = &[
    ("Node", "n", NODES, 3),
    ("Deployment", "web", 1, 1),
    ("StatefulSet", "db", 1, 1),
    ("DaemonSet", "agent", 1, 1),
    ("Job", "job", 2, 2),
    ("CronJob", "cron", 1, 1),
    ("PersistentVolume", "volume", 6, 3),
    ("PersistentVolumeClaim", "claim", 3, 1),
    ("Service", "front", SERVICES, 2),
    ("ConfigMap", "child", 2, 1),
];

/// Returns at the end of the load.
pub async fn run(cluster: &Shared) {
    for (kind, prefix, _, at_start) in OBJECTS {
        (0..*at_start).for_each(|number| create(&mut cluster.lock(), kind, prefix, number));
    }
    while now_ms() < LOAD_MS {
        let pause = cluster.lock().random.random_range(1..PAUSE_MAX_MS);
        sleep_ms(pause).await;
        act(&mut cluster.lock());
    }
    // The desired state needs a free choice of addresses, a node, and an end of the schedule.
    (0..SERVICES).for_each(|service| request_address(&mut cluster.lock(), service, None));
    create(&mut cluster.lock(), "Node", "n", 0);
    patch(&mut cluster.lock(), "CronJob", "cron0", json!({ "spec": { "suspend": true } }));
}

fn act(cluster: &mut Cluster) {
    let amount: usize = cluster.random.random_range(0..4);
    let workload = [("Deployment", "web0"), ("StatefulSet", "db0"), ("DaemonSet", "agent0")];
    let (kind, name) = workload[cluster.random.random_range(0..workload.len())];
    match cluster.random.random_range(0..16) {
        0 | 1 if kind != "DaemonSet" => patch(cluster, kind, name, json!({ "spec": { "replicas": amount } })),
        2 => {
            let template = json!({ "metadata": { "labels": { "version": amount.to_string() } } });
            patch(cluster, kind, name, json!({ "spec": { "template": template } }));
        }
        3 => patch(
            cluster,
            "Job",
            &format!("job{}", amount % 2),
            json!({ "spec": { "parallelism": amount + 1 } }),
        ),
        7 => request_address(cluster, amount % SERVICES, Some(format!("192.0.2.{}", amount / 2 + 1))),
        4..7 => delete_pod(cluster),
        _ => toggle(cluster),
    }
}

/// Creates an object, or deletes it, or does both.
fn toggle(cluster: &mut Cluster) {
    let names = OBJECTS
        .iter()
        .flat_map(|(kind, prefix, names, _)| (0..*names).map(move |number| (*kind, *prefix, number)));
    let names: Vec<_> = names.collect();
    let (kind, prefix, number) = names[cluster.random.random_range(0..names.len())];
    let name = format!("{prefix}{number}");
    // Volumes stay, so a claim that is lost is the binder's mistake.
    if kind != "PersistentVolume" {
        let policy = ["Background", "Foreground", "Orphan"]
            .choose(&mut cluster.random)
            .filter(|_| !matches!(kind, "Node" | "Service"));
        let existed =
            cluster.api("user", kind).delete(&name, &json!({ "propagationPolicy": policy })).is_ok();
        if existed && cluster.random.random_bool(0.4) {
            return;
        }
    }
    create(cluster, kind, prefix, number);
}

fn request_address(cluster: &mut Cluster, service: usize, address: Option<String>) {
    patch(cluster, "Service", &format!("front{service}"), json!({ "spec": { "loadBalancerIP": address } }));
}

fn delete_pod(cluster: &mut Cluster) {
    let Some(pod) = cluster.objects.last_writes("Pod").choose(&mut cluster.random).cloned() else { return };
    // A user who forces the deletion of a stateful pod gives up the promise of one pod per ordinal.
    let forces = !name(&pod.object).starts_with("db") && cluster.random.random_bool(0.5);
    let options = json!({ "gracePeriodSeconds": forces.then_some(0) });
    cluster.api("user", "Pod").delete(name(&pod.object), &options).expect("the pod exists");
}

/// The object may be gone. An invalid write is recorded as an incident.
fn patch(cluster: &mut Cluster, kind: &str, name: &str, patch: Value) {
    let _ = cluster.api("user", kind).patch(name, "", &encode(&patch));
}

/// The name may be taken.
fn create(cluster: &mut Cluster, kind: &str, prefix: &str, number: usize) {
    let mut object = manifest(cluster, kind, prefix, number);
    object["metadata"]["name"] = json!(format!("{prefix}{number}"));
    let _ = cluster.api("user", kind).create(object);
}

fn manifest(cluster: &mut Cluster, kind: &str, app: &str, number: usize) -> Value {
    let mut either = |one, other| if cluster.random.random_bool(0.5) { one } else { other };
    let pod = |restart: &str| {
        let spec = json!({ "restartPolicy": restart, "containers": [{ "name": "main", "image": "main" }] });
        json!({ "metadata": { "labels": { "app": app } }, "spec": spec })
    };
    let selector = json!({ "matchLabels": { "app": app } });
    let claim =
        json!({ "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } });
    let spec = match kind {
        "Node" => return json!({ "status": { "conditions": ready("True") } }),
        "Deployment" => json!({
            "replicas": 2, "selector": selector, "template": pod("Always"),
            "strategy": { "type": either("Recreate", "RollingUpdate") },
        }),
        "StatefulSet" => json!({
            "replicas": 2, "selector": selector, "template": pod("Always"),
            "podManagementPolicy": either("Parallel", "OrderedReady"),
            "volumeClaimTemplates": [{ "metadata": { "name": "data" }, "spec": claim }],
            "persistentVolumeClaimRetentionPolicy": {
                "whenScaled": either("Delete", "Retain"), "whenDeleted": either("Delete", "Retain"),
            },
        }),
        "DaemonSet" => json!({ "selector": selector, "template": pod("Always") }),
        "Job" => json!({
            "completions": 5, "parallelism": 2, "backoffLimit": 1000, "template": pod("Never"),
            "completionMode": if number == 0 { "NonIndexed" } else { "Indexed" },
            "podReplacementPolicy": either("Failed", "TerminatingOrFailed"),
        }),
        "CronJob" => json!({
            "schedule": "* * * * *", "successfulJobsHistoryLimit": 0,
            "concurrencyPolicy": either("Allow", "Forbid"),
            "jobTemplate": { "spec": { "backoffLimit": 1000, "template": pod("Never") } },
        }),
        "PersistentVolume" => json!({
            "accessModes": ["ReadWriteOnce"], "capacity": { "storage": "1Gi" }, "hostPath": { "path": "/data" },
        }),
        "PersistentVolumeClaim" => claim,
        "Service" => json!({
            "type": "LoadBalancer", "ports": [{ "port": 80 }], "ipFamilies": ["IPv4"],
            "selector": { "app": if number == 0 { "web" } else { "none" } },
        }),
        _ => return dependent(cluster),
    };
    json!({ "spec": spec })
}

/// An object that belongs to the present workloads, and to one that never existed.
fn dependent(cluster: &Cluster) -> Value {
    let gone = json!({ "kind": "Deployment", "metadata": { "name": "gone", "uid": "uid-0" } });
    let owners = cluster.objects.of("Deployment").chain(cluster.objects.of("StatefulSet")).chain([&gone]);
    let reference = |owner: &Value| json!({ "apiVersion": "apps/v1", "kind": owner["kind"], "name": name(owner), "uid": uid(owner) });
    json!({ "metadata": { "ownerReferences": owners.map(reference).collect::<Value>() } })
}

//! A model of the scheduler and the kubelets. Pods are placed, started, finished and stopped at random moments.

use balsa_kinds::meta::{format_time, is_deleting};
use balsa_machinery::json::text;
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};

use super::cluster::{Cluster, Shared, now, now_ms, sleep_ms};
use super::faults::Fault;
use super::history::{Write, has_condition, has_ended, name, phase};
use super::link::SLOW_MS;
use super::run::LOAD_MS;

/// The nodes `n0`, `n1`, … come and go.
pub const NODES: usize = 5;
const TICK_MS: u64 = 1_000;
const RENEW_EVERY_MS: u64 = 30_000;
/// A Job of the CronJob outlives the requests of one plan. Once it is deleted, nothing could refuse a late create of its name.
const CRON_POD_MS: u64 = 4 * SLOW_MS;
const PINNED_TO: &str = "/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/\
                         nodeSelectorTerms/0/matchFields/0/values/0";

pub async fn run(cluster: Shared) {
    loop {
        tick(&mut cluster.lock());
        sleep_ms(TICK_MS).await;
    }
}

fn tick(cluster: &mut Cluster) {
    let mut nodes = Vec::new();
    for number in 0..NODES {
        if cluster.objects.get(&format!("Node/n{number}")).is_some()
            && !cluster.schedule.has(Fault::Silent(number))
        {
            nodes.push(format!("n{number}"));
        }
    }
    nodes.iter().for_each(|node| report(cluster, node));
    for pod in cluster.objects.last_writes("Pod") {
        if cluster.random.random_bool(0.5) {
            advance(cluster, &pod, &nodes);
        }
    }
}

fn report(cluster: &mut Cluster, node: &str) {
    let key = format!("Lease/{node}");
    if cluster.objects.get(&key).is_none() {
        let lease = json!({ "metadata": { "name": node, "namespace": "kube-node-lease" } });
        cluster.api("node", "Lease").create(lease).expect("a valid lease");
    }
    let unready =
        cluster.objects.get(&format!("Node/{node}")).filter(|node| !has_condition(node, "Ready")).cloned();
    let unready = unready.filter(|_| cluster.random.random_bool(0.2));
    if (unready.is_some() || now_ms() % RENEW_EVERY_MS < TICK_MS)
        && let Some(lease) = cluster.objects.get(&key).cloned()
    {
        cluster.commit("node", &lease);
    }
    if let Some(mut node) = unready {
        node["status"]["conditions"] = ready("True");
        cluster.commit("node", &node);
    }
}

/// Takes the next step in the life of a pod. `nodes` are those that work.
fn advance(cluster: &mut Cluster, last: &Write, nodes: &[String]) {
    let pod = &last.object;
    let node = text(pod, "/spec/nodeName");
    if node.is_empty() && !is_deleting(pod) {
        let fitting: Vec<_> =
            nodes.iter().filter(|node| pod.pointer(PINNED_TO).is_none_or(|pinned| pinned == *node)).collect();
        if let Some(node) = fitting.choose(&mut cluster.random) {
            let mut bound = pod.clone();
            bound["spec"]["nodeName"] = json!(node);
            cluster.commit("node", &bound);
        }
    }
    if !nodes.iter().any(|working| working == node) {
        return;
    }
    if has_ended(pod) {
        if is_deleting(pod) {
            cluster
                .api("node", "Pod")
                .delete(name(pod), &json!({ "gracePeriodSeconds": 0 }))
                .expect("the pod exists");
        }
    } else if is_deleting(pod) {
        let succeeds =
            phase(pod) == "Running" && !name(pod).starts_with("cron") && cluster.random.random_bool(0.3);
        set_phase(cluster, pod, if succeeds { "Succeeded" } else { "Failed" });
    } else if !has_condition(pod, "Ready") {
        set_phase(cluster, pod, "Running");
    } else if pod["spec"]["restartPolicy"] == "Never"
        && (!name(pod).starts_with("cron") || now_ms() > last.at_ms + CRON_POD_MS)
    {
        let fails = now_ms() < LOAD_MS && cluster.random.random_bool(0.1);
        set_phase(cluster, pod, if fails { "Failed" } else { "Succeeded" });
    }
}

fn set_phase(cluster: &mut Cluster, pod: &Value, phase: &str) {
    let mut pod = pod.clone();
    let status = &mut pod["status"];
    if status["podIP"].is_null() {
        let address = format!("10.1.{}.{}", cluster.revision() / 256 % 256, cluster.revision() % 256);
        (status["podIP"], status["podIPs"]) = (json!(address), json!([{ "ip": address }]));
    }
    (status["phase"], status["conditions"]) =
        (json!(phase), ready(if phase == "Running" { "True" } else { "False" }));
    cluster.commit("node", &pod);
}

pub fn ready(status: &str) -> Value {
    json!([{ "type": "Ready", "status": status, "lastTransitionTime": format_time(now()) }])
}

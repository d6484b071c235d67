//! Verdicts as a table, and the ledger's order, handover and preemption on a paused clock.

use std::pin::pin;
use std::sync::Arc;

use async_trait::async_trait;
use futures::poll;
use k8s_openapi::api::core::v1::{Node, Pod};
use serde_json::{Value, json};

use super::Ledger;
use super::demand::Demand;
use super::verdict::decide;
use crate::api_link::ApiLink;
use crate::host::pressure::Pressure;

fn node() -> Node {
    let yaml = "{metadata: {name: here, labels: {rack: '4'}},
        spec: {taints: [{key: soft, effect: NoSchedule}, {key: hard, value: v, effect: NoExecute}]},
        status: {allocatable: {cpu: '2', memory: 1Gi, pods: '3', example.com/gpu: '1'}}}";
    serde_saphyr::from_str(&yaml.replace('\n', " ")).unwrap()
}

fn pod(uid: &str, fields: &str) -> Pod {
    let mut spec: Value = serde_saphyr::from_str(&format!("{{{fields}}}")).unwrap();
    spec.as_object_mut().unwrap().entry("tolerations").or_insert(json!([{ "key": "hard", "value": "v" }]));
    serde_json::from_value(json!({ "metadata": { "uid": uid }, "spec": spec })).unwrap()
}

fn asks(amounts: &str) -> String {
    format!("containers: [{{resources: {{requests: {{{amounts}}}}}}}]")
}

fn port(more: &str) -> String {
    format!("containers: [{{ports: [{{hostPort: 80, {more}}}]}}]")
}

fn critical(amounts: &str) -> String {
    format!("priority: 2000000000, {}", asks(amounts))
}

#[test]
fn verdicts() {
    let rack = |operator: &str| {
        let terms = format!(
            "nodeSelectorTerms: [{{matchExpressions: [{{key: rack, operator: {operator}, values: ['3']}}]}}]"
        );
        format!("affinity: {{nodeAffinity: {{requiredDuringSchedulingIgnoredDuringExecution: {{{terms}}}}}}}")
    };
    let guaranteed = "containers: [{resources: {limits: {cpu: '1', memory: 1Mi}}}]";
    let cases: &[(&str, &[&str], &str)] = &[
        (&asks("cpu: '1'"), &[guaranteed], "[]"),
        (
            &asks("cpu: 1001m"),
            &[guaranteed],
            "OutOfcpu: Node didn't have enough resource: cpu, requested: 1001, used: 1000, capacity: 2000",
        ),
        ("", &[&asks("cpu: '9'")], "[]"),
        ("overhead: {memory: 2Gi}", &[], "OutOfmemory"),
        ("", &["", "", ""], "OutOfpods"),
        (&asks("example.com/gpu: '2'"), &[], "OutOfexample.com/gpu"),
        (&asks("example.com/licence: '2'"), &[], "[]"),
        (&port("hostIP: 10.0.0.1"), &[&port("")], "NodePorts: Predicate NodePorts failed: "),
        (&port("hostIP: 10.0.0.1"), &[&port("hostIP: 10.0.0.2"), &port("protocol: UDP")], "[]"),
        (&port(""), &["initContainers: [{restartPolicy: Always, ports: [{hostPort: 80}]}]"], "NodePorts"),
        (&port(""), &["initContainers: [{ports: [{hostPort: 80}]}]"], "[]"),
        ("nodeSelector: {rack: '5'}", &[], "NodeAffinity"),
        (&rack("Gt"), &[], "[]"),
        (&rack("In"), &[], "NodeAffinity"),
        ("tolerations: [{key: hard, value: w}]", &[], "TaintToleration"),
        ("tolerations: [{operator: Exists}]", &[], "[]"),
        ("os: {name: windows}", &[], "PodOSNotSupported"),
        (&critical("cpu: '1'"), &[guaranteed, &asks("cpu: '1'"), ""], "[1]"),
        (&critical(""), &[guaranteed, &asks("cpu: '1'"), ""], "[2]"),
        (&critical("cpu: '2'"), &[&critical("cpu: '1'")], "UnexpectedAdmissionError"),
    ];
    for (fields, others, expected) in cases {
        let others: Vec<Demand> = others.iter().map(|fields| Demand::of(&pod("", fields))).collect();
        let new = pod("", fields);
        let verdict = match decide(&new, &Demand::of(&new), &Vec::from_iter(&others), Some(&node())) {
            Ok(victims) => format!("{victims:?}"),
            Err(refusal) => format!("{}: {}", refusal.reason, refusal.message),
        };
        assert!(verdict.starts_with(expected), "{fields}: {verdict}");
    }
}

/// Its watch has not delivered the node's labels yet.
struct Lagging;

#[async_trait]
impl ApiLink for Lagging {
    async fn node(&self, _: &str) -> Result<Node, balsa_client::Error> {
        Ok(node())
    }

    async fn followed_node(&self, _: &str) -> Option<Arc<Node>> {
        Some(Arc::new(Node { metadata: Default::default(), ..node() }))
    }
}

#[tokio::test(start_paused = true)]
async fn a_running_pod_keeps_its_port_over_a_restart_and_hands_it_over_when_it_is_deleted() {
    let ledger = Ledger::default();
    let [new, old, next] = ["new", "old", "next"].map(|uid| pod(uid, &port("")));
    let ticket = ledger.enqueue(&new);
    let mut admission = pin!(ticket.admit(&new, &Lagging, "here"));
    assert!(poll!(&mut admission).is_pending());
    let running = ledger.restore(&old);
    ledger.open();
    assert_eq!(admission.await.unwrap_err().reason, "NodePorts");

    ledger.mark_leaving("old");
    let ticket = ledger.enqueue(&next);
    let mut admission = pin!(ticket.admit(&next, &Lagging, "here"));
    assert!(poll!(&mut admission).is_pending());
    drop(running);
    assert_eq!(poll!(admission), Ok(()).into());
}

#[tokio::test(start_paused = true)]
async fn a_critical_pod_is_judged_by_the_live_node_and_waits_for_its_victim() {
    let ledger = Ledger::default();
    let victim = ledger.restore(&pod("victim", &asks("cpu: '2'")));
    ledger.open();
    let new = pod("new", &format!("nodeSelector: {{rack: '4'}}, {}", critical("cpu: '1'")));
    let ticket = ledger.enqueue(&new);
    let mut admission = pin!(ticket.admit(&new, &Lagging, "here"));
    assert!(poll!(&mut admission).is_pending() && victim.preempted.is_cancelled());
    victim.release();
    assert_eq!(poll!(admission), Ok(()).into());
}

#[tokio::test(start_paused = true)]
async fn pressure_keeps_pods_out_and_spares_critical_ones() {
    let (memory, disk) =
        (Pressure { memory: true, ..Pressure::default() }, Pressure { disk: true, ..Pressure::default() });
    for (pressure, fields, refusal, evictable) in [
        (memory, asks(""), "The node had condition: [MemoryPressure]. ", 0),
        (memory, format!("tolerations: [{{operator: Exists}}], {}", asks("")), "", 1),
        (memory, asks("cpu: '1'"), "", 1),
        (disk, asks("cpu: '1'"), "The node had condition: [DiskPressure]. ", 0),
        (disk, critical(""), "", 0),
    ] {
        let (ledger, new) = (Ledger::default(), pod("new", &fields));
        ledger.open();
        ledger.set_pressure(pressure);
        let ticket = ledger.enqueue(&new);
        let message =
            ticket.admit(&new, &Lagging, "here").await.err().map(|it| it.message).unwrap_or_default();
        assert_eq!((message.as_str(), ledger.evictable("memory").len()), (refusal, evictable), "{fields}");
    }
}

#[test]
fn a_resize_waits_until_a_neighbour_shrinks() {
    let ledger = Ledger::default();
    let tickets = ["a", "b"].map(|uid| ledger.restore(&pod(uid, &asks("cpu: '1'"))));
    ledger.open();
    for (who, cpu, expected) in
        [(0, 2001, "Infeasible"), (0, 1500, "Deferred"), (1, 500, ""), (0, 1500, ""), (1, 501, "Deferred")]
    {
        let verdict = tickets[who].resize(&pod("", &asks(&format!("cpu: {cpu}m"))), Some(&node()));
        assert_eq!(verdict.err().map(|refusal| refusal.reason).unwrap_or_default(), expected, "{who} {cpu}");
    }
}

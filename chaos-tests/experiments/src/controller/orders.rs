//! Builds the Strikes of one fault or probe.

use std::time::Duration;

use serde_json::json;

use crate::aim::Shot;
use crate::api::client_fault::ApiFault;
use crate::api::strike::{Entry, Order, Task, api_server};
use crate::api::{Experiment, Strike};

pub fn for_pods(experiment: &Experiment, entry: Entry, length: Duration, shots: &[Shot]) -> Vec<Strike> {
    let uid = experiment.uid();
    let stem = match entry {
        Entry::Faults(index) => format!("{uid}-fault-{index}"),
        Entry::Expect(index) => format!("{uid}-probe-{index}"),
    };
    let order = |Shot { pod, containers, task }: &Shot| Order {
        experiment: uid.to_owned(),
        entry,
        node_name: pod.node.clone(),
        pod: pod.name.clone(),
        pod_uid: pod.uid.clone(),
        containers: containers.clone(),
        length,
        task: task.clone(),
    };
    shots
        .iter()
        .enumerate()
        .map(|(number, shot)| experiment.child(format!("{stem}-{number}"), json!(order(shot))))
        .collect()
}

pub fn for_servers(
    experiment: &Experiment,
    index: usize,
    length: Duration,
    fault: &ApiFault,
    machines: &[String],
) -> Vec<Strike> {
    let uid = experiment.uid();
    let order = |machine: &str| Order {
        experiment: uid.to_owned(),
        entry: Entry::Faults(index),
        node_name: api_server(machine),
        pod: api_server(machine),
        pod_uid: String::new(),
        containers: Vec::new(),
        length,
        task: Task::Client(fault.resolve(experiment.namespace())),
    };
    machines
        .iter()
        .enumerate()
        .map(|(number, machine)| {
            experiment.child(format!("{uid}-api-{index}-{number}"), json!(order(machine)))
        })
        .collect()
}

//! Builds the Strikes of one fault or probe.

use std::time::Duration;

use balsa_base::client_faults::ClientFault;

use crate::aim::Shot;
use crate::api::decoded::Decoded;
use crate::api::strike::{self, Entry, Order, Task, api_server};
use crate::api::{Experiment, Strike};
use crate::fleet::Machine;

/// It has the Strikes of a ClusterExperiment, except those for pods.
const SYSTEM_NAMESPACE: &str = "kube-system";

pub fn for_pods(experiment: &Experiment, entry: Entry, length: Duration, shots: &[Shot]) -> Vec<Strike> {
    let orders = shots.iter().map(|Shot { pod, containers, task }| Order {
        pod: pod.name.clone(),
        pod_uid: pod.uid.clone(),
        containers: containers.clone(),
        ..order(experiment, entry, length, pod.node.clone(), task.clone())
    });
    strikes(experiment, experiment.scope(), "pod", orders)
}

pub fn for_servers(
    experiment: &Experiment,
    index: usize,
    length: Duration,
    faults: &[ClientFault],
    machines: &[Machine],
) -> Vec<Strike> {
    let orders = machines.iter().filter(|machine| machine.has_api_server).flat_map(|machine| {
        faults.iter().map(|fault| {
            order(
                experiment,
                Entry::Faults(index),
                length,
                api_server(&machine.name),
                Task::Client(fault.clone()),
            )
        })
    });
    strikes(
        experiment,
        if experiment.is_of_cluster() { SYSTEM_NAMESPACE } else { experiment.namespace() },
        "api",
        orders,
    )
}

pub fn for_machines(
    experiment: &Experiment,
    entry: Entry,
    length: Duration,
    tasks: &[(&Machine, Task)],
) -> Vec<Strike> {
    let orders = tasks.iter().map(|(machine, task)| Order {
        pod: machine.name.clone(),
        ..order(experiment, entry, length, strike::machine(&machine.name, &machine.uid), task.clone())
    });
    strikes(experiment, SYSTEM_NAMESPACE, "machine", orders)
}

fn order(experiment: &Experiment, entry: Entry, length: Duration, node_name: String, task: Task) -> Order {
    Order {
        experiment: experiment.uid().to_owned(),
        entry,
        pod: node_name.clone(),
        node_name,
        pod_uid: String::new(),
        containers: Vec::new(),
        length,
        task,
    }
}

fn strikes(
    experiment: &Experiment,
    namespace: &str,
    place: &str,
    orders: impl Iterator<Item = Order>,
) -> Vec<Strike> {
    let strike = |(number, order): (usize, Order)| {
        let (list, index) = match order.entry {
            Entry::Faults(index) => ("fault", index),
            Entry::Expect(index) => ("probe", index),
        };
        let mut strike: Strike = experiment
            .child(format!("{}-{list}-{index}-{place}-{number}", experiment.uid()), Decoded::of(&order));
        strike.metadata.namespace = Some(namespace.to_owned());
        strike
    };
    orders.enumerate().map(strike).collect()
}

//! Device plugins and placement, from registration to the configuration of a container.

use std::collections::HashMap;
use std::sync::Arc;

use balsa_wire::cri::ContainerConfig;
use k8s_openapi::api::core::v1::{NodeStatus, Pod};
use serde_json::{from_value, json};
use tokio_util::task::AbortOnDropHandle;

use super::Devices;
use super::test_plugin::GPU;
use super::testing::{Rig, cdi, equipped, until};
use super::wire::v1::PodName;
use super::wire::v1beta1::registration_client::RegistrationClient;
use super::wire::v1beta1::{Empty, RegisterRequest};
use crate::limits;
use crate::placement::Placement;
use crate::placement::placement_test::placement;
use crate::plugins::socket;
use crate::plugins::test_calls::Fault::{Lies, Refuses, Stalls};
use crate::plugins::test_calls::skip;
use crate::runtime::cri;

/// `testdata/placement.txt` explains `containers`.
fn pod(name: &str, containers: &str) -> Pod {
    let mut spec = json!({ "initContainers": [], "containers": [] });
    for (at, text) in containers.split_whitespace().enumerate() {
        let mut limits = json!({ "cpu": "1m", "memory": "1Mi" });
        for (resource, amount) in text.split(',').filter_map(|pair| pair.split_once('=')) {
            limits[resource.replace("gpu", GPU)] = json!(amount);
        }
        let policy = text.starts_with("sidecar").then_some("Always");
        let list = if text.starts_with("init") || policy.is_some() { "initContainers" } else { "containers" };
        let container =
            json!({ "name": at.to_string(), "restartPolicy": policy, "resources": { "limits": limits } });
        spec[list].as_array_mut().unwrap().push(container);
    }
    from_value(json!({ "metadata": { "name": name, "uid": name }, "spec": spec })).unwrap()
}

async fn register(rig: &Rig, words: [&str; 3]) -> Result<(), String> {
    let [version, endpoint, resource_name] = words.map(str::to_owned);
    let mut client = RegistrationClient::new(cri::channel(rig.path("device-plugins/kubelet.sock")));
    let answer = client.register(RegisterRequest { version, endpoint, resource_name }).await;
    answer.map(drop).map_err(|status| status.message().to_owned())
}

async fn plug(rig: &Rig, devices: &Devices, endpoint: &str) -> AbortOnDropHandle<()> {
    let serving = || devices.inventory.snapshot().served(GPU).ok().map(|(_, plugin)| plugin.since);
    let (before, server) =
        (serving(), rig.plugin.serve(&rig.path("device-plugins").join(endpoint), "v1beta1"));
    register(rig, ["v1beta1", endpoint, GPU]).await.unwrap();
    until(|| serving() > before).await;
    server
}

async fn node(placement: Placement) -> (Rig, Arc<Devices>, AbortOnDropHandle<()>) {
    let mut rig = Rig::new();
    let devices = rig.start(placement).await;
    let server = plug(&rig, &devices, "gpu.sock").await;
    (rig, devices, server)
}

async fn run(devices: &Devices, pod: &Pod) -> String {
    if let Err(refusal) = devices.admit(pod, |_| true).await {
        return refusal.reason;
    }
    let describe = |config: ContainerConfig| {
        let (gpus, linux) = (cdi(&config), config.linux.unwrap().resources.unwrap());
        let cpus = (if linux.cpu_quota < 0 { "own" } else { "shared" }, linux.cpuset_cpus);
        let given =
            [cpus, ("memory", linux.cpuset_mems), ("gpu", gpus)].into_iter().filter(|it| !it.1.is_empty());
        given.map(|(kind, ids)| format!("{kind} {ids}")).collect::<Vec<_>>().join(" ")
    };
    equipped(devices, pod)
        .await
        .map_or_else(|error| error, |all| all.into_iter().map(describe).collect::<Vec<_>>().join(" | "))
}

/// Waits until the node's status has this allocatable and capacity.
async fn shows(devices: &Devices, status: &mut NodeStatus, expected: [&str; 2]) {
    loop {
        let held = status.clone();
        devices.inventory.report(status, Some(&held)).await;
        if ["allocatable", "capacity"].map(|list| json!(status)[list][GPU].take()) == expected {
            return;
        }
        devices.inventory.changed().await;
    }
}

#[tokio::test]
async fn pods_are_placed() {
    let (mut current, mut pods, mut output) =
        (node(Placement::default()).await, HashMap::new(), String::new());
    for line in include_str!("testdata/placement.txt").lines() {
        let command = line.split(" => ").next().unwrap();
        let mut words = command.splitn(3, ' ');
        let [verb, name, rest] = std::array::from_fn(|_| words.next().unwrap_or_default());
        output += command;
        match verb {
            "node" => current = node(placement(name.parse().unwrap(), rest).unwrap()).await,
            "end" => current.1.release(name).await.unwrap(),
            "pod" => {
                pods.insert(name, pod(name, rest));
                output += &format!(" => {}", run(&current.1, &pods[name]).await);
            }
            "resize" => {
                let refusal = current.1.placement.check_resize(&pods[name], &pod(name, rest)).err();
                output += &format!(" => {}", refusal.map_or("allowed".into(), |it| it.reason));
            }
            _ => assert!(matches!(verb, "" | "#"), "{line}"),
        }
        output += "\n";
    }
    expect_test::expect_file!["testdata/placement.txt"].assert_eq(&output);
}

#[tokio::test]
async fn the_statuses_follow_the_plugin() {
    let (rig, devices, old) = node(Placement::default()).await;
    let (mut status, pod) = (NodeStatus::default(), pod("p", "gpu=1"));
    shows(&devices, &mut status, ["4", "4"]).await;
    assert_eq!(run(&devices, &pod).await, "gpu d");
    let told =
        devices.with_health(&pod, from_value(json!({ "containerStatuses": [{ "name": "0" }] })).unwrap());
    let upgraded = plug(&rig, &devices, "new.sock").await;
    drop(old);
    rig.plugin.sick.send_replace("d");
    devices.health_changed(&pod, &told).await;
    let health = json!([{ "name": GPU, "resources": [{ "resourceID": "d", "health": "Unhealthy" }] }]);
    assert_eq!(
        json!(devices.with_health(&pod, told))["containerStatuses"][0]["allocatedResourcesStatus"],
        health
    );
    shows(&devices, &mut status, ["3", "4"]).await;
    devices.release("p").await.unwrap();
    assert_eq!(run(&devices, &pod).await, "gpu c");
    drop(upgraded);
    shows(&devices, &mut status, ["0", "4"]).await;
    assert!(run(&devices, &pod).await.contains("its plugin must run"));
    skip(limits::DEVICE_GRACE).await;
    shows(&devices, &mut status, ["0", "0"]).await;
    let _from_registry = rig.plug("v1beta1").await;
    shows(&devices, &mut status, ["3", "4"]).await;
}

#[tokio::test]
async fn assignments_outlast_the_agent() {
    let fixed = || placement(2, "--cpu-manager-policy=static").unwrap();
    let (mut rig, devices, _server) = node(fixed()).await;
    let (first, second) = (pod("p", "cpu=2,gpu=2"), pod("q", "cpu=2,gpu=1"));
    shows(&devices, &mut NodeStatus::default(), ["4", "4"]).await;
    let before = equipped(&devices, &first).await.unwrap();
    assert_eq!(rig.plugin.calls.take(), "options, prefer, allocate dc, start dc");
    let ContainerConfig { envs, annotations, mounts, devices: nodes, .. } = &before[0];
    let given = [&envs[0].key, &annotations["gpus"], &mounts[0].host_path, &nodes[0].container_path];
    assert_eq!(given, ["GPUS", "dc", "/opt/gpu", "/dev/gpu"]);

    let devices = rig.start(fixed()).await;
    assert!(!rig.path("device-plugins/gpu.sock").exists());
    let (early, _server) = tokio::join!(run(&devices, &second), plug(&rig, &devices, "gpu.sock"));
    assert_eq!(early, "own 2,10 gpu b");
    assert_eq!(equipped(&devices, &first).await.unwrap(), before);
    assert_eq!(rig.plugin.calls.take(), "options, prefer, allocate b, start b, start dc");

    let devices = rig.start(fixed()).await;
    skip(limits::PLUGIN_RETURN).await;
    assert_eq!(run(&devices, &pod("r", "gpu=1")).await, "UnexpectedAdmissionError");
}

#[tokio::test]
async fn a_faulty_plugin_starts_no_container_and_leaks_no_device() {
    let (rig, devices, _server) = node(Placement::default()).await;
    let pod = pod("p", "gpu=4");
    for (call, fault) in [
        ("prefer", Refuses),
        ("prefer", Stalls),
        ("allocate", Refuses),
        ("allocate", Lies),
        ("allocate", Stalls),
    ] {
        assert_eq!(
            rig.with_fault(call, fault, run(&devices, &pod)).await,
            "UnexpectedAdmissionError",
            "{call} {fault:?}"
        );
        assert!(!devices.holds("p"));
    }
    assert_eq!(rig.with_fault("prefer", Lies, run(&devices, &pod)).await, "gpu abcd");
    for fault in [Refuses, Stalls] {
        assert!(rig.with_fault("start", fault, run(&devices, &pod)).await.contains("PreStartContainer"));
        assert!(
            rig.with_fault("options", fault, register(&rig, ["v1beta1", "gpu.sock", GPU])).await.is_err()
        );
    }
    rig.runtime.break_verb("CDI");
    assert!(run(&devices, &pod).await.contains("would leave out the CDI device"));
}

#[tokio::test]
async fn a_late_plugin_holds_up_no_plain_pod_and_a_leaving_pod_hands_over() {
    let (rig, devices, _server) = node(Placement::default()).await;
    let (first, second) = (pod("p", "gpu=4"), pod("q", "gpu=1"));
    *rig.plugin.calls.fault.lock() = Some(("allocate", Stalls));
    let meanwhile = async {
        rig.plugin.calls.stalled.notified().await;
        assert_eq!(run(&devices, &pod("plain", "cpu=1")).await, "");
        rig.plugin.calls.resume.notify_one();
    };
    assert_eq!(tokio::join!(run(&devices, &first), meanwhile).0, "gpu dcba");
    assert_eq!(
        tokio::join!(biased; devices.admit(&second, |_| false), devices.release("p")),
        (Ok(()), Ok(()))
    );
}

#[tokio::test]
async fn wrong_registrations_and_a_second_agent_are_refused() {
    let (rig, _devices, _server) = node(Placement::default()).await;
    assert!(
        socket::take_over(&rig.path("device-plugins"), socket::NAME)
            .await
            .unwrap_err()
            .to_string()
            .contains("another kubelet")
    );
    assert!(rig.path("device-plugins/gpu.sock").exists());
    for (words, expected) in [
        (["v1alpha", "gpu.sock", GPU], "must speak v1beta1"),
        (["v1beta1", "../gpu.sock", GPU], "in the folder"),
        (["v1beta1", "gpu.sock", "cpu"], "invalid"),
        (["v1beta1", "gpu.sock", "example.com/a b"], "invalid"),
    ] {
        assert!(register(&rig, words).await.unwrap_err().contains(expected), "{words:?}");
    }
}

#[tokio::test]
async fn the_pod_resources_api_shows_the_seats() {
    let flags = "--cpu-manager-policy=static --memory-manager-policy=Static --reserved-memory=0:memory=1Gi";
    let (rig, devices, _server) = node(placement(2, flags).unwrap()).await;
    let pod = pod("p", "init sidecar,cpu=2,gpu=1 cpu=1");
    run(&devices, &pod).await;
    let sidecar = rig.listed(&pod).await;
    assert_eq!((sidecar.cpu_ids, sidecar.memory[0].size), (vec![1, 9], 1 << 20));
    assert_eq!(sidecar.devices[0].device_ids, ["d"]);
    let all = rig.lister().get_allocatable_resources(Empty {}).await.unwrap().into_inner();
    assert_eq!((all.cpu_ids.len(), all.memory[1].size, &all.devices[3]), (15, 7 << 30, &sidecar.devices[0]));
    for (name, containers) in [("p", Some(2)), ("q", None)] {
        let found = rig.lister().get(PodName { name: name.into(), namespace: String::new() }).await;
        assert_eq!(found.ok().map(|it| it.into_inner().pod.unwrap().containers.len()), containers);
    }
}

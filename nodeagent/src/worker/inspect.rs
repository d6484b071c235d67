//! Reads the state of one pod from the runtime, with two lists and one status call for each container.

use balsa_wire::cri as api;
use jiff::Timestamp;

use super::termination_message;
use crate::blocking;
use crate::pod::observed::{Container, Observed, Sandbox, State};
use crate::pod::{label, restart};
use crate::runtime::{Result, Runtime};

/// Asks the runtime. A status that it cannot give is an error; for a pod that `ends`, and of a dead sandbox, the list says
/// enough: what has no status must go all the same.
pub async fn observe(runtime: &dyn Runtime, pod_uid: &str, ends: bool) -> Result<Observed> {
    let mut observed = Observed::default();
    for listed in runtime.list_sandboxes(Some(pod_uid)).await? {
        let is_dead = listed.state() == api::PodSandboxState::SandboxNotready;
        match runtime.sandbox_status(&listed.id).await {
            Ok(status) => observed.sandboxes.push(sandbox(status)),
            Err(error) if error.is_not_found() => {}
            Err(_) if ends || is_dead => observed.sandboxes.push(listed_sandbox(listed)),
            Err(error) => return Err(error),
        }
    }
    for listed in runtime.list_containers(Some(pod_uid)).await? {
        match runtime.container_status(&listed.id).await {
            Ok(status) => {
                let status = with_termination_message(pod_uid, status).await;
                observed.containers.push(container(listed.pod_sandbox_id, status));
            }
            Err(error) if error.is_not_found() => {}
            Err(_) if ends => observed.containers.push(listed_container(listed)),
            Err(error) => return Err(error),
        }
    }
    observed.sandboxes.sort_by_key(|sandbox| std::cmp::Reverse(sandbox.attempt));
    observed.containers.sort_by_key(|container| std::cmp::Reverse((container.attempt, container.created_at)));
    Ok(observed)
}

async fn with_termination_message(pod_uid: &str, status: api::ContainerStatus) -> api::ContainerStatus {
    if status.state() != api::ContainerState::ContainerExited || was_cancelled(&status) {
        return status;
    }
    let uid = pod_uid.to_owned();
    blocking::run(move || api::ContainerStatus {
        message: termination_message::read(&uid, &status),
        ..status
    })
    .await
}

fn sandbox(status: api::PodSandboxStatus) -> Sandbox {
    let network = status.network.clone().unwrap_or_default();
    let others = network.additional_ips.into_iter().map(|ip| ip.ip);
    Sandbox {
        is_ready: status.state() == api::PodSandboxState::SandboxReady,
        attempt: status.metadata.map(|m| m.attempt).unwrap_or_default(),
        ips: std::iter::once(network.ip).chain(others).filter(|ip| !ip.is_empty()).collect(),
        id: status.id,
    }
}

fn listed_sandbox(listed: api::PodSandbox) -> Sandbox {
    Sandbox {
        is_ready: listed.state() == api::PodSandboxState::SandboxReady,
        attempt: listed.metadata.map(|m| m.attempt).unwrap_or_default(),
        ips: Vec::new(),
        id: listed.id,
    }
}

/// How it ended is not known; the reason and the code are stock's for that.
fn listed_container(listed: api::Container) -> Container {
    let status = api::ContainerStatus {
        id: listed.id,
        metadata: listed.metadata,
        state: listed.state,
        created_at: listed.created_at,
        exit_code: 137,
        reason: "ContainerStatusUnknown".to_owned(),
        image: listed.image,
        image_ref: listed.image_ref,
        labels: listed.labels,
        annotations: listed.annotations,
        ..Default::default()
    };
    container(listed.pod_sandbox_id, status)
}

fn container(sandbox_id: String, status: api::ContainerStatus) -> Container {
    let state = match status.state() {
        api::ContainerState::ContainerCreated => State::Created,
        api::ContainerState::ContainerRunning => State::Running,
        api::ContainerState::ContainerExited if was_cancelled(&status) => State::Created,
        api::ContainerState::ContainerExited => State::Exited,
        api::ContainerState::ContainerUnknown => State::Unknown,
    };
    let metadata = status.metadata.clone().unwrap_or_default();
    let name = status.labels.get(label::CONTAINER_NAME).cloned().unwrap_or(metadata.name);
    Container {
        name,
        attempt: metadata.attempt,
        state,
        created_at: time(status.created_at).unwrap_or(Timestamp::UNIX_EPOCH),
        started_at: time(status.started_at),
        finished_at: time(status.finished_at),
        exit_code: status.exit_code,
        message: status.message,
        image: status.image.clone().map(|image| image.image).unwrap_or_default(),
        hash: status.annotations.get(label::CONTAINER_HASH).cloned().unwrap_or_default(),
        round: status.annotations.get(restart::ROUND).and_then(|it| it.parse().ok()).unwrap_or_default(),
        user: status.user.and_then(|user| user.linux),
        recursive_read_only: status
            .mounts
            .into_iter()
            .filter(|it| it.recursive_read_only)
            .map(|it| it.container_path)
            .collect(),
        reason: status.reason,
        image_ref: status.image_ref,
        id: status.id,
        sandbox_id,
    }
}

/// The agent died while containerd prepared the process, which never ran. That must not fail a pod with `restartPolicy: Never`.
fn was_cancelled(status: &api::ContainerStatus) -> bool {
    status.reason == "StartError"
        && status.message.starts_with("failed to create containerd task")
        && status.message.contains("context canceled")
}

/// Zero and below mean "not yet": Go's zero time arrives as a negative number.
fn time(nanos: i64) -> Option<Timestamp> {
    if nanos <= 0 {
        return None;
    }
    Timestamp::from_nanosecond(i128::from(nanos)).ok()
}

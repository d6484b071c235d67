//! Finds a pod's namespace, processes and volumes through the container runtime, and acts on its containers.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use balsa_faults::{Action, Job, Process};
use balsa_wire::cri;
use balsa_wire::cri::runtime_service_client::RuntimeServiceClient;
use serde_json::Value;
use tonic::transport::{Channel, Endpoint};

use crate::api::strike::Order;
use crate::limits::PATIENCE;

pub struct Sandbox {
    pub network_namespace: PathBuf,
    runtime: RuntimeServiceClient<Channel>,
    id: String,
    pid: i32,
    has_ipv6: bool,
}

struct Container {
    id: String,
    pid: i32,
    mounts: Vec<cri::Mount>,
}

impl Sandbox {
    /// Checks the pod's namespace and network again, so that a wrong Strike cannot reach another tenant or the host.
    pub async fn find(socket: &Path, namespace: &str, uid: &str) -> Result<Self> {
        let url = format!("unix://{}", socket.to_string_lossy().trim_start_matches("unix://"));
        let channel = Endpoint::from_shared(url)?
            .timeout(PATIENCE)
            .connect()
            .await
            .context("reach the container runtime")?;
        let mut runtime = RuntimeServiceClient::new(channel);
        let labels = [("io.kubernetes.pod.uid", uid), ("io.kubernetes.pod.namespace", namespace)];
        let filter = cri::PodSandboxFilter {
            state: Some(cri::PodSandboxStateValue { state: cri::PodSandboxState::SandboxReady.into() }),
            label_selector: labels
                .into_iter()
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect(),
            ..Default::default()
        };
        let listed =
            answer(runtime.list_pod_sandbox(cri::ListPodSandboxRequest { filter: Some(filter) }).await)?
                .items;
        let is_it = |found: &cri::PodSandbox| {
            found.metadata.as_ref().is_some_and(|meta| meta.uid == uid && meta.namespace == namespace)
        };
        let id = listed.into_iter().find(is_it).context("the pod no longer runs")?.id;
        let found = answer(
            runtime
                .pod_sandbox_status(cri::PodSandboxStatusRequest {
                    pod_sandbox_id: id.clone(),
                    verbose: true,
                })
                .await,
        )?;
        let (info, pid) = details(found.info.get("info"))?;
        let mut namespaces = info["runtimeSpec"]["linux"]["namespaces"].as_array().into_iter().flatten();
        let path = namespaces.find(|one| one["type"] == "network").and_then(|one| one["path"].as_str());
        let network = found.status.and_then(|status| status.network).unwrap_or_default();
        let has_ipv6 =
            network.ip.contains(':') || network.additional_ips.iter().any(|other| other.ip.contains(':'));
        Ok(Self {
            network_namespace: path.context("the pod has no network of its own")?.into(),
            runtime,
            id,
            pid,
            has_ipv6,
        })
    }

    pub async fn is_alive(&self) -> bool {
        tokio::fs::try_exists(format!("/proc/{}", self.pid)).await.unwrap_or(true)
    }

    /// Network faults and a full volume belong to the sandbox, so they outlast the restart of a container.
    pub async fn job(&self, order: &Order, mut action: Action) -> Result<Job> {
        let mut processes = vec![(self.pid, self.id.clone())];
        match &mut action {
            Action::Network { .. } => {}
            Action::Suspend {} => anyhow::bail!("the Strike was sent to the wrong component"),
            Action::Fill { path } => {
                let mut mounts = self
                    .containers(&order.containers)
                    .await?
                    .into_iter()
                    .flat_map(|container| container.mounts);
                let own = format!("/pods/{}/volumes/", order.pod_uid);
                let mount = mounts.find(|mount| {
                    Path::new(&mount.container_path) == path
                        && !mount.readonly
                        && mount.host_path.contains(&own)
                });
                *path = mount
                    .context("no writable volume is mounted at that path; hostPath and subPath are left out")?
                    .host_path
                    .into();
            }
            Action::Pause {} | Action::Cpu { .. } | Action::Memory { .. } => {
                processes = self
                    .containers(&order.containers)
                    .await?
                    .into_iter()
                    .map(|one| (one.pid, one.id))
                    .collect();
            }
        }
        let processes =
            processes.iter().map(|(pid, id)| Process::of_container(*pid, id)).collect::<Result<_>>()?;
        Ok(Job {
            id: rand::random(),
            length: order.length,
            action,
            network_namespace: Some(self.network_namespace.clone()),
            has_ipv6: self.has_ipv6,
            processes,
        })
    }

    /// Returns the pids that ended.
    pub async fn kill(&self, names: &[String]) -> Result<Vec<i32>> {
        let kills = self.containers(names).await?.into_iter().map(|Container { id, pid, .. }| async move {
            answer(
                self.runtime
                    .clone()
                    .stop_container(cri::StopContainerRequest { container_id: id, timeout: 0 })
                    .await,
            )
            .map(|_| pid)
        });
        futures::future::try_join_all(kills).await
    }

    /// The output is left out, since those who may read an experiment need not have the right to run commands.
    pub async fn exec(&self, names: &[String], command: &[String], timeout: Duration) -> Result<()> {
        let container_id = self.running(names).await?.swap_remove(0);
        let request = cri::ExecSyncRequest {
            container_id,
            cmd: command.to_vec(),
            timeout: timeout.as_secs_f64().ceil() as i64,
        };
        let code = answer(self.runtime.clone().exec_sync(request).await)?.exit_code;
        ensure!(code == 0, "it exited with {code}");
        Ok(())
    }

    /// Returns at least one id.
    async fn running(&self, names: &[String]) -> Result<Vec<String>> {
        let state = Some(cri::ContainerStateValue { state: cri::ContainerState::ContainerRunning.into() });
        let filter =
            Some(cri::ContainerFilter { state, pod_sandbox_id: self.id.clone(), ..Default::default() });
        let mut listed =
            answer(self.runtime.clone().list_containers(cri::ListContainersRequest { filter }).await)?
                .containers;
        listed.retain(|one| one.metadata.as_ref().is_some_and(|meta| names.contains(&meta.name)));
        ensure!(!listed.is_empty(), "the container is not running");
        Ok(listed.into_iter().map(|one| one.id).collect())
    }

    async fn containers(&self, names: &[String]) -> Result<Vec<Container>> {
        let mut all = Vec::new();
        for id in self.running(names).await? {
            let found = answer(
                self.runtime
                    .clone()
                    .container_status(cri::ContainerStatusRequest { container_id: id.clone(), verbose: true })
                    .await,
            )?;
            all.push(Container {
                id,
                pid: details(found.info.get("info"))?.1,
                mounts: found.status.unwrap_or_default().mounts,
            });
        }
        Ok(all)
    }
}

fn answer<T>(response: Result<tonic::Response<T>, tonic::Status>) -> Result<T> {
    response
        .map(tonic::Response::into_inner)
        .map_err(|status| anyhow!("the container runtime says: {}", status.message()))
}

/// Reads the verbose part of a status, and the pid in it.
fn details(info: Option<&String>) -> Result<(Value, i32)> {
    let info: Value = info.and_then(|info| serde_json::from_str(info).ok()).unwrap_or_default();
    let pid = info["pid"].as_i64().and_then(|pid| i32::try_from(pid).ok()).filter(|pid| *pid > 1);
    Ok((info, pid.context("the container runtime does not tell the pod's processes")?))
}

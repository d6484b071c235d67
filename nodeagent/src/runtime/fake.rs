//! A runtime in memory: sandboxes and containers that "run" until a test says otherwise.
//!
//! Ids count up, so that a test's expectations are stable. `exit` ends a container; `fail` makes the next call of a
//! verb fail, `break_verb` every one; `calls` lists the changing verbs in order.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use balsa_wire::cri as api;
use futures::StreamExt;
use futures::stream::BoxStream;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_stream::wrappers::WatchStream;
use tonic::Code;

use super::{Error, Result, Runtime, Streams};
use crate::pod::label;

#[derive(Clone, Default)]
pub struct Fake {
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    next_id: u64,
    sandboxes: BTreeMap<String, api::PodSandboxStatus>,
    containers: BTreeMap<String, Held>,
    images: Vec<String>,
    failures: HashMap<&'static str, Error>,
    broken: HashSet<&'static str>,
    /// Lists of sandboxes, with which every look at a pod begins.
    looks: usize,
    calls: Vec<String>,
    exec_exit_code: i32,
    hangs: bool,
    delay: Duration,
    broken_sandbox: Option<String>,
    events: Option<watch::Sender<()>>,
}

struct Held {
    sandbox_id: String,
    status: api::ContainerStatus,
}

impl Fake {
    /// The next call of `verb` (a CRI name such as `RunPodSandbox`) fails.
    pub fn fail(&self, verb: &'static str, message: &str) {
        self.state.lock().failures.insert(verb, Error::new(verb, Code::Unknown, message));
    }

    /// Every call of `verb` fails from now on.
    pub fn break_verb(&self, verb: &'static str) {
        self.state.lock().broken.insert(verb);
    }

    /// How often sandboxes were listed. Beyond [`Self::MOST_LOOKS`] a list never comes: a test's paused clock goes on only when
    /// nobody is busy, so that a loop without a pause would never end.
    pub fn looks(&self) -> usize {
        self.state.lock().looks
    }

    pub const MOST_LOOKS: usize = 1000;

    /// The running container of this name ends.
    pub fn exit(&self, name: &str, exit_code: i32) {
        let mut state = self.state.lock();
        for held in state.containers.values_mut() {
            let is_named = held.status.metadata.as_ref().is_some_and(|m| m.name == name);
            if is_named && held.status.state() == api::ContainerState::ContainerRunning {
                finish(&mut held.status, exit_code);
            }
        }
    }

    /// Whether `Status` never answers.
    pub fn hang(&self, hangs: bool) {
        self.state.lock().hangs = hangs;
    }

    /// Changing verbs that are called from now on take this long.
    pub fn delay_changes(&self, delay: Duration) {
        self.state.lock().delay = delay;
    }

    /// This sandbox cannot be stopped.
    pub fn break_sandbox(&self, id: Option<&str>) {
        self.state.lock().broken_sandbox = id.map(str::to_owned);
    }

    /// Ends the present event streams. New ones carry only the events of [`Self::send_event`].
    pub fn offer_events(&self, is_offered: bool) {
        self.state.lock().events = is_offered.then(watch::Sender::default);
    }

    pub fn send_event(&self) {
        self.state.lock().events.iter().for_each(|events| events.send_replace(()));
    }

    /// The caller waits before and after the change, so that a test can drop it at either point.
    async fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let delay = self.state.lock().delay;
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        tokio::task::yield_now().await;
        let outcome = change(&mut self.state.lock());
        tokio::task::yield_now().await;
        outcome
    }

    /// How commands end from now on.
    pub fn exec_ends_with(&self, exit_code: i32) {
        self.state.lock().exec_exit_code = exit_code;
    }

    /// Changing verbs so far, such as `start c2 web`.
    pub fn calls(&self) -> Vec<String> {
        self.state.lock().calls.clone()
    }
}

fn finish(status: &mut api::ContainerStatus, exit_code: i32) {
    status.set_state(api::ContainerState::ContainerExited);
    status.exit_code = exit_code;
    status.reason = if exit_code == 0 { "Completed" } else { "Error" }.to_owned();
    status.finished_at = now_nanos();
}

fn now_nanos() -> i64 {
    i64::try_from(jiff::Timestamp::now().as_nanosecond()).unwrap_or(i64::MAX)
}

impl State {
    fn step(&mut self, verb: &'static str, call: Option<String>) -> Result<()> {
        if let Some(error) = self.failures.remove(verb) {
            return Err(error);
        }
        if self.broken.contains(verb) {
            return Err(Error::new(verb, Code::Unknown, "broken for good"));
        }
        self.calls.extend(call);
        Ok(())
    }

    fn id(&mut self, letter: char) -> String {
        self.next_id += 1;
        format!("{letter}{}", self.next_id)
    }

    fn container(&mut self, id: &str) -> Result<&mut Held> {
        let missing = || Error::new("ContainerStatus", Code::NotFound, format!("container {id} not found"));
        self.containers.get_mut(id).ok_or_else(missing)
    }
}

fn belongs(labels: &HashMap<String, String>, pod_uid: Option<&str>) -> bool {
    pod_uid.is_none_or(|uid| labels.get(label::POD_UID).is_some_and(|have| have == uid))
}

fn no_streams(verb: &'static str) -> Error {
    Error::new(verb, Code::Unimplemented, "the fake runtime has no streams")
}

#[async_trait]
impl Runtime for Fake {
    async fn version(&self) -> Result<api::VersionResponse> {
        Ok(api::VersionResponse {
            runtime_name: "fake".to_owned(),
            runtime_version: "1".to_owned(),
            ..Default::default()
        })
    }

    async fn status(&self) -> Result<Vec<api::RuntimeCondition>> {
        let hangs = self.state.lock().hangs;
        if hangs {
            std::future::pending::<()>().await;
        }
        self.state.lock().step("Status", None)?;
        let ready = |kind: &str| api::RuntimeCondition {
            r#type: kind.to_owned(),
            status: true,
            ..Default::default()
        };
        Ok(vec![ready("RuntimeReady"), ready("NetworkReady")])
    }

    async fn update_pod_cidr(&self, _pod_cidr: &str) -> Result<()> {
        Ok(())
    }

    async fn run_sandbox(&self, config: api::PodSandboxConfig, _handler: &str) -> Result<String> {
        self.change(|state| {
            state.step("RunPodSandbox", None)?;
            let id = state.id('s');
            state.calls.push(format!("sandbox {id}"));
            let address = format!("10.0.0.{}", state.next_id);
            let status = api::PodSandboxStatus {
                id: id.clone(),
                metadata: config.metadata,
                created_at: now_nanos(),
                network: Some(api::PodSandboxNetworkStatus { ip: address, ..Default::default() }),
                labels: config.labels,
                annotations: config.annotations,
                ..Default::default()
            };
            state.sandboxes.insert(id.clone(), status);
            Ok(id)
        })
        .await
    }

    async fn stop_sandbox(&self, id: &str) -> Result<()> {
        self.change(|state| {
            if state.broken_sandbox.as_deref() == Some(id) {
                return Err(Error::new("StopPodSandbox", Code::Unknown, "this sandbox is broken"));
            }
            state.step("StopPodSandbox", Some(format!("stop-sandbox {id}")))?;
            if let Some(sandbox) = state.sandboxes.get_mut(id) {
                sandbox.set_state(api::PodSandboxState::SandboxNotready);
            }
            for held in state.containers.values_mut().filter(|held| held.sandbox_id == id) {
                if held.status.state() == api::ContainerState::ContainerRunning {
                    finish(&mut held.status, 137);
                }
            }
            Ok(())
        })
        .await
    }

    async fn remove_sandbox(&self, id: &str) -> Result<()> {
        self.change(|state| {
            state.step("RemovePodSandbox", Some(format!("remove-sandbox {id}")))?;
            state.sandboxes.remove(id);
            state.containers.retain(|_, held| held.sandbox_id != id);
            Ok(())
        })
        .await
    }

    async fn sandbox_status(&self, id: &str) -> Result<api::PodSandboxStatus> {
        let mut state = self.state.lock();
        state.step("PodSandboxStatus", None)?;
        let missing = || Error::new("PodSandboxStatus", Code::NotFound, format!("sandbox {id} not found"));
        state.sandboxes.get(id).cloned().ok_or_else(missing)
    }

    async fn list_sandboxes(&self, pod_uid: Option<&str>) -> Result<Vec<api::PodSandbox>> {
        let looks = {
            let mut state = self.state.lock();
            state.looks += 1;
            state.looks
        };
        if looks > Self::MOST_LOOKS {
            std::future::pending::<()>().await;
        }
        let mut state = self.state.lock();
        state.step("ListPodSandbox", None)?;
        let listed = state.sandboxes.values().filter(|s| belongs(&s.labels, pod_uid));
        Ok(listed
            .map(|s| api::PodSandbox {
                id: s.id.clone(),
                metadata: s.metadata.clone(),
                state: s.state,
                created_at: s.created_at,
                labels: s.labels.clone(),
                annotations: s.annotations.clone(),
                runtime_handler: String::new(),
            })
            .collect())
    }

    async fn create_container(
        &self,
        sandbox_id: &str,
        config: api::ContainerConfig,
        _sandbox: api::PodSandboxConfig,
    ) -> Result<String> {
        self.change(|state| {
            state.step("CreateContainer", None)?;
            let id = state.id('c');
            let image = config.image.clone().unwrap_or_default();
            let status = api::ContainerStatus {
                id: id.clone(),
                metadata: config.metadata,
                created_at: now_nanos(),
                image_ref: image.image.clone(),
                image: Some(image),
                labels: config.labels,
                annotations: config.annotations,
                mounts: config.mounts,
                log_path: config.log_path,
                ..Default::default()
            };
            state.containers.insert(id.clone(), Held { sandbox_id: sandbox_id.to_owned(), status });
            Ok(id)
        })
        .await
    }

    async fn start_container(&self, id: &str) -> Result<()> {
        self.change(|state| {
            state.step("StartContainer", None)?;
            let held = state.container(id)?;
            held.status.set_state(api::ContainerState::ContainerRunning);
            held.status.started_at = now_nanos();
            let name = held.status.metadata.as_ref().map(|m| m.name.clone()).unwrap_or_default();
            state.calls.push(format!("start {id} {name}"));
            Ok(())
        })
        .await
    }

    async fn stop_container(&self, id: &str, grace: Duration) -> Result<()> {
        self.change(|state| {
            state.step("StopContainer", Some(format!("stop {id} {}s", grace.as_secs())))?;
            let held = state.container(id)?;
            if held.status.state() == api::ContainerState::ContainerRunning {
                finish(&mut held.status, 143);
            }
            Ok(())
        })
        .await
    }

    async fn remove_container(&self, id: &str) -> Result<()> {
        self.change(|state| {
            state.step("RemoveContainer", Some(format!("remove {id}")))?;
            state.containers.remove(id);
            Ok(())
        })
        .await
    }

    async fn list_containers(&self, pod_uid: Option<&str>) -> Result<Vec<api::Container>> {
        let mut state = self.state.lock();
        state.step("ListContainers", None)?;
        let listed = state.containers.values().filter(|held| belongs(&held.status.labels, pod_uid));
        Ok(listed
            .map(|held| api::Container {
                id: held.status.id.clone(),
                pod_sandbox_id: held.sandbox_id.clone(),
                metadata: held.status.metadata.clone(),
                image: held.status.image.clone(),
                image_ref: held.status.image_ref.clone(),
                state: held.status.state,
                created_at: held.status.created_at,
                labels: held.status.labels.clone(),
                annotations: held.status.annotations.clone(),
                ..Default::default()
            })
            .collect())
    }

    async fn container_status(&self, id: &str) -> Result<api::ContainerStatus> {
        let mut state = self.state.lock();
        state.step("ContainerStatus", None)?;
        Ok(state.container(id)?.status.clone())
    }

    async fn has_cdi(&self) -> Result<bool> {
        Ok(!self.state.lock().broken.contains("CDI"))
    }

    async fn reopen_log(&self, _id: &str) -> Result<()> {
        self.state.lock().step("ReopenContainerLog", None)
    }

    async fn container_stats(&self) -> Result<Vec<api::ContainerStats>> {
        Ok(Vec::new())
    }

    async fn exec_sync(
        &self,
        id: &str,
        command: &[String],
        _timeout: Duration,
    ) -> Result<api::ExecSyncResponse> {
        let mut state = self.state.lock();
        state.step("ExecSync", Some(format!("exec {id} {}", command.join(" "))))?;
        Ok(api::ExecSyncResponse { exit_code: state.exec_exit_code, ..Default::default() })
    }

    async fn exec_url(&self, _id: &str, _command: Vec<String>, _streams: Streams) -> Result<String> {
        Err(no_streams("Exec"))
    }

    async fn attach_url(&self, _id: &str, _streams: Streams) -> Result<String> {
        Err(no_streams("Attach"))
    }

    async fn port_forward_url(&self, _sandbox_id: &str, _ports: Vec<i32>) -> Result<String> {
        Err(no_streams("PortForward"))
    }

    async fn events(&self) -> Result<BoxStream<'static, Result<api::ContainerEventResponse>>> {
        let events = self.state.lock().events.as_ref().map(watch::Sender::subscribe);
        let events = events.ok_or_else(|| no_streams("GetContainerEvents"))?;
        Ok(WatchStream::from_changes(events).map(|()| Ok(Default::default())).boxed())
    }

    async fn image_status(&self, image: &str) -> Result<Option<api::Image>> {
        let mut state = self.state.lock();
        state.step("ImageStatus", None)?;
        let found = state.images.iter().find(|have| *have == image);
        Ok(found.map(|image| api::Image { id: image.clone(), ..Default::default() }))
    }

    async fn list_images(&self) -> Result<Vec<api::Image>> {
        let state = self.state.lock();
        let image = |name: &String| api::Image {
            id: name.clone(),
            repo_tags: vec![name.clone()],
            ..Default::default()
        };
        Ok(state.images.iter().map(image).collect())
    }

    async fn pull_image(
        &self,
        image: &str,
        _auth: Option<api::AuthConfig>,
        _sandbox: api::PodSandboxConfig,
    ) -> Result<String> {
        self.change(|state| {
            state.step("PullImage", Some(format!("pull {image}")))?;
            state.images.push(image.to_owned());
            Ok(image.to_owned())
        })
        .await
    }

    async fn remove_image(&self, image: &str) -> Result<()> {
        self.state.lock().images.retain(|have| have != image);
        Ok(())
    }

    async fn image_fs_used_bytes(&self) -> Result<u64> {
        Ok(0)
    }
}

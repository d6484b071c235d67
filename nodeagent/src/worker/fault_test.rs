//! The agent is killed at every step of a pod's life, and the runtime misbehaves. The runtime is the fake, the mounts are real.
//!
//! A step ends wherever the worker waits: before and after each changing call of the runtime, and at each piece of blocking work.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use balsa_wire::cri::{ContainerState, PodSandboxConfig};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::dispatch::{Dispatch, Sources};
use super::task::{Desired, Shared, Worker};
use super::worker_test;
use crate::api_link::Change;
use crate::observe::relist::Relist;
use crate::pod::label;
use crate::runtime::Runtime;
use crate::runtime::fake::Fake;
use crate::volume::mounts_test::in_own_namespace;
use crate::volume::testing::Api;

/// The state of the pod in the API when the next agent starts.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Fate {
    Kept,
    Deleted,
    Gone,
}

/// The part of a node that outlives an agent.
struct Machine {
    folder: PathBuf,
    runtime: Fake,
}

fn pod(fate: Fate) -> Arc<Pod> {
    let mounts = json!([
        { "name": "memory", "mountPath": "/memory" },
        { "name": "fields", "mountPath": "/fields" },
        { "name": "claim", "mountPath": "/claim", "subPath": "part" },
    ]);
    let pod = json!({
        "metadata": {
            "name": "p", "namespace": "default", "uid": "u1",
            "deletionTimestamp": (fate != Fate::Kept).then(|| Time(jiff::Timestamp::now())),
        },
        "spec": {
            "restartPolicy": "Never",
            "containers": [{ "name": "web", "image": "i", "volumeMounts": mounts }],
            "volumes": [
                { "name": "memory", "emptyDir": { "medium": "Memory" } },
                { "name": "fields", "downwardAPI": {} },
                { "name": "claim", "persistentVolumeClaim": { "claimName": "c" } },
            ],
        },
    });
    Arc::new(serde_json::from_value(pod).unwrap())
}

/// Every task that `work` has started dies with it.
fn in_one_process<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .build()
        .unwrap()
        .block_on(work)
}

impl Machine {
    fn new(folder: &Path) -> Self {
        std::fs::create_dir_all(folder.join("disk/part")).unwrap();
        std::fs::write(folder.join("disk/part/data"), "kept").unwrap();
        let runtime = Fake::default();
        runtime.offer_events(true);
        Self { folder: folder.into(), runtime }
    }

    fn shared(&self) -> Arc<Shared> {
        let link = Api::with_volume(json!({ "local": { "path": self.folder.join("disk") } }));
        worker_test::shared(&self.folder, &self.runtime, link)
    }

    /// Starts the pod and deletes it once it runs. `None`: the pod has ended within `steps`; otherwise whether it is deleted.
    async fn live(&self, mut steps: usize) -> Option<bool> {
        let desired = Desired { pod: pod(Fate::Kept), is_removed: false, target: None };
        let (worker, handle) = Worker::new(self.shared(), desired);
        let (mut worker, mut is_deleted) = (Box::pin(worker.run(CancellationToken::new())), false);
        std::future::poll_fn(|context| {
            if self.count("start ") > 0 && !std::mem::replace(&mut is_deleted, true) {
                handle.desired.send_modify(|desired| desired.pod = pod(Fate::Deleted));
            }
            steps -= 1;
            match worker.as_mut().poll(context) {
                Poll::Pending if steps == 0 => Poll::Ready(Some(is_deleted)),
                polled => polled.map(|()| None),
            }
        })
        .await
    }

    async fn start_agent(&self, fate: Fate) -> mpsc::Sender<Change> {
        let ((api, changes), (looks_in, looks)) = (mpsc::channel(8), mpsc::channel(8));
        let static_sets = mpsc::channel(1).1;
        let sources = Sources { changes, static_sets, looks, is_standalone: false, has_static_pods: false };
        tokio::spawn(Dispatch::new(self.shared(), sources).0.run(CancellationToken::new()));
        tokio::spawn(Relist::new(Arc::new(self.runtime.clone()), looks_in).0.run(CancellationToken::new()));
        if fate != Fate::Gone {
            api.send(Change::Pod(pod(fate))).await.unwrap();
        }
        api.send(Change::PodsSynced).await.unwrap();
        settle().await;
        api
    }

    fn count(&self, call: &str) -> usize {
        self.runtime.calls().iter().filter(|it| it.starts_with(call)).count()
    }

    async fn add_sandbox(&self, uid: &str) -> String {
        let labels = [(label::POD_UID.to_owned(), uid.to_owned())].into();
        self.runtime.run_sandbox(PodSandboxConfig { labels, ..Default::default() }, "").await.unwrap()
    }

    async fn census(&self) -> String {
        let table = std::fs::read_to_string("/proc/thread-self/mountinfo").unwrap();
        let below = format!("{}/kubelet", self.folder.display());
        let entries = |name| std::fs::read_dir(self.folder.join(name)).into_iter().flatten().count();
        let containers = self.runtime.list_containers(None).await.unwrap();
        format!(
            "sandboxes {}, running {}, mounts {}, folders {}, logs {}, data {}",
            self.runtime.list_sandboxes(None).await.unwrap().len(),
            containers.iter().filter(|it| it.state() == ContainerState::ContainerRunning).count(),
            table.lines().filter(|line| line.contains(&below)).count(),
            entries("kubelet/pods"),
            entries("logs"),
            std::fs::read_to_string(self.folder.join("disk/part/data")).unwrap_or_default(),
        )
    }
}

/// The paused clock moves only when no task and no blocking work can go on.
pub(super) async fn settle() {
    sleep(Duration::from_secs(15)).await;
}

const RUNNING: &str = "sandboxes 1, running 1, mounts 4, folders 1, logs 1, data kept";
const CLEAN: &str = "sandboxes 0, running 0, mounts 0, folders 0, logs 0, data kept";

#[test]
fn an_agent_that_is_killed_at_any_step_leaks_nothing_and_starts_nothing_twice() {
    for fate in [Fate::Kept, Fate::Deleted, Fate::Gone] {
        in_own_namespace(move |folder| {
            for steps in 1..200 {
                let machine = Machine::new(&folder.join(steps.to_string()));
                let is_deleted = in_one_process(machine.live(steps));
                if is_deleted.is_none_or(|is_deleted| is_deleted && fate == Fate::Kept) {
                    return assert!(steps > 8, "{fate:?}: only {steps} steps");
                }
                let case = format!("{fate:?} after step {steps}, {:?}", machine.runtime.calls());
                in_one_process(async {
                    let api = machine.start_agent(fate).await;
                    if fate == Fate::Kept {
                        assert_eq!(machine.census().await, RUNNING, "{case}");
                        api.send(Change::Pod(pod(Fate::Deleted))).await.unwrap();
                        settle().await;
                    }
                    assert_eq!(machine.census().await, CLEAN, "{case}");
                });
                assert!(machine.count("start ") <= 1 && machine.count("sandbox ") <= 1, "{case}");
                assert!(machine.runtime.looks() < 50, "{case}");
            }
            panic!("{fate:?}: the pod does not end");
        });
    }
}

#[test]
fn a_sandbox_that_appears_after_its_pod_has_ended_is_removed_and_a_foreign_one_stays() {
    in_own_namespace(|folder| {
        let machine = Machine::new(folder);
        in_one_process(async {
            machine.runtime.delay_changes(Duration::from_secs(3600));
            let api = machine.start_agent(Fate::Kept).await;
            api.send(Change::PodGone(pod(Fate::Gone))).await.unwrap();
            settle().await;
            assert_eq!(machine.census().await, CLEAN, "a call that hangs does not hold the pod");
            machine.runtime.delay_changes(Duration::ZERO);
            machine.add_sandbox("u1").await;
            machine.add_sandbox("foreign").await;
            machine.runtime.send_event();
            settle().await;
            assert_eq!(machine.runtime.calls()[2..], ["stop-sandbox s1", "remove-sandbox s1"]);
        });
    });
}

#[test]
fn a_deletion_lets_the_creation_of_a_sandbox_finish() {
    in_own_namespace(|folder| {
        let machine = Machine::new(folder);
        in_one_process(async {
            machine.runtime.delay_changes(Duration::from_secs(16));
            let api = machine.start_agent(Fate::Kept).await;
            machine.runtime.delay_changes(Duration::ZERO);
            api.send(Change::Pod(pod(Fate::Deleted))).await.unwrap();
            settle().await;
            assert_eq!((machine.count("remove-sandbox s1"), machine.count("start ")), (1, 0));
            assert_eq!(machine.census().await, CLEAN);
        });
    });
}

#[test]
fn a_sandbox_that_cannot_be_stopped_keeps_its_volumes_and_holds_up_no_other() {
    in_own_namespace(|folder| {
        let machine = Machine::new(folder);
        in_one_process(machine.start_agent(Fate::Kept));
        in_one_process(async {
            machine.runtime.break_sandbox(Some("s1"));
            machine.add_sandbox("u2").await;
            std::fs::create_dir(folder.join("kubelet/pods/u2")).unwrap();
            let _api = machine.start_agent(Fate::Gone).await;
            sleep(Duration::from_secs(600)).await;
            assert_eq!(machine.census().await, RUNNING.replace("running 1", "running 0"));
            assert!(machine.runtime.looks() < 120, "{} looks", machine.runtime.looks());
            machine.runtime.break_sandbox(None);
            settle().await;
            assert_eq!(machine.census().await, CLEAN);
        });
    });
}

//! Workers over the fake runtime, with a paused clock: whatever is broken, there are pauses between looks.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use parking_lot::Mutex;
use serde_json::json;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::image::Images;
use super::status_writer::status_writer;
use super::task::{Desired, Handle, Shared, Worker};
use crate::api_link::{ApiLink, Offline};
use crate::cgroup::{Driver, Hierarchy};
use crate::event;
use crate::pod::dns::ClusterDns;
use crate::pod::downward::NodeFacts;
use crate::pod::paths::Paths;
use crate::pod::resources::NodeResources;
use crate::pod::status::NodeSide;
use crate::pod::sysctls::Allowed;
use crate::runtime::fake::Fake;
use crate::volume::Volumes;

struct Running {
    runtime: Fake,
    handle: Handle,
    task: JoinHandle<()>,
    _folder: tempfile::TempDir,
}

fn pod() -> Pod {
    serde_json::from_value(json!({
        "metadata": { "name": "p", "namespace": "default", "uid": "u1" },
        "spec": { "containers": [{ "name": "web", "image": "i" }], "terminationGracePeriodSeconds": 1 },
    }))
    .unwrap()
}

pub(super) fn shared(folder: &std::path::Path, runtime: &Fake, link: Arc<dyn ApiLink>) -> Arc<Shared> {
    let (events, _) = event::recorder(link.clone(), "node");
    let (statuses, _) = status_writer(link.clone());
    let paths = Paths { root_dir: folder.join("kubelet"), pod_logs_dir: folder.join("logs") };
    let node = NodeFacts::default();
    let shared = Shared {
        policies: Default::default(),
        images: Images::new(Arc::new(runtime.clone()), link.clone(), events.clone()),
        devices: crate::devices::Devices::new(paths.clone(), link.clone(), Arc::new(runtime.clone())).into(),
        volumes: Volumes::new(paths.clone(), link.clone(), node.clone()),
        runtime: Arc::new(runtime.clone()),
        link,
        events,
        statuses,
        paths,
        dns: ClusterDns::default(),
        node,
        node_side: NodeSide::default(),
        resources: NodeResources { memory_bytes: 1, enforces_cpu_quota: true, kills_whole_container: false },
        cgroups: Hierarchy::Absent,
        cgroup_settings: Default::default(),
        cgroup_driver: Driver::Cgroupfs,
        settings: Default::default(),
        sysctls: Allowed::default(),
        network_problem: watch::channel(None).1,
        sandbox_slots: Semaphore::new(1),
        start_slots: Semaphore::new(1),
    };
    Arc::new(shared)
}

fn start() -> Running {
    let folder = tempfile::tempdir().unwrap();
    let runtime = Fake::default();
    let desired = Desired { pod: Arc::new(pod()), is_removed: false, target: None };
    let (worker, handle) = Worker::new(shared(folder.path(), &runtime, Arc::new(Offline)), desired);
    let task = tokio::spawn(worker.run(CancellationToken::new()));
    Running { runtime, handle, task, _folder: folder }
}

impl Running {
    async fn until_it_runs(&self) {
        while !self.runtime.calls().iter().any(|call| call.ends_with(" web")) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    fn change(&self, change: impl Fn(&mut Pod)) {
        self.handle.desired.send_modify(|desired| change(Arc::make_mut(&mut desired.pod)));
    }

    fn delete(&self) {
        self.change(|pod| pod.metadata.deletion_timestamp = Some(Time(Timestamp::now())));
    }
}

const MINUTE: Duration = Duration::from_secs(60);

/// One look a second for what is tried again and one for how it went; the start of the pod takes some more.
const LOOKS_A_MINUTE: usize = 130;

#[tokio::test(start_paused = true)]
async fn no_broken_verb_makes_a_worker_run_hot() {
    let verbs = [
        "ListPodSandbox",
        "PodSandboxStatus",
        "RunPodSandbox",
        "StopPodSandbox",
        "RemovePodSandbox",
        "ListContainers",
        "ContainerStatus",
        "CreateContainer",
        "StartContainer",
        "StopContainer",
        "ImageStatus",
        "PullImage",
    ];
    for verb in verbs {
        let new = start();
        new.runtime.break_verb(verb);
        // A change of the pod makes its volumes due at once.
        new.change(|pod| pod.metadata.generation = Some(2));
        tokio::time::sleep(MINUTE).await;
        assert!(new.runtime.looks() < LOOKS_A_MINUTE, "{verb}, starting: {} looks", new.runtime.looks());

        let ending = start();
        ending.until_it_runs().await;
        ending.runtime.break_verb(verb);
        ending.delete();
        tokio::time::sleep(MINUTE).await;
        assert!(ending.runtime.looks() < LOOKS_A_MINUTE, "{verb}, ending: {} looks", ending.runtime.looks());
    }
}

#[tokio::test(start_paused = true)]
async fn a_pod_whose_sandbox_has_no_status_goes_when_it_is_deleted() {
    for verb in ["PodSandboxStatus", "ContainerStatus"] {
        let pod = start();
        pod.until_it_runs().await;
        pod.runtime.break_verb(verb);
        pod.delete();
        tokio::time::timeout(MINUTE, pod.task)
            .await
            .unwrap_or_else(|_| panic!("{verb}: still there"))
            .unwrap();
        let calls = pod.runtime.calls();
        assert_eq!(
            calls[calls.len() - 3..],
            ["stop c2 2s", "stop-sandbox s1", "remove-sandbox s1"],
            "{verb}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_image_starts_whatever_the_restart_policy() {
    let pod = start();
    pod.change(|pod| pod.spec.as_mut().unwrap().restart_policy = Some("Never".to_owned()));
    pod.until_it_runs().await;
    let starts = || pod.runtime.calls().iter().filter(|call| call.ends_with(" web")).count();
    let before = starts();
    pod.change(|pod| pod.spec.as_mut().unwrap().containers[0].image = Some("new".to_owned()));
    tokio::time::sleep(MINUTE).await;
    assert_eq!(starts(), 2 * before, "{:?}", pod.runtime.calls());
}

/// Tells for each event the fields of the spans that it happens in.
#[derive(Default)]
struct Spans {
    fields: Mutex<Vec<String>>,
    entered: Mutex<Vec<u64>>,
    events: Arc<Mutex<Vec<String>>>,
}

impl tracing::Subscriber for Spans {
    fn enabled(&self, metadata: &tracing::Metadata<'_>) -> bool {
        // As `--log-level warn`, which `balsa up` has.
        *metadata.level() <= tracing::Level::WARN
    }
    fn new_span(&self, attributes: &tracing::span::Attributes<'_>) -> tracing::span::Id {
        let mut fields = self.fields.lock();
        fields.push(format!("{attributes:?}"));
        tracing::span::Id::from_u64(fields.len() as u64)
    }
    fn record(&self, _: &tracing::span::Id, _: &tracing::span::Record<'_>) {}
    fn record_follows_from(&self, _: &tracing::span::Id, _: &tracing::span::Id) {}
    fn event(&self, _: &tracing::Event<'_>) {
        let (fields, entered) = (self.fields.lock(), self.entered.lock());
        let around: Vec<&str> = entered.iter().map(|id| fields[*id as usize - 1].as_str()).collect();
        self.events.lock().push(around.join(" "));
    }
    fn enter(&self, span: &tracing::span::Id) {
        self.entered.lock().push(span.into_u64());
    }
    fn exit(&self, _: &tracing::span::Id) {
        self.entered.lock().pop();
    }
}

#[tokio::test(start_paused = true)]
async fn each_line_of_a_worker_carries_its_pod() {
    let spans = Spans::default();
    let events = spans.events.clone();
    // While only one subscriber exists, tracing lets a thread without it switch a span off for all threads.
    let _second = tracing::Dispatch::new(Spans::default());
    let _guard = tracing::subscriber::set_default(spans);
    let pod = start();
    pod.until_it_runs().await;
    pod.runtime.break_verb("StopContainer");
    pod.runtime.break_verb("ListPodSandbox");
    pod.delete();
    tokio::time::sleep(MINUTE).await;
    let events = events.lock().clone();
    assert!(!events.is_empty());
    for event in events {
        assert!(["default", "u1", "pod"].iter().all(|text| event.contains(text)), "{event:?}");
    }
}

//! Nothing waits for the wall clock to catch up after it was set back, and tokens are renewed in time.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, SystemTime};

use async_trait::async_trait;
use balsa_client::{Error, ObjectKey};
use k8s_openapi::api::authentication::v1::TokenRequest;
use serde_json::{Value, from_value, json};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::pulled_images::Record;
use super::task::{Desired, Handle, Worker};
use super::worker_test;
use crate::api_link::ApiLink;
use crate::host::mounts;
use crate::observe::signal::Signal;
use crate::runtime::fake::Fake;
use crate::{clock, limits};

const DAY: Duration = Duration::from_secs(86_400);
const MOMENT: Duration = Duration::from_millis(200);

/// Numbers its tokens. Its own clock is far ahead.
#[derive(Default)]
struct Issuer(AtomicUsize);

#[async_trait]
impl ApiLink for Issuer {
    async fn service_account_token(&self, _: &ObjectKey, _: &TokenRequest) -> Result<TokenRequest, Error> {
        let token = self.0.fetch_add(1, Ordering::Relaxed).to_string();
        Ok(from_value(json!({ "status": { "token": token, "expirationTimestamp": "2999-01-01T00:00:00Z" } }))
            .unwrap())
    }
}

struct Running {
    handle: Handle,
    folder: tempfile::TempDir,
}

impl Drop for Running {
    fn drop(&mut self) {
        mounts::unmount_below(self.folder.path()).unwrap();
    }
}

async fn start(runtime: &Fake, volumes: Value) -> Running {
    let folder = tempfile::tempdir().unwrap();
    let mounts = volumes.get(0).map(|volume| json!([{ "name": volume["name"], "mountPath": "/v" }]));
    let container = json!({
        "name": "web", "image": "i", "imagePullPolicy": "Always", "volumeMounts": mounts,
        "lifecycle": { "preStop": { "sleep": { "seconds": DAY.as_secs() } } },
    });
    let pod = json!({
        "metadata": { "name": "p", "namespace": "default", "uid": "u1" },
        "spec": { "containers": [container], "volumes": volumes, "terminationGracePeriodSeconds": DAY.as_secs() },
    });
    let desired = Desired { pod: Arc::new(from_value(pod).unwrap()), is_removed: false, target: None };
    let (worker, handle) =
        Worker::new(worker_test::shared(folder.path(), runtime, Arc::new(Issuer::default())), desired);
    tokio::spawn(worker.run(CancellationToken::new()));
    sleep(MOMENT).await;
    Running { handle, folder }
}

async fn set_clock_back() {
    clock::set_back(DAY);
    sleep(limits::RESYNC + MOMENT).await;
}

fn starts(runtime: &Fake) -> usize {
    runtime.calls().iter().filter(|call| call.starts_with("start ")).count()
}

#[tokio::test(start_paused = true)]
async fn a_token_is_replaced() {
    let source = json!({ "serviceAccountToken": { "path": "token", "expirationSeconds": 600 } });
    let pod = start(&Fake::default(), json!([{ "name": "v", "projected": { "sources": [source] } }])).await;
    let file = pod.folder.path().join("kubelet/pods/u1/volumes/kubernetes.io~projected/v/token");
    let token = || std::fs::read_to_string(&file).unwrap();
    sleep(limits::RESYNC * 2).await;
    assert_eq!(token(), "0");
    set_clock_back().await;
    assert_eq!(token(), "1");
    sleep(Duration::from_secs(600)).await;
    assert_eq!(token(), "2", "the issuer's clock postponed the renewal");
}

#[tokio::test(start_paused = true)]
async fn a_failed_step_is_tried_again() {
    for verb in ["RunPodSandbox", "PullImage", "CreateContainer"] {
        let runtime = Fake::default();
        runtime.fail(verb, "once");
        let _pod = start(&runtime, json!([])).await;
        assert_eq!(starts(&runtime), 0, "{verb}");
        set_clock_back().await;
        assert_eq!(starts(&runtime), 1, "{verb}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_crash_loop_goes_on() {
    let runtime = Fake::default();
    let pod = start(&runtime, json!([])).await;
    for _ in 0..2 {
        runtime.exit("web", 1);
        assert!(pod.handle.signals.send(Signal::Changed).await.is_ok());
        sleep(MOMENT).await;
    }
    assert_eq!(starts(&runtime), 2);
    set_clock_back().await;
    assert_eq!(starts(&runtime), 3);
}

#[tokio::test]
async fn an_unused_image_ages() {
    let folder = tempfile::tempdir().unwrap();
    let record = Record::under(folder.path());
    record.pulled("a").await;
    std::fs::File::open(record.folder.join("a")).unwrap().set_modified(SystemTime::now() + DAY).unwrap();
    assert_eq!(record.unused_for("a").await, Some(Duration::ZERO));
    assert!(record.unused_for("a").await > Some(Duration::ZERO));
}

#[tokio::test(start_paused = true)]
async fn a_token_is_renewed_during_a_long_grace_period() {
    let source = json!({ "serviceAccountToken": { "path": "token", "expirationSeconds": 600 } });
    let running =
        start(&Fake::default(), json!([{ "name": "v", "projected": { "sources": [source] } }])).await;
    let file = running.folder.path().join("kubelet/pods/u1/volumes/kubernetes.io~projected/v/token");
    running.handle.desired.send_modify(|desired| {
        let metadata = &mut Arc::make_mut(&mut desired.pod).metadata;
        metadata.deletion_timestamp = from_value(json!(clock::now() + DAY)).unwrap();
        metadata.generation = Some(2);
    });
    for expected in ["1", "2"] {
        sleep(Duration::from_secs(500)).await;
        assert_eq!(std::fs::read_to_string(&file).unwrap(), expected);
    }
}

//! The host name, `/etc/hosts` and the termination message of a pod, as the kubelet makes them.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use balsa_wire::cri::ContainerStatus;
use serde_json::{Value, from_value, json};
use tokio_util::sync::CancellationToken;

use super::task::{Desired, Worker};
use super::{termination_message, worker_test};
use crate::api_link::Offline;
use crate::pod::{hosts, label};
use crate::runtime::Runtime;
use crate::runtime::fake::Fake;

/// Returns the pod's container, if it has started within a minute.
async fn run(folder: &Path, spec: Value) -> Option<ContainerStatus> {
    let runtime = Fake::default();
    let pod = json!({ "metadata": { "name": "p", "namespace": "default", "uid": "u1" }, "spec": spec });
    let desired = Desired { pod: Arc::new(from_value(pod).unwrap()), is_removed: false, target: None };
    let (worker, _handle) = Worker::new(worker_test::shared(folder, &runtime, Arc::new(Offline)), desired);
    tokio::time::timeout(Duration::from_secs(60), worker.run(CancellationToken::new())).await.unwrap_err();
    let container = runtime.list_containers(None).await.unwrap().pop()?;
    Some(runtime.container_status(&container.id).await.unwrap())
}

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().mode() & 0o7777
}

#[tokio::test(start_paused = true)]
async fn a_host_name_must_fit_the_kernel() {
    // The rest of the name, `.s.default.svc.`, has 15 bytes.
    for (length, starts) in [(49, true), (50, false)] {
        let spec = json!({
            "hostname": "h".repeat(length), "subdomain": "s", "setHostnameAsFQDN": true,
            "containers": [{ "name": "web", "image": "i" }],
        });
        assert_eq!(run(tempfile::tempdir().unwrap().path(), spec).await.is_some(), starts, "{length}");
    }
}

#[tokio::test(start_paused = true)]
async fn other_users_cannot_enter_the_pods_folder() {
    let folder = tempfile::tempdir().unwrap();
    run(folder.path(), json!({ "containers": [{ "name": "web", "image": "i" }] })).await.unwrap();
    assert_eq!(mode(&folder.path().join("kubelet/pods/u1")), 0o750);
}

#[test]
fn every_user_can_read_the_hosts_file() {
    let private = tempfile::NamedTempFile::new().unwrap();
    hosts::write(private.path(), "new").unwrap();
    assert_eq!(mode(private.path()), 0o644);
}

#[tokio::test(start_paused = true)]
async fn the_termination_message_has_an_absolute_path_and_follows_the_runtimes_message() {
    for (given, expected) in [("tmp/bye", "/tmp/bye"), ("", "/dev/termination-log")] {
        let folder = tempfile::tempdir().unwrap();
        let container = json!({ "name": "web", "image": "i", "terminationMessagePath": given });
        let mut status = run(folder.path(), json!({ "containers": [container] })).await.unwrap();
        let file =
            status.mounts.iter().find(|mount| mount.container_path == expected).unwrap().host_path.clone();
        status.message = "killed".to_owned();
        status.exit_code = 1;
        status.annotations.insert(label::TERMINATION_MESSAGE_POLICY.into(), "FallbackToLogsOnError".into());
        assert_eq!(termination_message::read("u1", &status), "killed");
        std::fs::write(file, "goodbye").unwrap();
        assert_eq!(termination_message::read("u1", &status), "killed: goodbye");
    }
}

//! The agent against a driver that works, and against one that fails each call in each way.

use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;

use serde_json::json;

use super::report::{self, Absent};
use super::test_driver::TestDriver;
use super::wire::volume_capability::AccessType;
use crate::limits;
use crate::plugins::test_calls::Fault::{Lies, LosesAnswer, Refuses, Stalls};
use crate::pod::facts;
use crate::volume::testing::{Api, claiming, pod};
use crate::volume::{Volumes, entries};

struct Rig {
    folder: tempfile::TempDir,
    socket: PathBuf,
    api: Arc<Api>,
    driver: Arc<TestDriver>,
}

impl Rig {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("plugins_registry/test.sock");
        let secret = json!({ "namespace": "n", "name": "s" });
        let api = Api::with_volume(
            json!({ "csi": { "driver": "test", "volumeHandle": "h", "nodePublishSecretRef": secret } }),
        );
        api.patch("secret", json!({ "data": { "key": "b3Blbg==" } }));
        api.patch(
            "attachment",
            json!({ "status": { "attached": true, "attachmentMetadata": { "lun": "3" } } }),
        );
        Self { driver: TestDriver::serve(&socket), folder, socket, api }
    }

    /// A new life of the agent, which knows only the disk.
    async fn agent(&self) -> Volumes {
        let volumes = self.api.volumes(self.folder.path());
        std::mem::forget(volumes.registry(Vec::new()).register(&self.socket).await.unwrap());
        self.driver.calls.take();
        volumes
    }

    fn is_in_use(&self) -> bool {
        self.api.at("/node/status/volumesInUse") == json!(["kubernetes.io/csi/test^h"])
    }

    async fn assert_released(&self, volumes: &Volumes, uid: &str) {
        volumes.release(uid).await.unwrap();
        volumes.remove(uid).unwrap();
        assert!(!self.is_in_use() && entries(&volumes.paths.csi_staging().join("test")).unwrap().is_empty());
    }

    /// Lets the deadline pass if the driver stalls.
    async fn impatiently<T>(&self, work: impl Future<Output = T>) -> T {
        self.driver.calls.impatiently(limits::CSI_CALL, work).await
    }
}

#[tokio::test]
async fn a_driver_is_listed_while_it_is_registered() {
    let rig = Rig::new();
    let volumes = rig.api.volumes(rig.folder.path());
    for fault in [("plugin", Lies), ("plugin", Stalls), ("info", Lies), ("capabilities", Refuses)] {
        *rig.driver.calls.fault.lock() = Some(fault);
        assert!(
            rig.impatiently(volumes.registry(Vec::new()).register(&rig.socket)).await.is_err(),
            "{fault:?}"
        );
    }
    let registry = volumes.registry(Vec::new());
    tokio::select! {
        () = registry.run() => {}
        () = rig.driver.registered.notified() => {}
    }
    let entry = json!({ "name": "test", "nodeID": "id-1", "topologyKeys": ["test/zone"], "allocatable": { "count": 7 } });
    assert_eq!(rig.api.at("/csinode/spec/drivers"), json!([entry]));
    assert_eq!(rig.api.at("/node/metadata/labels"), json!({ "test/zone": "a" }));
    report::drivers(&volumes, Absent::Remove).await.unwrap();
    assert_eq!(rig.api.at("/csinode/spec/drivers"), json!([]));
    assert_eq!(rig.api.at("/node/metadata/annotations"), json!({}));
}

#[tokio::test]
async fn the_last_pod_unstages_also_after_a_restart() {
    for mode in ["Filesystem", "Block"] {
        let rig = Rig::new();
        rig.api.patch("volume", json!({ "spec": { "volumeMode": mode } }));
        let volumes = rig.agent().await;
        for uid in ["a", "b"] {
            assert!(volumes.mount(&claiming(uid), &[]).await.unwrap().paths["v"].join("data").exists());
        }
        let request = rig.driver.published.lock().clone();
        assert_eq!((&*request.publish_context["lun"], &*request.secrets["key"]), ("3", "open"));
        assert_eq!(
            matches!(request.volume_capability.unwrap().access_type, Some(AccessType::Block(_))),
            mode == "Block"
        );

        let volumes = rig.agent().await;
        assert!(volumes.remove("a").is_err(), "the tear-down was missed");
        volumes.release("a").await.unwrap();
        assert!(rig.is_in_use());
        rig.assert_released(&volumes, "b").await;
        assert_eq!(rig.driver.calls.take(), "unpublish, unpublish, unstage");
    }
}

#[tokio::test]
async fn every_fault_of_every_call_is_noticed_and_undone_by_the_next_agent() {
    for call in ["stage", "publish", "unpublish", "unstage"] {
        for fault in [Refuses, LosesAnswer, Lies, Stalls] {
            let rig = Rig::new();
            let volumes = rig.agent().await;
            *rig.driver.calls.fault.lock() = Some((call, fault));
            let is_mounted = rig.impatiently(volumes.mount(&claiming("a"), &[])).await.is_ok();
            assert_eq!(is_mounted, call.starts_with("un"), "{call} {fault:?}");
            if is_mounted {
                assert!(rig.impatiently(volumes.release("a")).await.is_err(), "{call} {fault:?}");
            }
            assert!(rig.is_in_use(), "{call} {fault:?}");
            rig.assert_released(&rig.agent().await, "a").await;
            assert_eq!(rig.driver.calls.take(), "unpublish, unstage", "{call} {fault:?}");
        }
    }
}

#[tokio::test]
async fn a_tear_down_waits_for_a_late_answer() {
    let (rig, pod) = (Rig::new(), claiming("a"));
    let volumes = rig.agent().await;
    *rig.driver.calls.fault.lock() = Some(("publish", Stalls));
    tokio::select! {
        _ = volumes.mount(&pod, &[]) => panic!("the driver has not answered"),
        () = rig.driver.calls.stalled.notified() => {}
    }
    assert!(futures::poll!(pin!(volumes.locks.hold("kubernetes.io/csi/test^h"))).is_pending());
    rig.driver.calls.resume.notify_one();
    rig.assert_released(&volumes, "a").await;
    assert_eq!(rig.driver.calls.take(), "stage, publish, unpublish, unstage");
}

#[tokio::test]
async fn the_driver_hears_nothing_of_a_volume_that_is_not_attached() {
    let rig = Rig::new();
    let volumes = rig.agent().await;
    rig.api.patch(
        "attachment",
        json!({ "status": { "attached": false, "attachError": { "message": "no slot" } } }),
    );
    tokio::time::pause();
    assert!(volumes.mount(&claiming("a"), &[]).await.unwrap_err().to_string().ends_with("no slot"));
    rig.assert_released(&volumes, "a").await;
    assert_eq!(rig.driver.calls.take(), "");
}

#[tokio::test]
async fn an_inline_volume_needs_the_drivers_consent_and_is_only_published() {
    let (rig, pod) = (Rig::new(), pod("a", json!({ "name": "v", "csi": { "driver": "test" } })));
    let volumes = rig.agent().await;
    assert!(volumes.mount(&pod, &[]).await.unwrap_err().to_string().contains("volumeLifecycleModes"));
    let spec =
        json!({ "volumeLifecycleModes": ["Ephemeral"], "podInfoOnMount": true, "requiresRepublish": true });
    rig.api.patch("driver", json!({ "spec": spec }));
    volumes.mount(&pod, &[]).await.unwrap();
    assert_eq!(rig.driver.published.lock().volume_context["csi.storage.k8s.io/ephemeral"], "true");
    for _ in 0..2 {
        volumes.refresh_csi(&pod, &facts::spec(&pod).volumes.as_ref().unwrap()[0]).await.unwrap();
        rig.assert_released(&volumes, "a").await;
    }
    assert_eq!(rig.driver.calls.take(), "publish, publish, unpublish");
}

#[tokio::test]
async fn a_failed_expansion_is_finished_while_the_pod_runs() {
    let (rig, pod) = (Rig::new(), claiming("a"));
    let volumes = rig.agent().await;
    rig.api.patch("volume", json!({ "spec": { "capacity": { "storage": "2Gi" } } }));
    rig.api.patch(
        "claim",
        json!({ "status": { "allocatedResourceStatuses": { "storage": "NodeResizePending" } } }),
    );
    *rig.driver.calls.fault.lock() = Some(("expand", LosesAnswer));
    volumes.mount(&pod, &[]).await.unwrap();
    for is_expanded in [true, false] {
        let volume = &facts::spec(&pod).volumes.as_ref().unwrap()[0];
        assert_eq!(volumes.refresh_csi(&pod, volume).await.unwrap(), is_expanded);
    }
    assert_eq!(rig.api.at("/claim/status/capacity/storage"), "2Gi");
    assert_eq!(rig.driver.calls.take(), "stage, publish, expand, expand");
}

#[tokio::test]
async fn statistics_are_cached_and_a_stalled_driver_holds_up_nothing() {
    let rig = Rig::new();
    let volumes = rig.agent().await;
    volumes.mount(&claiming("a"), &[]).await.unwrap();
    rig.driver.calls.take();
    let used = async || Vec::from_iter(volumes.usage(|_| true).await.iter().map(|it| it.space.used_bytes));
    while used().await.is_empty() {}
    assert_eq!((used().await, rig.driver.calls.take()), (vec![4], "stats".to_owned()));
    *rig.driver.calls.fault.lock() = Some(("stats", Stalls));
    tokio::time::pause();
    tokio::time::advance(limits::VOLUME_USAGE_AGE).await;
    assert_eq!(used().await, [4]);
    tokio::time::resume();
    rig.assert_released(&volumes, "a").await;
    assert!(used().await.is_empty());
}

#[tokio::test]
async fn a_full_node_corrects_its_limit_and_gives_the_pod_up() {
    let rig = Rig::new();
    let volumes = rig.agent().await;
    volumes.drivers.get("test").unwrap().limit.lock().0 = 9;
    report::drivers(&volumes, Absent::Keep).await.unwrap();
    let limit = || rig.api.at("/csinode/spec/drivers/0/allocatable/count");
    assert_eq!(limit(), 9);
    rig.api.patch("driver", json!({ "spec": { "nodeAllocatableUpdatePeriodSeconds": 10 } }));
    rig.api
        .patch("attachment", json!({ "status": { "attached": false, "attachError": { "errorCode": 8 } } }));
    assert!(volumes.mount(&claiming("p"), &[]).await.unwrap_err().reason.exceeds_attach_limit());
    assert_eq!(limit(), 7);
}

#[tokio::test]
async fn a_volume_for_one_pod_waits_until_that_is_gone() {
    let rig = Rig::new();
    rig.api.patch("volume", json!({ "spec": { "accessModes": ["ReadWriteOncePod"] } }));
    rig.agent().await.mount(&claiming("p"), &[]).await.unwrap();
    let volumes = rig.agent().await;
    assert!(
        volumes.mount(&claiming("q"), &[]).await.unwrap_err().to_string().contains("in use by another pod")
    );
    volumes.mount(&claiming("p"), &[]).await.unwrap();
    volumes.release("p").await.unwrap();
    volumes.mount(&claiming("q"), &[]).await.unwrap();
}

#[tokio::test]
async fn a_volume_is_mounted_with_one_selinux_label_at_a_time() {
    let rig = Rig::new();
    rig.api.patch("driver", json!({ "spec": { "seLinuxMount": true } }));
    let mut volumes = rig.agent().await;
    volumes.selinux_file_label = Some("u:r:t:s0".into());
    let [first, second] = ["s1", "s2"].map(|level| {
        let mut pod = json!(claiming(level));
        pod["spec"]["securityContext"] = json!({ "seLinuxOptions": { "level": level } });
        pod["spec"]["containers"] = json!([{ "volumeMounts": [{ "name": "v" }] }]);
        serde_json::from_value(pod).unwrap()
    });
    volumes.mount(&first, &[]).await.unwrap();
    assert!(format!("{:?}", volumes.mount(&second, &[]).await.err()).contains("conflicting SELinux"));
    volumes.release("s1").await.unwrap();
    volumes.mount(&second, &[]).await.unwrap();
    let access = rig.driver.published.lock().clone().volume_capability.unwrap().access_type;
    assert!(matches!(access, Some(AccessType::Mount(it)) if it.mount_flags == [r#"context="u:r:t:s2""#]));
}

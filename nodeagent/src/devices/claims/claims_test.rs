//! Resource claims against a driver on a real socket.

use k8s_openapi::api::core::v1::Pod;
use serde_json::{from_value, json};

use crate::devices::test_plugin::{DRIVER, GPU};
use crate::devices::testing::{Rig, cdi, equipped, until};
use crate::limits;
use crate::placement::Placement;
use crate::plugins::test_calls::Fault::{Lies, Refuses, Stalls};
use crate::plugins::test_calls::skip;

fn pod(uid: &str, claim: &str) -> Pod {
    let containers = json!([
        { "name": "all", "resources": { "claims": [{ "name": "gpu" }] } },
        { "name": "part", "resources": { "claims": [{ "name": "gpu", "request": "right" }] } },
        { "name": "none" },
    ]);
    let spec = json!({ "resourceClaims": [{ "name": "gpu", "resourceClaimName": claim }], "containers": containers });
    from_value(json!({ "metadata": { "uid": uid }, "spec": spec })).unwrap()
}

#[tokio::test]
async fn the_last_pod_unprepares_a_shared_claim_also_after_a_restart() {
    for version in ["v1.DRAPlugin", "v1beta1.DRAPlugin"] {
        let mut rig = Rig::new();
        let devices = rig.start(Placement::default()).await;
        let _server = rig.plug(version).await;
        for uid in ["p", "q"] {
            devices.prepare_claims(&pod(uid, "c")).await.unwrap();
        }
        let devices = rig.start(Placement::default()).await;
        rig.plugin.registered.notified().await;
        let configs = equipped(&devices, &pod("p", "c")).await.unwrap();
        assert_eq!(configs.iter().map(cdi).collect::<Vec<_>>(), ["left right/big", "right/big", ""]);
        assert_eq!(
            rig.listed(&pod("p", "c")).await.dynamic_resources[0].claim_resources[1].driver_name,
            DRIVER
        );
        devices.release("p").await.unwrap();
        assert_eq!(rig.plugin.calls.take(), "prepare c, prepare c");
        assert!(devices.prepare_claims(&pod("p", "next")).await.unwrap_err().contains("waits until"));
        devices.release("q").await.unwrap();
        devices.prepare_claims(&pod("p", "next")).await.unwrap();
        assert_eq!(rig.plugin.calls.take(), "unprepare c, prepare next");
    }
}

#[tokio::test]
async fn a_call_of_unknown_outcome_is_undone() {
    let mut rig = Rig::new();
    let mut devices = rig.start(Placement::default()).await;
    let _server = rig.plug("v1.DRAPlugin").await;
    for fault in [Refuses, Lies, Stalls] {
        rig.with_fault("prepare", fault, devices.prepare_claims(&pod("p", "c"))).await.unwrap_err();
        devices = rig.start(Placement::default()).await;
        rig.plugin.registered.notified().await;
        rig.with_fault("unprepare", fault, devices.release("p")).await.unwrap_err();
        devices.release("p").await.unwrap();
        assert_eq!(rig.plugin.calls.take(), "unprepare c", "{fault:?}");
        assert!(!rig.path("pods/p/devices.json").exists());
    }
}

#[tokio::test]
async fn a_deletion_waits_for_a_late_answer() {
    let (mut rig, pod) = (Rig::new(), pod("p", "c"));
    let devices = rig.start(Placement::default()).await;
    let _server = rig.plug("v1.DRAPlugin").await;
    *rig.plugin.calls.fault.lock() = Some(("prepare", Stalls));
    tokio::select! {
        early = devices.prepare_claims(&pod) => panic!("{early:?}"),
        () = rig.plugin.calls.stalled.notified() => {}
    }
    tokio::join!(devices.release("p"), async { rig.plugin.calls.resume.notify_one() }).0.unwrap();
    assert_eq!(rig.plugin.calls.take(), "prepare c, unprepare c");
}

#[tokio::test]
async fn a_claim_needs_its_driver_its_reservation_and_its_owner() {
    let mut rig = Rig::new();
    let devices = rig.start(Placement::default()).await;
    let _old = rig.plug("v1alpha3.DRAPlugin").await;
    assert!(rig.plugin.calls.take().contains("must support"));
    let extended = |uid: &str| {
        let mapping = json!({ "containerName": "main", "resourceName": GPU, "requestName": "left" });
        let status = json!({ "extendedResourceClaimStatus": { "resourceClaimName": "c", "requestMappings": [mapping] } });
        from_value(json!({ "metadata": { "uid": uid }, "spec": { "containers": [{ "name": "main" }] }, "status": status })).unwrap()
    };
    for (pod, expected) in [
        (pod("p", "c"), "not registered"),
        (pod("r", "c"), "not reserved"),
        (extended("q"), "not created for"),
    ] {
        assert!(devices.prepare_claims(&pod).await.unwrap_err().contains(expected), "{expected}");
    }
    assert!(devices.records.all().is_empty());
    let _server = rig.plug("v1.DRAPlugin").await;
    until(|| devices.drivers.get(DRIVER).is_ok()).await;
    devices.prepare_claims(&extended("p")).await.unwrap();
    assert_eq!(cdi(&equipped(&devices, &extended("p")).await.unwrap()[0]), "left");
}

#[tokio::test]
async fn only_the_slices_of_absent_drivers_are_wiped() {
    let mut rig = Rig::new();
    *rig.api.slices.lock() = vec![DRIVER, "never.example.com"];
    let devices = rig.start(Placement::default()).await;
    let server = rig.plug("v1.DRAPlugin").await;
    devices.prepare_claims(&pod("p", "c")).await.unwrap();
    skip(limits::PLUGIN_RETURN).await;
    until(|| *rig.api.slices.lock() == [DRIVER]).await;
    drop(server);
    until(|| devices.drivers.get(DRIVER).is_err()).await;
    assert_eq!(*rig.api.slices.lock(), [DRIVER]);
    skip(limits::PLUGIN_RETURN).await;
    until(|| rig.api.slices.lock().is_empty()).await;
}

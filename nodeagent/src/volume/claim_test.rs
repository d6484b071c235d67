//! Claims on folders and disks of the node. Real mounts are made in a mount namespace of the test's own.

use std::fs;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::Path;
use std::process::Command;

use serde_json::{from_value, json};

use super::mounts_test::in_own_namespace;
use super::provisioned;
use super::testing::{Api, claiming, pod};

/// The runtime's threads inherit the namespace.
fn with_mounts(test: impl AsyncFnOnce(&Path) + Send + 'static) {
    in_own_namespace(|root| {
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(test(root))
    });
}

#[tokio::test]
async fn a_pod_gets_only_the_volume_that_its_claim_holds() {
    let root = tempfile::tempdir().unwrap();
    let cases = [
        ("claim", json!({ "status": { "phase": "Pending" } }), "PVC is not bound"),
        ("claim", json!({ "metadata": { "uid": "namesake" } }), "bound to another claim"),
        ("claim", json!({ "metadata": { "deletionTimestamp": "2026-01-01T00:00:00Z" } }), "being deleted"),
        ("volume", json!({ "spec": { "nodeAffinity": { "required": {} } } }), "excludes this node"),
        ("volume", json!({ "spec": { "hostPath": null, "iscsi": {} } }), "type iscsi is not supported"),
    ];
    for (kind, patch, expected) in cases {
        let api = Api::with_volume(json!({ "hostPath": { "path": root.path() } }));
        let volumes = api.volumes(root.path());
        assert_eq!(volumes.mount(&claiming("a"), &[]).await.unwrap().paths["v"], root.path());
        api.patch(kind, patch);
        let error = volumes.mount(&claiming("a"), &[]).await.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
        let stranger = pod("a", json!({ "name": "v", "ephemeral": {} }));
        assert!(volumes.mount(&stranger, &[]).await.unwrap_err().to_string().contains("pod is not owner"));
    }
}

#[test]
fn a_provisioned_folder_outlives_its_pods_and_goes_only_if_it_is_ours_and_unused() {
    with_mounts(async |root| {
        let (data, foreign) = (root.join("local-volumes/pvc-1/data"), root.join("local-volumes/pvc-2/data"));
        let api = Api::with_volume(json!({ "local": { "path": data }, "mountOptions": ["noexec"] }));
        api.patch("volume", json!({ "metadata": { "annotations": { "pv.kubernetes.io/provisioned-by": "volumes.balsa.local" } } }));
        let volumes = api.volumes(root);
        let seen = volumes.mount(&claiming("a"), &[]).await.unwrap().paths["v"].clone();
        fs::create_dir_all(&foreign).unwrap();
        fs::write(seen.join("file"), "kept").unwrap();
        symlink(&foreign, seen.join("link")).unwrap();
        volumes.remove("a").unwrap();

        let mut grouped = claiming("b");
        grouped.spec.as_mut().unwrap().security_context = from_value(json!({ "fsGroup": 77 })).unwrap();
        volumes.mount(&grouped, &[]).await.unwrap();
        assert_eq!([&data.join("file"), &foreign].map(|path| path.metadata().unwrap().gid()), [77, 0]);

        for name in ["pvc-1", "pvc-2"] {
            let key = format!("reclaim.volumes.balsa.local/{name}");
            api.patch("node", json!({ "metadata": { "annotations": { key: "requested" } } }));
        }
        provisioned::answer(&volumes, "").await.unwrap();
        volumes.release("b").await.unwrap();
        assert!(data.join("file").exists());
        provisioned::answer(&volumes, "").await.unwrap();
        assert!(!data.parent().unwrap().exists() && foreign.exists());
    });
}

#[test]
fn a_disk_is_formatted_once() {
    with_mounts(async |root| {
        fs::File::create(root.join("disk")).unwrap().set_len(8 << 20).unwrap();
        let made = Command::new("losetup").args(["--find", "--show"]).arg(root.join("disk")).output();
        let Some(made) = made.ok().filter(|made| made.status.success()) else {
            return eprintln!("no loop device: the kernel was not asked");
        };
        let device = str::from_utf8(&made.stdout).unwrap().trim();
        // The kernel detaches the device when this handle is closed.
        let _handle = fs::File::open(device).unwrap();
        Command::new("losetup").args(["--detach", device]).status().unwrap();
        let api = Api::with_volume(json!({ "local": { "path": device } }));
        let volumes = api.volumes(root);
        for uid in ["first", "second"] {
            let file = volumes.mount(&claiming(uid), &[]).await.unwrap().paths["v"].join("file");
            assert_eq!(file.exists(), uid == "second");
            fs::write(file, "kept").unwrap();
            volumes.release(uid).await.unwrap();
        }
        api.patch("volume", json!({ "spec": { "volumeMode": "Block" } }));
        let container =
            from_value(json!({ "volumeDevices": [{ "name": "v", "devicePath": "/dev/v" }] })).unwrap();
        let mounted = volumes.mount(&claiming("raw"), &[]).await.unwrap();
        assert_eq!(mounted.devices_of(&container).unwrap()[0].host_path, device);
    });
}

#[test]
fn files_where_a_volume_should_be_mounted_are_never_deleted() {
    let root = tempfile::tempdir().unwrap();
    let volumes = Api::with_volume(json!({})).volumes(root.path());
    for (kind, stays) in
        [("empty-dir", false), ("secret", false), ("nfs", true), ("csi", true), ("new", true)]
    {
        let content = volumes.paths.volume(kind, &format!("kubernetes.io~{kind}"), "v").join("content");
        fs::create_dir_all(&content).unwrap();
        assert_eq!((volumes.remove(kind).is_err(), content.exists()), (stays, stays), "{kind}");
    }
}

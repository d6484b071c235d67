//! The sizes, modes and mount points of volumes, as the kubelet makes them.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Pod;
use nix::mount::{MsFlags, mount};
use nix::sys::stat::{Mode, umask};
use serde_json::{Value, from_value, json};

use super::Volumes;
use super::claim_test::with_mounts;
use super::testing::{Api, claiming};
use crate::api_link::Offline;
use crate::host::mounts;
use crate::pod::downward::NodeFacts;
use crate::pod::facts;
use crate::pod::paths::Paths;

const MIB: u64 = 1 << 20;

/// The node has 1 GiB for pods.
fn volumes(root: &Path) -> Volumes {
    let node = NodeFacts { allocatable_memory_bytes: 1 << 30, ..Default::default() };
    Volumes::new(Paths { root_dir: root.into(), pod_logs_dir: root.into() }, Arc::new(Offline), node)
}

fn pod(spec: Value) -> Pod {
    from_value(json!({ "metadata": { "name": "p", "uid": "u1" }, "spec": spec })).unwrap()
}

/// A volume that has the pod's name in a file at `path`.
fn with_file(name: &str, path: &str) -> Value {
    json!({ "name": name, "downwardAPI": { "items": [{ "path": path, "fieldRef": { "fieldPath": "metadata.name" } }] } })
}

fn mode_and_group(path: &Path) -> String {
    let found = path.metadata().unwrap();
    format!("{:o} {}", found.mode() & 0o7777, found.gid())
}

#[test]
fn a_volume_in_memory_is_as_large_as_its_smallest_limit() {
    with_mounts(async |root| {
        let volumes = volumes(root);
        for (size_limit, memory_limits, mebibytes) in [
            (None, &[Some("200Mi")][..], 200),
            (None, &[Some("200Mi"), Some("100Mi")], 300),
            (None, &[Some("200Mi"), None], 1024),
            (Some("10Mi"), &[Some("200Mi")], 10),
            (Some("500Mi"), &[Some("200Mi")], 200),
            (Some("0"), &[Some("200Mi")], 200),
            (Some("1Ti"), &[None], 1024),
        ] {
            let limited = |limit: &Option<&str>| json!({ "resources": { "limits": limit.map(|it| json!({ "memory": it })) } });
            let pod = pod(json!({
                "containers": memory_limits.iter().map(limited).collect::<Value>(),
                "volumes": [{ "name": "v", "emptyDir": { "medium": "Memory", "sizeLimit": size_limit } }],
            }));
            let found =
                nix::sys::statvfs::statvfs(&volumes.mount(&pod, &[]).await.unwrap().paths["v"]).unwrap();
            assert_eq!(
                found.blocks() * found.fragment_size() / MIB,
                mebibytes,
                "{size_limit:?} {memory_limits:?}"
            );
            volumes.remove("u1").unwrap();
        }
    });
}

#[test]
fn a_restarted_agent_keeps_the_mode_that_a_pod_gave_its_empty_dir() {
    with_mounts(async |root| {
        for (medium, first) in [("", "2777 77"), ("Memory", "3777 77")] {
            let volume = json!({ "name": "v", "emptyDir": { "medium": medium } });
            let pod = pod(json!({ "securityContext": { "fsGroup": 77 }, "volumes": [volume] }));
            let path = volumes(root).mount(&pod, &[]).await.unwrap().paths["v"].clone();
            assert_eq!(mode_and_group(&path), first);
            fs::set_permissions(&path, Permissions::from_mode(0o700)).unwrap();
            volumes(root).mount(&pod, &[]).await.unwrap();
            assert_eq!(mode_and_group(&path), "700 77");
            volumes(root).remove("u1").unwrap();
        }
    });
}

#[test]
fn modes_follow_fs_group_and_not_the_umask() {
    with_mounts(async |root| {
        // A thread with its own mount namespace has its own umask.
        umask(Mode::from_bits_truncate(0o077));
        let optional = json!({ "name": "map", "configMap": { "name": "absent", "optional": true } });
        for (group, expected) in [
            (None, ["777 0", "1777 0", "755 0", "755 0", "644 0"]),
            (Some(77), ["2777 77", "3777 77", "2755 77", "2755 77", "644 77"]),
        ] {
            let pod = pod(
                json!({ "securityContext": { "fsGroup": group }, "volumes": [optional, with_file("v", "a/b")] }),
            );
            let paths = volumes(root).mount(&pod, &[]).await.unwrap().paths;
            let found = [("map", ""), ("v", ""), ("v", "..data"), ("v", "a"), ("v", "a/b")];
            assert_eq!(found.map(|(name, path)| mode_and_group(&paths[name].join(path))), expected);
            volumes(root).remove("u1").unwrap();
        }
    });
}

#[test]
fn paths_of_items_are_cleaned() {
    with_mounts(async |root| {
        let volumes = volumes(root);
        for path in ["./a/b", "a//b", "a/./b/"] {
            let pod = pod(json!({ "volumes": [with_file("v", path)] }));
            let volume = volumes.mount(&pod, &[]).await.unwrap().paths["v"].clone();
            let version = volume.join("..data").read_link().unwrap();
            volumes.refresh(&pod, &[]).await.unwrap();
            assert_eq!(volume.join("..data").read_link().unwrap(), version, "{path}");
            assert_eq!(fs::read_to_string(volume.join("a/b")).unwrap(), "p", "{path}");
            volumes.remove("u1").unwrap();
        }
        for path in [".", "/a", "a/../b", "./..data"] {
            let error =
                volumes.mount(&pod(json!({ "volumes": [with_file("v", path)] })), &[]).await.unwrap_err();
            assert!(error.to_string().contains("invalid path"), "{path}: {error}");
        }
    });
}

#[test]
fn volumes_inside_a_read_only_volume_get_mount_points() {
    with_mounts(async |root| {
        let pod = pod(json!({
            "volumes": [with_file("outer", "own"), with_file("inner", "key"), { "name": "scratch", "emptyDir": {} }],
            "containers": [{ "name": "web", "volumeMounts": [
                { "name": "scratch", "mountPath": "/etc/app/tls/live/cache" },
                { "name": "outer", "mountPath": "/etc/app/" },
                { "name": "inner", "mountPath": "etc/app/tls/live" },
                { "name": "inner", "mountPath": "/etc/app/file", "subPath": "key" },
                { "name": "inner", "mountPath": "/etc/app/own", "subPath": "key" },
                { "name": "scratch", "mountPath": "/etc/app/../beside" },
                { "name": "scratch", "mountPath": "/etc/application" },
            ] }],
        }));
        let volumes = volumes(root);
        let mounted = volumes.mount(&pod, &[]).await.unwrap();
        for _start in 0..2 {
            volumes.bind(&pod, &facts::containers(&pod)[0], &mounted, &Default::default()).unwrap();
            volumes.refresh(&pod, &[]).await.unwrap();
        }
        let outer = &mounted.paths["outer"];
        assert!(outer.join("file").is_file() && outer.join("own").is_symlink());
        assert_eq!(outer.join("tls/live").read_dir().unwrap().count(), 0);
        assert_eq!(outer.read_dir().unwrap().count(), 5, "also ..data and its target");
        assert!(mounted.paths["inner"].join("cache").is_dir() && !outer.with_file_name("beside").exists());
    });
}

#[test]
fn a_file_that_refuses_fs_group_does_not_hold_the_pod_up() {
    with_mounts(async |root| {
        let disk = root.join("disk");
        fs::create_dir(&disk).unwrap();
        let [fixed, plain] = ["fixed", "plain"].map(|name| disk.join(name));
        [&fixed, &plain].into_iter().try_for_each(|file| fs::write(file, "")).unwrap();
        let volumes = Api::with_volume(json!({ "local": { "path": disk } })).volumes(root);
        let mut pod = claiming("a");
        let seen = volumes.mount(&pod, &[]).await.unwrap().paths["v"].join("fixed");
        mounts::bind(&fixed, &seen).unwrap();
        let read_only = MsFlags::MS_BIND | MsFlags::MS_REMOUNT | MsFlags::MS_RDONLY;
        mount(None::<&str>, &seen, None::<&str>, read_only, None::<&str>).unwrap();

        pod.spec.as_mut().unwrap().security_context = from_value(json!({ "fsGroup": 77 })).unwrap();
        volumes.mount(&pod, &[]).await.unwrap();
        assert_eq!([&fixed, &plain, &disk].map(|path| path.metadata().unwrap().gid()), [0, 77, 77]);
    });
}

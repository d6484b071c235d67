//! Only NotFound means absent. A link to itself stands for a file that cannot be read, which also works for root.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::sync::Arc;

use balsa_client::{Client, ClientConfig, Credential};
use k8s_openapi::api::core::v1::Pod;
use serde_json::{from_value, json};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::api_link::{self, ApiLink, Offline};
use crate::config::NodeConfig;
use crate::host::mounts;
use crate::pod::facts;
use crate::pod::paths::Paths;
use crate::volume::payload::File;
use crate::volume::{Volumes, atomic};
use crate::worker::env::{self, EnvInput};
use crate::worker::static_pods;

/// A link to a server that accepts connections and never answers.
fn silent_link() -> (Arc<dyn ApiLink>, impl Sized) {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let server = format!("https://{}", listener.local_addr().unwrap());
    let ca = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap().cert.pem();
    let config = ClientConfig::new(&server, ca.into_bytes(), Credential::Token("t".to_owned()), "test");
    let (link, tasks, changes) = api_link::connect(Client::new(config).unwrap(), "node");
    (Arc::new(link), (listener, tasks, changes))
}

fn paths(root: &Path) -> Paths {
    Paths { root_dir: root.into(), pod_logs_dir: root.into() }
}

#[tokio::test(start_paused = true)]
async fn the_files_of_an_optional_object_stay_while_the_api_server_is_silent() {
    let (root, (link, _server)) = (tempfile::tempdir().unwrap(), silent_link());
    let (paths, optional) = (paths(root.path()), json!({ "name": "o", "optional": true }));
    let volumes = Volumes::new(paths.clone(), link, Default::default());
    for (kind, source) in [
        ("kubernetes.io~secret", json!({ "name": "v", "secret": { "secretName": "o", "optional": true } })),
        ("kubernetes.io~configmap", json!({ "name": "v", "configMap": optional })),
        (
            "kubernetes.io~projected",
            json!({ "name": "v", "projected": { "sources": [{ "secret": optional }] } }),
        ),
    ] {
        let folder = paths.volume("u1", kind, "v");
        fs::create_dir_all(&folder).unwrap();
        let file = File { content: b"kept".to_vec(), mode: 0o644, owner: None };
        atomic::write(&folder, &[("key".to_owned(), file)].into(), None).unwrap();
        let pod =
            from_value(json!({ "metadata": { "uid": "u1" }, "spec": { "volumes": [source] } })).unwrap();
        let error = volumes.refresh(&pod, &[]).await.unwrap_err().to_string();
        assert!(error.contains("failed to sync"), "{error}");
        assert_eq!(fs::read(folder.join("key")).unwrap(), b"kept");
    }
}

#[tokio::test(start_paused = true)]
async fn no_container_starts_without_its_variables_while_the_api_server_is_silent() {
    let (link, _server) = silent_link();
    let optional = json!({ "name": "o", "key": "k", "optional": true });
    // Only a static pod goes on without the Services.
    for (source, container, starts) in [
        ("api", json!({}), false),
        ("file", json!({}), true),
        ("file", json!({ "envFrom": [{ "secretRef": optional }] }), false),
        ("file", json!({ "envFrom": [{ "configMapRef": optional }] }), false),
        ("file", json!({ "env": [{ "name": "V", "valueFrom": { "secretKeyRef": optional } }] }), false),
        ("file", json!({ "env": [{ "name": "V", "valueFrom": { "configMapKeyRef": optional } }] }), false),
    ] {
        let pod: Pod =
            from_value(json!({ "metadata": { "annotations": { facts::CONFIG_SOURCE: source } } })).unwrap();
        let spec = from_value(container.clone()).unwrap();
        let input = EnvInput { pod: &pod, container: &spec, facts: &Default::default(), pod_ips: &[] };
        assert_eq!(env::environment(link.as_ref(), &input).await.is_ok(), starts, "{source} {container}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_static_pod_stays_while_its_manifest_cannot_be_read() {
    let folder = tempfile::tempdir().unwrap();
    let (manifest, staged) = (folder.path().join("manifests/a.yaml"), folder.path().join("staged"));
    fs::create_dir(folder.path().join("manifests")).unwrap();
    fs::write(&manifest, "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: a}]}}")
        .unwrap();
    let (sender, mut sets) = mpsc::channel(1);
    tokio::spawn(static_pods::run(
        folder.path().join("manifests"),
        "n".into(),
        sender,
        CancellationToken::new(),
    ));
    let first = sets.recv().await.unwrap();
    assert_eq!(first.len(), 1);
    fs::write(&manifest, "spec: [").unwrap();
    assert_eq!(sets.recv().await.unwrap(), first);
    for target in [folder.path().join("unmounted"), manifest.clone()] {
        symlink(target, &staged).unwrap();
        fs::rename(&staged, &manifest).unwrap();
        // One set may be in the channel already, and one on its way.
        for _ in 0..3 {
            assert_eq!(sets.recv().await.unwrap(), first);
        }
    }
    fs::remove_file(&manifest).unwrap();
    while !sets.recv().await.unwrap().is_empty() {}
}

#[tokio::test]
async fn a_folder_that_cannot_be_read_is_not_taken_for_an_empty_one() {
    let root = tempfile::tempdir().unwrap();
    let config = NodeConfig::in_data_dir(root.path());
    let paths = config.paths();
    fs::create_dir_all(&paths.root_dir).unwrap();
    symlink(paths.pods(), paths.pods()).unwrap();
    let volumes = Volumes::new(paths.clone(), Arc::new(Offline), Default::default());
    assert!(volumes.release("u1").await.is_err() && volumes.remove("u1").is_err());
    assert!(
        mounts::is_mount_point(&paths.pod("u1")).is_err() && mounts::unmount_below(&paths.pod("u1")).is_err()
    );
    assert!(
        crate::cgroup::root::claim(&config.paths(), config.cgroup_driver, &config.resources.cgroups.root)
            .is_err()
    );
}

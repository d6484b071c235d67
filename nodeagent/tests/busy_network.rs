//! A real containerd whose network namespaces are held by another mount, as after `ip netns add`: sandboxes go all the same,
//! and their addresses with them.
//!
//! Everything is in a mount and a network namespace of the test's own, with its own `/run`. Needs root, containerd and the
//! CNI plugins; `./dev test` sees to all.

#![allow(clippy::unwrap_used)]

use std::path::Path;

use balsa_nodeagent::runtime::containerd::{Config, Containerd};
use balsa_nodeagent::runtime::{Runtime, cri::Cri};
use balsa_wire::cri::{PodSandboxConfig, PodSandboxMetadata};
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use serde_json::json;

fn bind(from: &str, to: &str, flags: MsFlags) {
    mount(Some(from), to, None::<&str>, flags, None::<&str>).unwrap();
}

/// Whoever is started from this thread is in its namespaces, too.
fn enter_own_namespaces() {
    unshare(CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWNET).unwrap();
    bind("none", "/", MsFlags::MS_REC | MsFlags::MS_PRIVATE);
    mount(Some("run"), "/run", Some("tmpfs"), MsFlags::empty(), None::<&str>).unwrap();
}

fn write_network(config: &Config, leases: &Path) {
    let network = json!({ "cniVersion": "0.4.0", "name": "test", "plugins": [{
        "type": "ptp",
        "ipam": { "type": "host-local", "dataDir": leases, "ranges": [[{ "subnet": "10.250.0.0/24" }]] },
    }] });
    std::fs::create_dir_all(&config.cni_conf_dir).unwrap();
    std::fs::write(config.cni_conf_dir.join("10-test.conflist"), network.to_string()).unwrap();
}

/// host-local keeps one file for each address that is taken.
fn addresses(leases: &Path) -> usize {
    let files = std::fs::read_dir(leases.join("test")).into_iter().flatten().flatten();
    files.filter(|file| file.file_name().to_string_lossy().starts_with("10.250.")).count()
}

async fn run() {
    let folder = tempfile::Builder::new().prefix("balsa-bn").tempdir().unwrap();
    let (config, leases) = (Config::under(folder.path()), folder.path().join("leases"));
    write_network(&config, &leases);
    let containerd = Containerd::start(config).await.unwrap();
    let runtime = Cri::new(&containerd.socket());
    let mut sandboxes = Vec::new();
    for name in ["one", "two"] {
        let metadata = PodSandboxMetadata {
            name: name.to_owned(),
            uid: name.to_owned(),
            namespace: "default".to_owned(),
            attempt: 0,
        };
        let sandbox = PodSandboxConfig { metadata: Some(metadata), ..PodSandboxConfig::default() };
        sandboxes.push(runtime.run_sandbox(sandbox, "").await.unwrap());
    }
    assert_eq!(addresses(&leases), 2);
    // The first thing that `ip netns add` does.
    bind("/run/netns", "/run/netns", MsFlags::MS_BIND | MsFlags::MS_REC);
    for id in &sandboxes {
        runtime.stop_sandbox(id).await.unwrap();
        runtime.sandbox_status(id).await.unwrap();
        runtime.remove_sandbox(id).await.unwrap();
    }
    assert_eq!((addresses(&leases), runtime.list_sandboxes(None).await.unwrap().len()), (0, 0));
    containerd.stop().await;
}

#[test]
fn a_busy_network_namespace_does_not_hold_its_pod() {
    assert!(nix::unistd::geteuid().is_root(), "this test needs root: it starts containerd");
    let worker = std::thread::spawn(|| {
        enter_own_namespaces();
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(run());
    });
    worker.join().unwrap();
}

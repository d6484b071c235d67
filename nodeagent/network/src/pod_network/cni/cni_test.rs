//! The calls that plugins get, recorded by shell scripts in their place.

use std::fs;
use std::path::Path;
use std::process::Command;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use super::attachment::Attachment;
use super::chain::Chain;
use super::collect;
use super::folders::Folders;
use super::lease::Lease;

/// It reports its own file name as its version.
const PLUGIN: &str = r#"#!/bin/sh
cd "$CNI_PATH"
[ $CNI_COMMAND = VERSION ] && echo "{\"supportedVersions\": [\"${0##*/}\"]}" && exit
echo $CNI_COMMAND ${0##*/} $CNI_CONTAINERID $CNI_ARGS >> calls
cat > request
! cat failure 2> /dev/null
"#;

fn network(name: &str, version: &str) -> Value {
    let plugins = json!([{"type": "1.0.0", "capabilities": {"portMappings": true}}, {"type": "1.1.0"}]);
    json!({"name": name, "cniVersion": version, "plugins": plugins})
}

/// The cache has the sandbox `alive`, whose namespace exists, and the sandbox `gone`.
fn install(root: &Path, network: &Value) -> Folders {
    fs::write(root.join("script"), PLUGIN).unwrap();
    // Another process writes the programs: a file that this one holds open while a test forks could not be run.
    for name in ["1.0.0", "1.1.0"] {
        assert!(Command::new("install").args(["script", name]).current_dir(root).status().unwrap().success());
    }
    fs::write(root.join("10.conflist"), network.to_string()).unwrap();
    let name = network["name"].as_str().unwrap();
    for (id, namespace) in [("alive", "script"), ("gone", "missing")] {
        let record = json!({
            "containerId": id, "ifName": "eth0", "networkName": name, "cniArgs": [["A", "1"], ["B", "2"]],
            "config": BASE64_STANDARD.encode(network.to_string()), "capabilityArgs": {"portMappings": [], "dns": {}},
            "result": {"interfaces": [{"name": "eth0", "sandbox": root.join(namespace)}]},
        });
        fs::write(root.join(format!("{name}-{id}-eth0")), record.to_string()).unwrap();
    }
    let root = || root.to_owned();
    Folders {
        conf_dir: root(),
        bin_dirs: vec![root()],
        state_dir: root(),
        cache_dir: root(),
        links_dir: None,
    }
}

fn calls(root: &Path) -> String {
    fs::read_to_string(root.join("calls")).unwrap_or_default().trim().replace('\n', ", ")
}

fn last_request(root: &Path) -> Value {
    serde_json::from_slice(&fs::read(root.join("request")).unwrap()).unwrap()
}

#[tokio::test]
async fn versions_decide_which_verbs_a_plugin_gets() {
    let checks = "CHECK 1.0.0 alive A=1;B=2, CHECK 1.1.0 alive A=1;B=2";
    let all = format!("STATUS 1.1.0, GC 1.1.0, {checks}");
    let mut disabled = network("other", "1.1.0");
    (disabled["disableGC"], disabled["disableCheck"]) = (json!(true), json!(true));
    for (network, expected) in [
        (network("other", "0.3.1"), ""),
        (network("other", "1.0.0"), checks),
        (network("other", "1.1.0"), &all),
        (network("balsa", "0.4.0"), &all),
        (disabled, "STATUS 1.1.0"),
    ] {
        let root = tempfile::tempdir().unwrap();
        let folders = install(root.path(), &network);
        if let Some(chain) = Chain::of_version_1_1(&folders).await {
            chain.status().await.and(chain.collect(&[]).await).unwrap();
        }
        let alive = &Attachment::list(root.path(), network["name"].as_str().unwrap()).await.unwrap()[0];
        Chain::of(alive, &folders).unwrap().check(alive).await.unwrap();
        assert_eq!(calls(root.path()), expected, "{network}");
    }
}

#[tokio::test]
async fn only_sandboxes_that_are_gone_are_collected() {
    let folder = tempfile::tempdir().unwrap();
    let (root, sandboxes) = (folder.path(), ["listed".to_owned()].into());
    let folders = install(root, &network("balsa", "0.4.0"));
    fs::create_dir(root.join("balsa")).unwrap();
    for (name, id) in
        [("10.0.0.2", "listed"), ("10.0.0.3", "alive"), ("10.0.0.4", "gone"), ("fd00::5", ""), ("lock", "")]
    {
        fs::write(root.join("balsa").join(name), format!("{id}\r\neth0")).unwrap();
    }
    let chain = Chain::of_version_1_1(&folders).await.unwrap();
    let unreadable = root.join("balsa-unreadable-eth0");
    std::os::unix::fs::symlink(&unreadable, &unreadable).unwrap();
    assert!(collect::by_plugins(&chain, &folders, &sandboxes).await.is_err());
    assert!(collect::leases(&folders, &sandboxes).await.is_err());
    assert_eq!(Lease::list(root).await.len(), 4);
    fs::remove_file(unreadable).unwrap();

    collect::by_plugins(&chain, &folders, &sandboxes).await.unwrap();
    let valid = ["alive", "listed"].map(|id| json!({"containerID": id, "ifname": "eth0"}));
    assert_eq!(last_request(root)["cni.dev/valid-attachments"], json!(valid));

    collect::leases(&folders, &sandboxes).await.unwrap();
    let left: Vec<_> = Lease::list(root).await.into_iter().map(|lease| lease.sandbox_id).collect();
    assert_eq!(left, ["listed", "alive"]);
    assert!(root.join("balsa/lock").exists() && !root.join("balsa-gone-eth0").exists());
    assert_eq!(calls(root), "GC 1.1.0, DEL 1.1.0 gone A=1;B=2, DEL 1.0.0 gone A=1;B=2");
    assert_eq!(last_request(root)["runtimeConfig"], json!({"portMappings": []}));

    fs::write(root.join("failure"), r#"{"code": 50, "msg": "no addresses"}"#).unwrap();
    assert!(chain.status().await.unwrap_err().to_string().contains("no addresses"));
}

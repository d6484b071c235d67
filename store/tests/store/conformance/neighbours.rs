//! Our store where a stock etcd is or was, and the other way round: data is left alone, and whoever cannot go on says so and ends.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use balsa_store::Config;
use balsa_store::config::parse_initial_cluster;
use balsa_wire::etcd::etcdserverpb::cluster_client::ClusterClient;
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_wire::etcd::etcdserverpb::{MemberAddRequest, PutRequest, RangeRequest};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::run::PATIENCE;
use crate::harness::local_url;
use crate::harness::loopback::Urls;
use crate::harness::servers::{Ours, Stock, spawn_stock};

/// What our store says when it does not start.
async fn refusal(config: Config) -> String {
    let (ready, _) = oneshot::channel();
    let run = balsa_store::run(config, ready, CancellationToken::new());
    tokio::time::timeout(PATIENCE, run).await.expect("ends").expect_err("does not serve").to_string()
}

/// A member `b` on free ports. `others` is the rest of `--initial-cluster`.
fn second_member(data_dir: PathBuf, others: &str) -> Config {
    let (client, peer) = (local_url(), local_url());
    Config {
        name: "b".into(),
        data_dir,
        listen_client_urls: vec![client.clone()],
        advertise_client_urls: vec![client],
        initial_cluster: parse_initial_cluster(&format!("{others},b={peer}")).expect("parses"),
        listen_peer_urls: vec![peer.clone()],
        initial_advertise_peer_urls: vec![peer],
        ..Config::default()
    }
}

async fn add_member(endpoint: &str, peer_url: String) {
    let mut cluster = ClusterClient::connect(endpoint.to_owned()).await.expect("connects");
    let request = MemberAddRequest { peer_ur_ls: vec![peer_url], is_learner: false };
    cluster.member_add(request).await.expect("adds");
}

/// Every file below, with the checksum of its content.
fn files(dir: &Path) -> BTreeMap<PathBuf, u32> {
    let mut files = BTreeMap::new();
    for entry in std::fs::read_dir(dir).expect("readable") {
        let path = entry.expect("readable").path();
        if path.is_dir() {
            files.extend(self::files(&path));
        } else {
            let checksum = crc32c::crc32c(&std::fs::read(&path).expect("readable"));
            files.insert(path, checksum);
        }
    }
    files
}

/// Issue 9: the store removed the snapshots of an etcd whose directory it was given, and served no keys.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_data_of_an_etcd_is_left_alone() {
    let mut stock = Stock::start_with(&["--snapshot-count", "10"]).await;
    let mut kv = KvClient::connect(stock.endpoint.clone()).await.expect("connects");
    for number in 0..40 {
        let key = format!("k{number}").into_bytes().into();
        kv.put(PutRequest { key, ..PutRequest::default() }).await.expect("puts");
    }
    stock.end();
    let before = files(&stock.data_dir());
    for data_dir in [stock.data_dir(), stock.data_dir().join("member")] {
        let refusal = refusal(Config { data_dir, ..second_member(PathBuf::new(), "a=http://a:1") }).await;
        assert!(refusal.contains("is the data directory of an etcd"), "{refusal}");
        assert!(refusal.contains("balsactl snapshot restore"), "{refusal}");
    }
    assert_eq!(files(&stock.data_dir()), before);
    stock.start_again().await;
    let everything = RangeRequest {
        key: vec![0].into(),
        range_end: vec![0].into(),
        count_only: true,
        ..RangeRequest::default()
    };
    let mut kv = KvClient::connect(stock.endpoint.clone()).await.expect("connects");
    assert_eq!(kv.range(everything).await.expect("answers").into_inner().count, 40);
}

/// Issue 9: it waited for ever, and did not say for what.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn our_member_does_not_wait_among_those_of_an_etcd() {
    let stock = Stock::start().await;
    let dir = tempfile::tempdir().expect("a temporary folder");
    let others = format!("default={}", stock.peer_url);
    let config = second_member(dir.path().join("new"), &others);
    let mistaken = refusal(config.clone()).await;
    add_member(&stock.endpoint, config.initial_advertise_peer_urls[0].to_string()).await;
    let added = refusal(Config { joins_existing_cluster: true, ..config.clone() }).await;
    // One that knows its place already, as an earlier version would have left it.
    std::fs::create_dir_all(config.data_dir.join("member")).expect("writable");
    std::fs::write(config.data_dir.join("member/id"), "7 8\n").expect("writable");
    let restarted = refusal(Config { joins_existing_cluster: true, ..config }).await;
    let sentence = format!("the member at {} is an etcd", stock.peer_url);
    for refusal in [mistaken, added, restarted] {
        assert!(refusal.starts_with(&sentence), "{refusal}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_etcd_does_not_wait_among_our_members() {
    let ours = Ours::start().await;
    let dir = tempfile::tempdir().expect("a temporary folder");
    let urls = Urls::reserve();
    add_member(&ours.endpoint, urls.peer.clone()).await;
    let initial = format!("default={},b={}", ours.peer_url, urls.peer);
    let mut words = urls.flags("b", &dir.path().join("data"), &initial);
    words.push("--initial-cluster-state=existing".to_owned());
    let mut child = spawn_stock(&words, Stdio::piped());
    let mut log = child.stderr.take().expect("is piped");
    // Ends with the process.
    let reading = tokio::task::spawn_blocking(move || {
        let mut text = String::new();
        log.read_to_string(&mut text).map(|_| text)
    });
    let log = tokio::time::timeout(Duration::from_secs(30), reading).await;
    // If it waits after all.
    let _ = child.kill();
    let status = child.wait().expect("has ended");
    let log = log.expect("the etcd ends").expect("does not panic").expect("is text");
    assert!(!status.success() && log.contains("this is a Balsa store, and an etcd cannot join it"), "{log}");
    ours.stop().await;
}

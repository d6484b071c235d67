//! The two servers under test, each with one member, on free loopback ports, in a temporary folder.

use std::process::{Child, Command, Stdio};

use balsa_wire::etcd::etcdserverpb::RangeRequest;
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use clap::Parser;
use tempfile::TempDir;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::harness::loopback::Urls;
use crate::harness::{PATIENCE, connect, eventually};

/// Our store, in this process.
pub struct Ours {
    pub endpoint: String,
    pub peer_url: String,
    task: JoinHandle<Result<(), balsa_store::StartError>>,
    shutdown: CancellationToken,
    dir: TempDir,
}

#[derive(Parser)]
struct Cli {
    #[command(flatten)]
    args: balsa_store::Args,
}

impl Ours {
    pub async fn start() -> Self {
        let dir = tempfile::tempdir().expect("a temporary folder");
        let (Urls { client: endpoint, peer: peer_url }, words) = flags(&dir);
        let cli = Cli::parse_from(std::iter::once("balsa".to_owned()).chain(words));
        let config = cli.args.into_config().expect("the flags are valid");
        let (ready, serving) = oneshot::channel();
        let shutdown = CancellationToken::new();
        let task = tokio::spawn(balsa_store::run(config, ready, shutdown.clone()));
        if serving.await.is_err() {
            panic!("the store does not start: {:?}", task.await);
        }
        Self { endpoint, peer_url, task, shutdown, dir }
    }

    pub fn data_dir(&self) -> std::path::PathBuf {
        self.dir.path().join("data")
    }

    pub async fn stop(self) {
        self.shutdown.cancel();
        self.task.await.expect("does not panic").expect("stops cleanly");
    }
}

/// Debian's etcd, as a child process.
pub struct Stock {
    pub endpoint: String,
    pub peer_url: String,
    words: Vec<String>,
    child: Child,
    dir: TempDir,
}

impl Stock {
    pub async fn start() -> Self {
        Self::start_with(&[]).await
    }

    /// With more flags than the usual ones.
    pub async fn start_with(more: &[&str]) -> Self {
        let server = Self::prepared(more, |_, _| {});
        server.wait_until_serving().await;
        server
    }

    /// Does not wait for the server. `prepare` gets its data directory and peer URL before it starts.
    pub fn prepared(more: &[&str], prepare: impl FnOnce(&std::path::Path, &str)) -> Self {
        let dir = tempfile::tempdir().expect("a temporary folder");
        let (Urls { client: endpoint, peer: peer_url }, mut words) = flags(&dir);
        words.extend(more.iter().map(ToString::to_string));
        prepare(&dir.path().join("data"), &peer_url);
        let child = spawn_stock(&words, Stdio::null());
        Self { endpoint, peer_url, words, child, dir }
    }

    pub fn data_dir(&self) -> std::path::PathBuf {
        self.dir.path().join("data")
    }

    /// Its data stays where it is.
    pub fn end(&mut self) {
        // It may be gone already, and then there is nothing to stop.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    pub async fn start_again(&mut self) {
        self.child = spawn_stock(&self.words, Stdio::null());
        self.wait_until_serving().await;
    }

    /// Returns when the server answers a linearizable read.
    pub async fn wait_until_serving(&self) {
        let request = RangeRequest { key: "health".into(), ..Default::default() };
        let serves = async || KvClient::new(connect(&self.endpoint)).range(request.clone()).await.is_ok();
        eventually("the stock server serves", PATIENCE, serves).await;
    }
}

impl Drop for Stock {
    fn drop(&mut self) {
        self.end();
    }
}

/// `log`: where it writes what it does.
pub fn spawn_stock(words: &[String], log: Stdio) -> Child {
    let spawned = Command::new("/usr/bin/etcd").args(words).stdout(Stdio::null()).stderr(log).spawn();
    spawned.unwrap_or_else(|error| {
        panic!("the stock server /usr/bin/etcd does not start ({error}); the package etcd-server has it")
    })
}

/// The same for both: that is half of the test.
fn flags(dir: &TempDir) -> (Urls, Vec<String>) {
    let urls = Urls::reserve();
    let words = urls.flags("default", &dir.path().join("data"), &format!("default={}", urls.peer));
    (urls, words)
}

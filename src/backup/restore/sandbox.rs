//! Runs servers on a copy of a cluster's data, where they cannot reach that cluster.
//!
//! They get a temporary folder, and threads in a network namespace that has only loopback. So all ports are free, other
//! processes cannot connect, and nothing outlives the process. After a kill, the next use removes the folder.

#![expect(clippy::disallowed_methods, reason = "a command: no server shares its threads")]

use std::fs::{self, DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use balsa_nodeagent::remove_tree::remove_tree;
use nix::fcntl::{Flock, FlockArg};
use nix::sched::{CloneFlags, unshare};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use crate::host::layout::Layout;

/// Enough to load a store of several gigabytes.
const START_TIMEOUT: Duration = Duration::from_secs(600);
/// As the main thread has.
const STACK_BYTES: usize = 8 << 20;

pub struct Sandbox {
    root: PathBuf,
    /// An empty folder for the caller.
    pub dir: PathBuf,
    _lock: Flock<File>,
}

impl Sandbox {
    pub fn create(layout: &Layout) -> Result<Self> {
        let root = layout.sandbox_dir();
        let made = fs::create_dir_all(&layout.data_dir)
            .and_then(|()| DirBuilder::new().recursive(true).mode(0o700).create(&root));
        made.with_context(|| format!("create {}", root.display()))?;
        let lock = Flock::lock(File::open(&root)?, FlockArg::LockExclusiveNonblock)
            .map_err(|_| anyhow!("another rehearsal or recovery uses {}: wait for it", root.display()))?;
        let dir = root.join("data");
        remove_tree(&dir)
            .and_then(|()| fs::create_dir(&dir))
            .with_context(|| format!("empty {}", dir.display()))?;
        Ok(Self { root, dir, _lock: lock })
    }

    /// Blocks until `work` has ended. Its runtime's threads inherit the namespace.
    pub fn run<T: Send>(self, work: impl AsyncFnOnce() -> Result<T> + Send) -> Result<T> {
        let isolated = || {
            unshare(CloneFlags::CLONE_NEWNET)
                .context("create a network namespace, which needs CAP_SYS_ADMIN")?;
            let raised = Command::new("ip").args(["link", "set", "lo", "up"]).status();
            ensure!(raised.context("run ip (package iproute2)")?.success(), "ip cannot bring up loopback");
            crate::host::runtime::builder().build()?.block_on(work())
        };
        std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, isolated)?;
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        if let Err(error) = remove_tree(&self.dir).and_then(|()| fs::remove_dir(&self.root)) {
            tracing::warn!(%error, "{} may hold the cluster's secrets: remove it", self.root.display());
        }
    }
}

/// Starts a server, runs `work` once it is ready, and stops it cleanly.
pub async fn with_server<T, E, F>(
    name: &str,
    start: impl FnOnce(oneshot::Sender<()>, CancellationToken) -> F,
    work: impl Future<Output = Result<T>>,
) -> Result<T>
where
    E: std::error::Error + Send + Sync + 'static,
    F: Future<Output = Result<(), E>>,
{
    let ((ready, is_ready), stop) = (oneshot::channel(), CancellationToken::new());
    let (served, done) = tokio::join!(start(ready, stop.clone()), async {
        let _stop = stop.clone().drop_guard();
        let started = tokio::time::timeout(START_TIMEOUT, is_ready).await;
        ensure!(matches!(started, Ok(Ok(()))), "{name} did not become ready: repeat with --log-level info");
        work.await
    });
    served.with_context(|| format!("{name} failed"))?;
    done
}

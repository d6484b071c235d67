//! Keeps the archive within its limits. The leader proposes a new horizon, and every member removes the records behind it.
//! A member whose disk runs out of space proposes one too.

use std::sync::{Arc, Weak};

use balsa_wire::archive::Moment;
use tokio_util::sync::CancellationToken;

use super::archive_room;
use crate::archive::{policy, timeline};
use crate::auth::Caller;
use crate::backend::space::DiskUsage;
use crate::backend::{Backend, Column};
use crate::consensus::leader_stamp::unix_ms_now;
use crate::consensus::snapshot::SnapshotRoot;
use crate::context::MemberContext;
use crate::host;
use crate::limits::{
    ARCHIVE_LEAVES_FREE_BYTES, ARCHIVE_SMALL_BYTES, ARCHIVE_TIGHT_TRIM_INTERVAL, ARCHIVE_TRIM_INTERVAL,
    COMPACTION_PAUSE, TIGHT_DISK_BYTES, WRITE_HEADROOM_BYTES,
};
use crate::protocol::command::Action;
use crate::revision::Revision;

pub(super) type Failure = Box<dyn std::error::Error + Send + Sync>;

struct Trimmer {
    context: MemberContext,
    snapshots: SnapshotRoot,
    /// The sweep of this state has got this far. A snapshot brings another state.
    swept: Option<(Weak<dyn Backend>, Revision)>,
    /// The tables may hold swept records.
    has_garbage: bool,
}

pub async fn run(context: MemberContext, snapshots: SnapshotRoot, shutdown: CancellationToken) {
    let mut policy = context.mvcc.watch_archive_policy();
    let mut trimmer = Trimmer { context, snapshots, swept: None, has_garbage: true };
    let work = async {
        while policy.wait_for(|policy| !policy.rules.is_empty()).await.is_ok() {
            let results = [
                archive_room::report(&trimmer.context).await.map_err(Failure::from),
                trimmer.propose_horizon().await,
                trimmer.give_way().await,
                trimmer.sweep().await,
                trimmer.free_disk().await,
            ];
            let mut is_urgent = trimmer.disk_usage().is_some_and(|disk| disk.free_bytes < TIGHT_DISK_BYTES);
            for error in results.into_iter().filter_map(Result::err) {
                tracing::warn!(error, "the archive was not trimmed; trying again later");
                is_urgent = false;
            }
            let interval = if is_urgent { ARCHIVE_TIGHT_TRIM_INTERVAL } else { ARCHIVE_TRIM_INTERVAL };
            // The sender lives as long as the context.
            let _ = policy.changed_within(interval).await;
        }
    };
    shutdown.run_until_cancelled(work).await;
}

/// The archive gives way before the merges of the values have to pause.
pub(crate) fn wanted_free(disk: &DiskUsage) -> u64 {
    ARCHIVE_LEAVES_FREE_BYTES.max(disk.merge_bytes() + WRITE_HEADROOM_BYTES)
}

impl Trimmer {
    async fn propose_horizon(&self) -> Result<(), Failure> {
        if !self.context.consensus.leadership().is_leader {
            return Ok(());
        }
        let (version, now_ms) = (self.context.mvcc.version(), unix_ms_now());
        let due = move || version.backend.read(|view| timeline::due_horizon(view, version.revision, now_ms));
        if let Some(horizon) = host::spawn_blocking(due).await?? {
            self.trim(horizon).await?;
        }
        Ok(())
    }

    /// The allowance is the same before and after a rewrite, so several members that lack the same space trim it only once.
    async fn give_way(&self) -> Result<(), Failure> {
        let Some(disk @ DiskUsage { free_bytes, archive_bytes, .. }) = self.disk_usage() else {
            return Ok(());
        };
        // Backups, snapshots and defragmentations return their space, so only an emergency justifies a trim during them.
        let is_lent =
            self.snapshots.in_use.get() > 0 || self.context.consensus.metrics().defragmentations.get() > 0;
        let wanted_free = if is_lent { WRITE_HEADROOM_BYTES } else { wanted_free(&disk) };
        let allowed = (archive_bytes + free_bytes).saturating_sub(wanted_free).max(ARCHIVE_SMALL_BYTES);
        if archive_bytes <= allowed + ARCHIVE_SMALL_BYTES {
            return Ok(());
        }
        // A tenth less, so that rewrites are rare.
        let kept_bytes = (allowed / 10 * 9).max(ARCHIVE_SMALL_BYTES);
        let version = self.context.mvcc.version();
        let due = move || {
            version.backend.read(|view| timeline::horizon_leaving(view, version.revision, kept_bytes))
        };
        if let Some(horizon) = host::spawn_blocking(due).await?? {
            self.trim(horizon).await?;
            tracing::warn!(
                free_bytes,
                kept_bytes,
                "the disk is nearly full, so the oldest history was dropped"
            );
        }
        Ok(())
    }

    async fn trim(&self, horizon: Moment) -> Result<(), Failure> {
        self.context.consensus.propose_action(Caller::Server, Action::Trim(horizon)).await?;
        Ok(())
    }

    /// RocksDB would free the swept records only as further writes push them through its levels.
    async fn free_disk(&mut self) -> Result<(), Failure> {
        let Some(disk) = self.disk_usage().filter(|_| self.has_garbage) else { return Ok(()) };
        let backend = self.context.mvcc.version().backend.clone();
        let reader = backend.clone();
        let count = move || reader.read(|view| timeline::bytes(view, &policy::load(view)?));
        let kept_bytes = host::spawn_blocking(count).await??;
        let tolerated = if disk.free_bytes < wanted_free(&disk) { 0 } else { kept_bytes / 2 };
        if disk.archive_bytes > kept_bytes + tolerated + ARCHIVE_SMALL_BYTES {
            self.context.mvcc.finish_scrub().await;
            host::spawn_blocking(move || backend.defragment_column(Column::Meta)).await??;
            self.has_garbage = false;
        }
        Ok(())
    }

    fn disk_usage(&self) -> Option<DiskUsage> {
        self.context.mvcc.version().backend.disk_usage()
    }

    async fn sweep(&mut self) -> Result<(), Failure> {
        loop {
            let backend = self.context.mvcc.version().backend.clone();
            let state = Arc::downgrade(&backend);
            let known = self.swept.as_ref().filter(|(swept, _)| swept.ptr_eq(&state));
            let from = known.map_or(Revision::new(0, 0), |(_, reached)| *reached);
            let Some(reached) = host::spawn_blocking(move || timeline::sweep(&*backend, from)).await?? else {
                return Ok(());
            };
            self.swept = Some((state, reached));
            self.has_garbage = true;
            tokio::time::sleep(COMPACTION_PAUSE).await;
        }
    }
}

//! Keeps the archive within its limits. The leader proposes a new horizon, and every member removes the records behind it.

use std::sync::{Arc, Weak};

use balsa_wire::archive::envelope::Content;
use tokio_util::sync::CancellationToken;

use crate::archive::{envelope, timeline};
use crate::auth::Caller;
use crate::backend::Backend;
use crate::consensus::leader_stamp::unix_ms_now;
use crate::context::MemberContext;
use crate::host;
use crate::limits::{ARCHIVE_TRIM_INTERVAL, COMPACTION_PAUSE};
use crate::revision::Revision;

type Failure = Box<dyn std::error::Error + Send + Sync>;

struct Trimmer {
    context: MemberContext,
    /// The sweep of this state has got this far. A snapshot brings another state.
    swept: Option<(Weak<dyn Backend>, Revision)>,
}

pub async fn run(context: MemberContext, shutdown: CancellationToken) {
    let mut policy = context.mvcc.watch_archive_policy();
    let mut trimmer = Trimmer { context, swept: None };
    let work = async {
        while policy.wait_for(|policy| !policy.rules.is_empty()).await.is_ok() {
            for result in [trimmer.propose_horizon().await, trimmer.sweep().await] {
                if let Err(error) = result {
                    tracing::warn!(%error, "the archive was not trimmed; trying again later");
                }
            }
            // The sender lives as long as the context.
            let _ = policy.changed_within(ARCHIVE_TRIM_INTERVAL).await;
        }
    };
    shutdown.run_until_cancelled(work).await;
}

impl Trimmer {
    async fn propose_horizon(&self) -> Result<(), Failure> {
        if !self.context.consensus.leadership().is_leader {
            return Ok(());
        }
        let (version, now_ms) = (self.context.mvcc.version(), unix_ms_now());
        let due = move || version.backend.read(|view| timeline::due_horizon(view, version.revision, now_ms));
        if let Some(horizon) = host::spawn_blocking(due).await?? {
            self.context.consensus.propose(Caller::Server, envelope::seal(Content::Trim(horizon))).await?;
        }
        Ok(())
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
            tokio::time::sleep(COMPACTION_PAUSE).await;
        }
    }
}

//! Released functions that add defaults and call their successors.

use std::io::{Seek, Write};

use balsa_wire::etcd::etcdserverpb::SnapshotResponse;
use futures::Stream;
use futures::future::BoxFuture;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::globals::settings;
use crate::backend::View;
use crate::config::Config;
use crate::consensus::raft_thread::RaftThread;
use crate::consensus::snapshot::SnapshotRoot;
use crate::context::MemberContext;
use crate::member::{Ground, Member, StartError};
use crate::services::snapshot;
use crate::snapshot_file::FileError;
use crate::snapshot_file::export::{Content, write_file};
use crate::snapshot_file::sorted_values::SortedValues;

/// Runs a member until `shutdown`. `ready` fires once it serves clients.
pub fn run(
    config: Config,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Result<(), StartError>> {
    crate::run::run_member(settings(config), ready, shutdown)
}

impl Member {
    pub async fn start(
        config: &Config,
        ids: (u64, u64),
        ground: Ground,
        raft_thread: &RaftThread,
    ) -> Result<Member, StartError> {
        Member::launch(&settings(config.clone()), ids, ground, raft_thread).await
    }
}

pub fn stream(
    context: MemberContext,
    files: SnapshotRoot,
    shutdown: CancellationToken,
) -> impl Stream<Item = Result<SnapshotResponse, Status>> + Send + 'static {
    snapshot::messages(context, files, Content::State, shutdown)
}

pub fn export<W: Write + Seek>(view: &dyn View, out: W, wanted: impl Fn() -> bool) -> Result<u64, FileError> {
    write_file(view, SortedValues::default(), out, Content::State, wanted)
}

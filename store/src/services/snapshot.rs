//! `Maintenance.Snapshot`: the state of one moment as an etcd snapshot file, while writes go on.
//!
//! The file is built from a view of the state in an unlinked temporary file below the data directory, since its first
//! pages depend on its last ones, and is then sent in chunks; the last message is the SHA-256 of all chunks. Memory is one
//! chunk per place in the channel. A client that goes away ends the work at its next step. The spool's syncs leave
//! the processor and the disk to writers in between.

use std::io::BufWriter;
use std::time::Instant;

use balsa_base::causes::with_causes;
use balsa_wire::etcd::etcdserverpb::SnapshotResponse;
use bytes::Bytes;
use futures::Stream;
use sha2::{Digest, Sha256};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::Status;

pub use crate::compat::calls::stream;
use crate::consensus::snapshot::SnapshotRoot;
use crate::context::{MemberContext, STORAGE_VERSION};
use crate::error::Error;
use crate::host;
use crate::limits::{SNAPSHOT_CHUNK_BYTES, SNAPSHOT_CHUNKS_IN_FLIGHT};
use crate::snapshot_file::export::Content;
use crate::snapshot_file::sorted_values::SortedValues;
use crate::snapshot_file::spool::Spool;
use crate::snapshot_file::{FileError, export};

type Chunks = mpsc::Sender<Result<SnapshotResponse, Status>>;

/// Returns the messages of one snapshot. They stop early at `shutdown`.
pub(crate) fn messages(
    context: MemberContext,
    files: SnapshotRoot,
    content: Content,
    shutdown: CancellationToken,
) -> impl Stream<Item = Result<SnapshotResponse, Status>> + Send + 'static {
    let (chunks, receiver) = mpsc::channel(SNAPSHOT_CHUNKS_IN_FLIGHT);
    host::spawn_blocking_future(async move {
        match build_and_send(&context, &files, content, &shutdown, &chunks).await {
            Ok(()) | Err(FileError::Unwanted) => {}
            Err(error) => {
                tracing::error!(error = &error as &dyn std::error::Error, "a snapshot file was not made");
                // A receiver that is gone needs no reason.
                drop(chunks.send(Err(status_of(&error))).await);
            }
        }
    });
    ReceiverStream::new(receiver)
}

fn status_of(error: &FileError) -> Status {
    let text = with_causes(error);
    if matches!(error, FileError::Write(cause) if cause.kind() == std::io::ErrorKind::StorageFull) {
        return Status::resource_exhausted(format!(
            "{text}; free twice the size of the data on the member's disk"
        ));
    }
    Status::internal(text)
}

async fn build_and_send(
    context: &MemberContext,
    files: &SnapshotRoot,
    content: Content,
    shutdown: &CancellationToken,
    chunks: &Chunks,
) -> Result<(), FileError> {
    let _counted = files.in_use.held();
    let began = Instant::now();
    let wanted = || !chunks.is_closed() && !shutdown.is_cancelled();
    let (mut file, total_bytes) = build(context, files, content, wanted)?;
    send(&mut file, total_bytes, shutdown, chunks).await?;
    context.consensus.metrics().snapshot_file_seconds.observe(began.elapsed().as_secs_f64());
    Ok(())
}

/// The file, and how many bytes it has.
fn build(
    context: &MemberContext,
    files: &SnapshotRoot,
    content: Content,
    wanted: impl Fn() -> bool,
) -> Result<(Spool, u64), FileError> {
    let mut file = Spool::new(files.temporary_file().map_err(FileError::Write)?);
    let mut runs = Spool::new(files.temporary_file().map_err(FileError::Write)?);
    let mut outcome: Result<u64, FileError> = Err(FileError::Unwanted);

    context.mvcc.version().backend.view(&mut |view| {
        let out = BufWriter::with_capacity(SNAPSHOT_CHUNK_BYTES, &mut file);
        outcome = SortedValues::of(view, &mut runs, &wanted)
            .and_then(|values| export::write_file(view, values, out, content, &wanted));
    })?;
    outcome.map(|total_bytes| (file, total_bytes))
}

async fn send(
    file: &mut Spool,
    total_bytes: u64,
    shutdown: &CancellationToken,
    chunks: &Chunks,
) -> Result<(), FileError> {
    let mut hash = Sha256::new();
    let mut remaining_bytes = total_bytes;
    while remaining_bytes > 0 {
        let mut blob = vec![0; remaining_bytes.min(SNAPSHOT_CHUNK_BYTES as u64) as usize];
        file.drain(&mut blob).map_err(FileError::Read)?;
        hash.update(&blob);
        remaining_bytes -= blob.len() as u64;
        if shutdown.is_cancelled() {
            // A receiver that is gone needs no reason.
            drop(chunks.send(Err(Error::Stopped.into())).await);
            return Err(FileError::Unwanted);
        }

        give(chunks, remaining_bytes, blob.into()).await?;
    }
    give(chunks, 0, hash.finalize().to_vec().into()).await
}

async fn give(chunks: &Chunks, remaining_bytes: u64, blob: Bytes) -> Result<(), FileError> {
    let message =
        SnapshotResponse { header: None, remaining_bytes, blob, version: STORAGE_VERSION.to_owned() };
    chunks.send(Ok(message)).await.map_err(|_| FileError::Unwanted)
}

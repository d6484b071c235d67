//! `Maintenance.Defragment`: gives the space of what was deleted back to the file system, while reads and writes go on.
//!
//! RocksDB does so by itself over time. This asks for all of it now: the tables are rewritten beside the ones in use, and
//! the answer comes when that is done. One at a time: a second request waits for the first.

use std::io;
use std::sync::Arc;
use std::time::Instant;

use balsa_base::causes::with_causes;
use tokio::sync::Mutex;
use tonic::{Code, Status};

use crate::backend::BackendError;
use crate::context::MemberContext;
use crate::error::Error;
use crate::host;
use crate::mvcc::Mvcc;

/// Cheap to clone.
#[derive(Clone, Default)]
pub struct Defragmenter {
    turn: Arc<Mutex<()>>,
}

impl Defragmenter {
    pub async fn run(&self, context: &MemberContext) -> Result<(), Error> {
        self.answer(context).await.map_err(|status| match status.code() {
            Code::ResourceExhausted => Error::NoSpace,
            _ => Error::from_status(&status).unwrap_or(Error::Unhealthy),
        })
    }

    /// The error names its cause.
    pub(crate) async fn answer(&self, context: &MemberContext) -> Result<(), Status> {
        let turn = self.turn.clone().lock_owned().await;
        let (mvcc, consensus) = (context.mvcc.clone(), context.consensus.clone());
        // A client that goes away does not end the work, so that its turn goes with the work.
        let work = host::spawn_blocking(move || {
            let _turn = turn;
            let metrics = consensus.metrics();
            let _held = metrics.defragmentations.held();
            let began = Instant::now();
            defragment(&mvcc).inspect(|()| metrics.defragment_seconds.observe(began.elapsed().as_secs_f64()))
        });
        work.await.map_err(|_| Error::Stopped)?
    }
}

fn defragment(mvcc: &Mvcc) -> Result<(), Status> {
    let (started, before) = (Instant::now(), mvcc.db_size());
    mvcc.version().backend.defragment().map_err(|error| {
        tracing::error!(error = &error as &dyn std::error::Error, "defragmentation stopped");
        status_of(&error)
    })?;
    tracing::info!(took = ?started.elapsed(), before_bytes = before, after_bytes = mvcc.db_size(), "finished defragmenting");
    Ok(())
}

fn status_of(error: &BackendError) -> Status {
    if let BackendError::Defragment { source, .. } = error
        && source.downcast_ref::<io::Error>().is_some_and(|cause| cause.kind() == io::ErrorKind::StorageFull)
    {
        return Status::resource_exhausted(format!(
            "cannot defragment: {source}; delete keys and compact, or free other space on that disk"
        ));
    }
    Status::internal(format!("cannot defragment: {}", with_causes(error)))
}

//! Keeps changes and their origins beyond compaction, as an undo log (ADR 0045).
//!
//! Each change of a kept key writes an *entry* (who and when, in the order of revisions) and an *undo record* (the version
//! that it replaced, in the order of keys). A key's version at revision R is what its first change after R replaced, or the
//! live version if it has not changed since.
//! ```text
//! put a=1 at 2, put a=2 at 5, put a=3 at 9       undo a/2: nothing    undo a/5: 1, as a difference from 2
//!                                                undo a/9: 2, as a difference from the live value
//! ```
//! A record depends only on newer ones, so the oldest can always be removed. Apply writes the records in the batch of their
//! change, so all members have the same. If that batch grows large, they go ahead of it, and count only once it follows.
//! Nothing but the policy is held in memory.

pub(crate) mod changes;
pub(crate) mod dropped;
pub(crate) mod policy;
pub(crate) mod range_at;
mod record;
pub(crate) mod recorder;
pub(crate) mod room;
pub(crate) mod timeline;
mod undo;

pub(crate) use record::{first_key_from, newest, revision_in, subject};

use balsa_wire::archive::StatusResponse;

use crate::backend::{BackendError, View};

/// The policy and the size, for tools that read a data directory.
pub fn status(view: &dyn View) -> Result<StatusResponse, BackendError> {
    let policy = policy::load(view)?;
    Ok(StatusResponse {
        bytes: timeline::bytes(view, &policy)?,
        revision: newest(view)?.main,
        policy: Some(policy),
    })
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ArchiveError {
    #[error("history does not reach back that far: it begins at revision {0}")]
    TooOld(i64),
    #[error("that revision is in the future: the newest is {0}")]
    Future(i64),
    #[error("the history policy does not keep this")]
    NotKept,
    #[error("read the archive: {0}")]
    Backend(#[from] BackendError),
}

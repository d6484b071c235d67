//! An object as an item of a protobuf list, kept for the next list while the process has room for it.

use std::sync::Arc;

use tokio::sync::{Semaphore, SemaphorePermit};

use crate::limits::KEPT_ITEM_BYTES;

/// A permit is a byte.
static ROOM: Semaphore = Semaphore::const_new(KEPT_ITEM_BYTES);

#[derive(Debug)]
pub(crate) struct KeptItem {
    pub bytes: Box<[u8]>,
    _room: SemaphorePermit<'static>,
}

impl KeptItem {
    pub fn new(bytes: &[u8]) -> Option<Arc<Self>> {
        let room = ROOM.try_acquire_many(bytes.len().try_into().ok()?).ok()?;
        Some(Arc::new(Self { bytes: bytes.into(), _room: room }))
    }
}

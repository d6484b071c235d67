//! `--enable-priority-and-fairness=false`: two limits, of requests that read and of those that write.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::request::{GROUP_MASTERS, RequestInfo, User, is_reading};

pub(super) struct InFlight {
    reading: Option<Arc<Semaphore>>,
    writing: Option<Arc<Semaphore>>,
}

/// A place, if there is a limit.
pub(super) type Permit = Option<OwnedSemaphorePermit>;

impl InFlight {
    /// 0: no limit.
    pub(super) fn new(reading: u32, writing: u32) -> InFlight {
        let places = |limit: u32| (limit > 0).then(|| Arc::new(Semaphore::new(limit as usize)));
        InFlight { reading: places(reading), writing: places(writing) }
    }

    /// None: no place is left. Administrators need none.
    pub(super) fn enter(&self, user: &User, info: &RequestInfo) -> Option<Permit> {
        let places = if is_reading(info) { &self.reading } else { &self.writing };
        let Some(places) = places else { return Some(None) };
        match places.clone().try_acquire_owned() {
            Ok(permit) => Some(Some(permit)),
            Err(_) => user.in_group(GROUP_MASTERS).then_some(None),
        }
    }
}

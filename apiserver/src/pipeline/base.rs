//! The state of an object that a change or a deletion starts from.
//!
//! The first one is a guess from the cache. The guard of a write proves it right. An outcome without a write (a refusal, a dry
//! run, nothing to change) has no guard, and must be checked against the store:
//!
//! ```text
//! client  sets a=2, acknowledged        sets a=1
//! cache   a=1 ............................ still a=1: "nothing to change" would lose the second write
//! ```

use std::sync::Arc;

use balsa_schema::error::ApiError;

use super::{Api, Target, decode_stored};
use crate::cache::ApiObject;
pub use crate::compat::writes::Base;
use crate::storage::Stored;

#[doc(hidden)]
pub struct BaseState {
    pub object: Arc<ApiObject>,
    pub(crate) is_guess: bool,
}

impl BaseState {
    pub async fn guess(api: &Api, target: &Target) -> Result<BaseState, ApiError> {
        match api.cached(target) {
            Some(object) => Ok(BaseState { object, is_guess: true }),
            None => Ok(BaseState { object: api.read_object(target).await?, is_guess: false }),
        }
    }

    /// The state that a failed guard found.
    pub fn found(target: &Target, current: Stored) -> Result<BaseState, ApiError> {
        Ok(BaseState { object: decode_stored(target, current.bytes, current.revision)?, is_guess: false })
    }

    /// Replaces a guess by the store's state. True if they differ: the caller then starts over.
    pub async fn was_outdated(&mut self, api: &Api, target: &Target) -> Result<bool, ApiError> {
        if !self.is_guess {
            return Ok(false);
        }
        let guessed = self.object.revision;
        *self = BaseState { object: api.read_object(target).await?, is_guess: false };
        Ok(self.object.revision != guessed)
    }
}

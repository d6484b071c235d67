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

use super::{Api, Target, decode};
use crate::cache::CachedObject;
use crate::storage::Stored;

pub struct Base {
    pub object: Arc<CachedObject>,
    is_guess: bool,
}

impl Base {
    pub async fn guess(api: &Api, target: &Target) -> Result<Base, ApiError> {
        match api.cached(target) {
            Some(object) => Ok(Base { object, is_guess: true }),
            None => Ok(Base { object: api.read(target).await?, is_guess: false }),
        }
    }

    /// The state that a failed guard found.
    pub fn found(target: &Target, current: Stored) -> Result<Base, ApiError> {
        Ok(Base { object: decode(target, current.bytes, current.revision)?, is_guess: false })
    }

    /// Replaces a guess by the store's state. True if they differ: the caller then starts over.
    pub async fn was_outdated(&mut self, api: &Api, target: &Target) -> Result<bool, ApiError> {
        if !self.is_guess {
            return Ok(false);
        }
        let guessed = self.object.revision;
        *self = Base { object: api.read(target).await?, is_guess: false };
        Ok(self.object.revision != guessed)
    }
}

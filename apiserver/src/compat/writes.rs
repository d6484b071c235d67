//! The released steps of the write pipeline.

use std::sync::Arc;

use balsa_schema::error::ApiError;
use serde_json::Value;

use super::cache::{CachedObject, convert};
use crate::pipeline::base::BaseState;
use crate::pipeline::change::Change;
use crate::pipeline::{Api, Target, WriteOutcome, decode_stored};
use crate::storage::Stored;

pub struct Written {
    pub object: Arc<CachedObject>,
    pub created: bool,
}

impl From<WriteOutcome> for Written {
    fn from(outcome: WriteOutcome) -> Self {
        Self { object: convert(outcome.object), created: outcome.created }
    }
}

pub fn decode(target: &Target, bytes: bytes::Bytes, revision: u64) -> Result<Arc<CachedObject>, ApiError> {
    decode_stored(target, bytes, revision).map(convert)
}

impl Api {
    pub async fn read(&self, target: &Target) -> Result<Arc<CachedObject>, ApiError> {
        self.read_object(target).await.map(convert)
    }

    pub async fn find(&self, target: &Target) -> Result<Option<Arc<CachedObject>>, ApiError> {
        Ok(self.find_object(target).await?.map(convert))
    }

    pub async fn guess(&self, target: &Target) -> Result<Option<Arc<CachedObject>>, ApiError> {
        Ok(self.guess_object(target).await?.map(convert))
    }
}

impl Change<'_> {
    pub async fn run(
        &self,
        api: &Api,
        modify: impl Fn(&CachedObject, &Value) -> Result<Value, ApiError>,
    ) -> Result<Arc<CachedObject>, ApiError> {
        self.commit(api, |object, value| modify(&object.into(), value)).await.map(convert)
    }
}

pub struct Base {
    pub object: Arc<CachedObject>,
    is_guess: bool,
}

impl From<BaseState> for Base {
    fn from(state: BaseState) -> Self {
        Self { object: convert(state.object), is_guess: state.is_guess }
    }
}

impl Base {
    pub async fn guess(api: &Api, target: &Target) -> Result<Base, ApiError> {
        BaseState::guess(api, target).await.map(Base::from)
    }

    pub fn found(target: &Target, current: Stored) -> Result<Base, ApiError> {
        BaseState::found(target, current).map(Base::from)
    }

    pub async fn was_outdated(&mut self, api: &Api, target: &Target) -> Result<bool, ApiError> {
        let mut state = BaseState { object: convert(self.object.clone()), is_guess: self.is_guess };
        let outcome = state.was_outdated(api, target).await;
        *self = state.into();
        outcome
    }
}

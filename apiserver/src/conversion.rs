//! Converts custom resources between their stored and requested versions.
//!
//! The whole pipeline works in the version of the request: defaults, admission and validation are those of its schema.
//! `services` is where the Services of webhooks are found.
//! An object is converted when it has been read and right before it is written: by renaming its version and leaving out what
//! the other schema does not know, or by the webhook of the definition, which gets many objects at once.
//! Built-in kinds have a hub instead ([`Kind::to_hub`]), and nothing is done for them here.

mod review;

#[cfg(test)]
mod versions_test;

use std::sync::Arc;

use balsa_kinds::kinds::{ConversionWebhook, Kind};
use balsa_schema::drop_zero_fractions;
use balsa_schema::error::ApiError;
use serde_json::Value;

use crate::cache::{ApiObject, Reader, encode};
pub use crate::compat::conversion::*;
use crate::limits;
use crate::webhook::Webhook;
use review::Review;

/// The object in the version of `kind`.
pub(crate) async fn in_version(
    services: &dyn Reader,
    kind: &Kind,
    object: Arc<ApiObject>,
) -> Result<Arc<ApiObject>, ApiError> {
    if kind.custom.is_none() {
        return Ok(object);
    }
    let mut objects = all_in_version(services, kind, vec![object]).await?;
    Ok(objects.remove(0))
}

/// The objects in the version of `kind`.
pub(crate) async fn all_in_version(
    services: &dyn Reader,
    kind: &Kind,
    mut objects: Vec<Arc<ApiObject>>,
) -> Result<Vec<Arc<ApiObject>>, ApiError> {
    // Also for the storage version: the definition may have changed it since the request began.
    if kind.custom.is_none() {
        return Ok(objects);
    }
    let api_version = kind.api_version();
    let others: Vec<usize> =
        (0..objects.len()).filter(|at| !objects[*at].says_version(&api_version)).collect();
    let mut rest = others.as_slice();
    while !rest.is_empty() {
        let (batch, later) = rest.split_at(batch_length(&objects, rest));
        rest = later;
        let values = batch.iter().map(|at| objects[*at].value()).collect();
        for (at, value) in batch.iter().zip(Box::pin(converted(services, kind, values)).await?) {
            let revision = objects[*at].revision;
            let object = ApiObject::with_value(kind, &value, encode::stored(&value), revision);
            objects[*at] = object.map(Arc::new).map_err(ApiError::internal)?;
        }
    }
    Ok(objects)
}

/// How many of the objects at `places` go together; at least one.
fn batch_length(objects: &[Arc<ApiObject>], places: &[usize]) -> usize {
    let mut bytes = 0;
    let fits = |at: &&usize| {
        bytes += objects[**at].size();
        bytes <= limits::CONVERTED_BYTES
    };
    places.iter().take_while(fits).count().max(1)
}

/// An object of `kind` as it is stored.
pub async fn stored(services: &dyn Reader, kind: &Kind, mut object: Value) -> Result<Value, ApiError> {
    if kind.custom.is_some() {
        drop_zero_fractions(&mut object);
    }
    let storage = kind.custom.as_ref().and_then(|custom| custom.storage.as_ref());
    let Some(storage) = storage else { return Ok(object) };
    let mut stored = Box::pin(converted(services, storage, vec![object])).await?.remove(0);
    // Every read adds them, and the response to this write must equal the next read.
    storage.default(&mut stored);
    Ok(stored)
}

/// Values of other versions as objects of `kind`, in the same order.
pub(crate) async fn converted(
    services: &dyn Reader,
    kind: &Kind,
    mut values: Vec<Value>,
) -> Result<Vec<Value>, ApiError> {
    if let Some(webhook) = kind.custom.as_ref().and_then(|custom| custom.webhook.as_ref()) {
        values = ask(services, kind, webhook, &values).await?;
    }
    values.iter_mut().for_each(|value| kind.adopt(value));
    Ok(values)
}

async fn ask(
    services: &dyn Reader,
    kind: &Kind,
    webhook: &ConversionWebhook,
    objects: &[Value],
) -> Result<Vec<Value>, ApiError> {
    let uid = uuid::Uuid::new_v4().to_string();
    let review = Review { version: webhook.review_version, uid, kind, objects };
    let server: &Webhook = webhook.server.downcast_ref().expect("the server of a conversion is a Webhook");
    let answer = server.ask(services, &review.request(), limits::CONVERSION_TIMEOUT).await;
    let converted =
        answer.map_err(|why| format!("failed: {why}")).and_then(|answer| review.converted(answer));
    converted.map_err(|why| {
        let from = objects.first().and_then(|object| object["apiVersion"].as_str()).unwrap_or_default();
        ApiError::internal(format!("conversion webhook for {from}, Kind={} {why}", kind.kind))
    })
}

//! A transport that removes the managed fields from all that it receives.

use std::sync::Arc;

use async_trait::async_trait;
use balsa_machinery::json::without_managed_fields;
use balsa_wire::resources::watch_response::Response;
use balsa_wire::resources::{
    CreateRequest, DeleteRequest, GetRequest, ListRequest, PatchRequest, ResourceType, UpdateRequest,
    WatchRequest,
};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use tokio::sync::mpsc;

use crate::error::Error;
use crate::transport::{Transport, WatchStream};

pub(super) struct Lean(pub Arc<dyn Transport>);

fn lean(json: Bytes) -> Bytes {
    without_managed_fields(&json).map_or(json, Bytes::from)
}

#[async_trait]
impl Transport for Lean {
    async fn get(&self, request: GetRequest) -> Result<Bytes, Error> {
        self.0.get(request).await.map(lean)
    }

    async fn create(&self, request: CreateRequest) -> Result<Bytes, Error> {
        self.0.create(request).await.map(lean)
    }

    async fn update(&self, request: UpdateRequest) -> Result<Bytes, Error> {
        self.0.update(request).await.map(lean)
    }

    async fn patch(&self, request: PatchRequest) -> Result<Bytes, Error> {
        self.0.patch(request).await.map(lean)
    }

    async fn delete(&self, request: DeleteRequest) -> Result<Bytes, Error> {
        self.0.delete(request).await.map(lean)
    }

    async fn list(&self, request: ListRequest) -> Result<(Vec<Bytes>, u64), Error> {
        let (items, revision) = self.0.list(request).await?;
        Ok((items.into_iter().map(lean).collect(), revision))
    }

    async fn discover(&self) -> Result<Vec<ResourceType>, Error> {
        self.0.discover().await
    }

    async fn watch(&self, requests: mpsc::Receiver<WatchRequest>) -> Result<WatchStream, Error> {
        let answers = self.0.watch(requests).await?.map_ok(|mut answer| {
            if let Some(Response::Events(batch)) = &mut answer.response {
                batch.events.iter_mut().for_each(|event| event.json = lean(std::mem::take(&mut event.json)));
            }
            answer
        });
        Ok(answers.boxed())
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_objects_own_managed_fields_are_removed() {
        let others =
            r#"{"spec":{"metadata":{"managedFields":[1]}},"metadata":{"labels":{"managedFields":"]"}"#;
        assert_eq!(
            super::lean(format!(r#"{others}, "managedFields": [{{"a":"]"}}] }}}}"#).into()),
            format!(r#"{others}, "managedFields": null }}}}"#)
        );
        for same in [&format!("{others}}}}}"), others, ""] {
            assert_eq!(super::lean(same.to_owned().into()), same);
        }
    }
}

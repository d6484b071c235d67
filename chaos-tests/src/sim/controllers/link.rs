//! The way from one controller to the API: it delays and loses requests and answers.

use async_trait::async_trait;
use balsa_client::Error;
use balsa_client::transport::{Transport, WatchStream};
use balsa_kinds::kinds;
use balsa_schema::error::ApiError;
use balsa_wire::resources::{
    CreateRequest, DeleteRequest, GetRequest, ListRequest, PatchRequest, ResourceType, Target, UpdateRequest,
    WatchRequest,
};
use bytes::Bytes;
use rand::RngExt;
use tokio::sync::mpsc;

use super::api::{Answer, Api, kind_named};
use super::cluster::{Cluster, Shared, decode, encode, sleep_ms};
use super::faults::Fault;
use super::{process, watch};

/// The longest time that a request or an answer takes under [`Fault::Slow`].
pub const SLOW_MS: u64 = 2_000;
/// The share of requests, and of answers, that [`Fault::Lossy`] loses.
const LOSS: f64 = 0.15;

#[derive(Clone)]
pub struct Link {
    pub cluster: Shared,
    pub process: usize,
    pub author: String,
}

pub fn kind_of(target: &Target) -> &'static str {
    &kinds::lookup(&target.group, &target.version, &target.resource).expect("a built-in kind").kind
}

impl Link {
    /// A task of its own carries the request, so it arrives even if the caller has given up or crashed.
    async fn call<T: Send + 'static>(
        &self,
        serve: impl FnOnce(&mut Cluster) -> Result<T, ApiError> + Send + 'static,
    ) -> Result<T, Error> {
        let [(there_ms, is_dropped), (back_ms, is_unanswered)] = [self.way(), self.way()];
        let cluster = self.cluster.clone();
        let request = (!is_dropped).then(|| {
            tokio::spawn(async move {
                sleep_ms(there_ms).await;
                serve(&mut cluster.lock())
            })
        });
        let Some(request) = request.filter(|_| !is_unanswered) else {
            sleep_ms(back_ms).await;
            let mut cluster = self.cluster.lock();
            cluster.history.lost += 1;
            cluster.event(|| format!("{} gets no answer", self.author));
            return Err(Error::Transport(Box::new(tonic::Status::unavailable("lost"))));
        };
        let answer = request.await.expect("the model does not panic");
        sleep_ms(back_ms).await;
        let mut cluster = self.cluster.lock();
        cluster.history.answered += usize::from(answer.is_ok());
        answer.map_err(|error| {
            cluster.history.refused += 1;
            cluster.event(|| format!("{} is refused: {error}", self.author));
            Error::Api(serde_json::from_slice(&error.status().to_json()).expect("a Status"))
        })
    }

    /// The delay of one message, and whether it is lost.
    fn way(&self) -> (u64, bool) {
        let Cluster { schedule, random, .. } = &mut *self.cluster.lock();
        let longest = if schedule.has(Fault::Slow(self.process)) { SLOW_MS } else { schedule.latency_ms };
        (
            random.random_range(1..=longest),
            schedule.has(Fault::Lossy(self.process)) && random.random_bool(LOSS),
        )
    }

    async fn verb(
        &self,
        target: Option<Target>,
        verb: impl FnOnce(&mut Api<'_>, &Target) -> Answer + Send + 'static,
    ) -> Result<Bytes, Error> {
        let (target, author) = (target.unwrap_or_default(), self.author.clone());
        let answer =
            self.call(move |cluster| verb(&mut cluster.api(&author, kind_of(&target)), &target)).await;
        answer.map(|object| encode(&object))
    }
}

#[async_trait]
impl Transport for Link {
    async fn get(&self, request: GetRequest) -> Result<Bytes, Error> {
        self.verb(request.target, |api, target| api.get(&target.name)).await
    }

    /// Selectors only save traffic for the controllers that play here, so the model does not apply them.
    async fn list(&self, request: ListRequest) -> Result<(Vec<Bytes>, u64), Error> {
        let kind = kind_of(&request.target.unwrap_or_default());
        self.call(move |cluster| Ok((cluster.objects.of(kind).map(encode).collect(), cluster.revision())))
            .await
    }

    async fn create(&self, request: CreateRequest) -> Result<Bytes, Error> {
        self.verb(request.target, move |api, _| api.create(decode(&request.json))).await
    }

    async fn update(&self, request: UpdateRequest) -> Result<Bytes, Error> {
        self.verb(request.target, move |api, target| api.update(&target.subresource, decode(&request.json)))
            .await
    }

    async fn patch(&self, request: PatchRequest) -> Result<Bytes, Error> {
        self.verb(request.target, move |api, target| {
            api.patch(&target.name, &target.subresource, &request.body)
        })
        .await
    }

    async fn delete(&self, request: DeleteRequest) -> Result<Bytes, Error> {
        self.verb(request.target, move |api, target| api.delete(&target.name, &decode(&request.options)))
            .await
    }

    async fn discover(&self) -> Result<Vec<ResourceType>, Error> {
        let types = process::kinds().into_iter().map(kind_named).map(|kind| ResourceType {
            group: kind.group.to_string(),
            version: kind.version.to_string(),
            resource: kind.plural.to_string(),
            kind: kind.kind.to_string(),
            namespaced: kind.namespaced,
            verbs: kind.verbs.iter().map(ToString::to_string).collect(),
        });
        Ok(types.collect())
    }

    async fn watch(&self, requests: mpsc::Receiver<WatchRequest>) -> Result<WatchStream, Error> {
        Ok(watch::serve(self.clone(), requests))
    }
}

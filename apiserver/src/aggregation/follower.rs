//! One API service: whether it can answer, noted in its status, and what it serves, told to the aggregator.
//!
//! A task of its own, so that one that hangs holds up no other. It looks again when the Service or its endpoints change, and from
//! time to time, since networks fail without a word.

use std::sync::Arc;
use std::time::Duration;

use balsa_base::backoff::Backoff;
use balsa_kinds::kinds;
use balsa_kinds::walk::items;
use balsa_schema::error::ApiError;
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until};

use super::availability::{Finding, check};
use crate::backends::aggregated::Documents;
use crate::backends::backend::Backend;
use crate::cache::ApiObject;
use crate::limits;
use crate::pipeline::change::{Aspect, Change};
use crate::pipeline::{SharedApi, Target, Writer};

const RETRY: Backoff = Backoff { first: limits::BACKEND_PAUSE, longest: limits::BACKEND_INTERVAL };

/// What a follower has found out.
pub struct News {
    pub backend: Arc<Backend>,
    pub documents: Documents,
}

pub struct Follower {
    pub api: SharedApi,
    pub backend: Arc<Backend>,
    pub news: mpsc::Sender<News>,
}

impl Follower {
    pub async fn run(self) {
        let mut documents = Documents::default();
        let mut retry = limits::BACKEND_PAUSE;
        let mut places = ["services", "endpointslices"].map(|plural| self.changes(plural));
        loop {
            places.iter_mut().for_each(watch::Receiver::mark_unchanged);
            let seen = self.places();
            let reader = &self.api.cache;
            let routes_to_endpoints = self.api.aggregation.routes_to_endpoints;
            let finding = check(reader, &self.backend, routes_to_endpoints).await;
            let base = self.backend.service.url(reader, routes_to_endpoints).ok();
            let base = base.filter(|_| finding.is_available);
            // Who sees that it is available finds it in discovery, too.
            let listed = match &base {
                Some(base) => documents.listed(&self.backend, base).await,
                None => documents.stale(),
            };
            self.tell(&mut documents, listed).await;
            if let Err(error) = self.note(&finding).await {
                tracing::warn!(api_service = self.backend.name, %error, "cannot write the status of an API service");
            }
            if let Some(base) = &base {
                let described = documents.described(&self.backend, base).await;
                self.tell(&mut documents, described).await;
            }
            let is_well = finding.is_available && documents.is_current;
            let next = Instant::now() + if is_well { limits::BACKEND_INTERVAL } else { retry };
            retry = if is_well { RETRY.first } else { RETRY.after(retry) };
            self.wait(next, seen, &mut places).await;
        }
    }

    async fn tell(&self, documents: &mut Documents, new: Documents) {
        if new != *documents {
            // Fails only at shutdown.
            let _ = self.news.send(News { backend: self.backend.clone(), documents: new.clone() }).await;
        }
        *documents = new;
    }

    /// Until `next`, or until the Service leads elsewhere; at least for a while.
    async fn wait(&self, next: Instant, seen: Vec<u64>, places: &mut [watch::Receiver<u64>; 2]) {
        loop {
            sleep(Duration::min(limits::BACKEND_PAUSE, next.saturating_duration_since(Instant::now()))).await;
            if self.places() != seen {
                return;
            }
            let [services, slices] = places;
            tokio::select! {
                _ = services.changed() => {}
                _ = slices.changed() => {}
                () = sleep_until(next) => return,
            }
        }
    }

    fn changes(&self, plural: &str) -> watch::Receiver<u64> {
        let group = if plural == "services" { "" } else { "discovery.k8s.io" };
        let kind = kinds::lookup(group, "v1", plural).expect("it is in the table");
        self.api.cache.resource(kind).expect("it is stored").subscribe()
    }

    /// The revisions of the Service and its endpoints.
    fn places(&self) -> Vec<u64> {
        let place = &self.backend.service;
        let service = place.revision(&self.api.cache);
        let slices = place.endpoint_slices(&self.api.cache);
        std::iter::once(service).chain(slices.iter().map(|slice| slice.revision)).collect()
    }

    async fn note(&self, finding: &Finding) -> Result<(), ApiError> {
        let kind = kinds::lookup("apiregistration.k8s.io", "v1", "apiservices");
        let target = Target {
            kind: kind.ok_or_else(ApiError::unknown_resource)?.clone(),
            namespace: String::new(),
            name: self.backend.name.clone(),
            subresource: "status".into(),
        };
        let Some(present) = self
            .api
            .cache
            .resource(&target.kind)
            .and_then(|resource| resource.current().get("", &self.backend.name))
        else {
            return Ok(());
        };
        let now = Timestamp::now();
        if finding.noted(items(&present.value(), "/status/conditions"), now).is_none() {
            return Ok(());
        }
        if !finding.is_available {
            crate::metrics::process_wide::api_service_failed(&self.backend.name, finding.reason);
        }
        let writer = Writer::apiserver();
        let change = Change::tracked(&target, &writer, Aspect::Status);
        let modify = |_: &ApiObject, old: &Value| {
            let mut new = old.clone();
            if let Some(conditions) = finding.noted(items(old, "/status/conditions"), now) {
                new["status"] = json!({ "conditions": conditions });
            }
            Ok(new)
        };
        match change.commit(&self.api, modify).await {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(()),
        }
    }
}

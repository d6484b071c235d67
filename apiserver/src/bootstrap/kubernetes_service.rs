//! The Service `kubernetes` in `default`, and the endpoints behind it: the addresses of all apiservers that live.
//!
//! Each server shows in the store that it lives ([`Store::show_presence`]) and writes the addresses of all that do, whenever
//! they are others than those written. One that dies is found out by the next that looks.

use std::time::Duration;

use balsa_base::tick;
use balsa_schema::error::{ApiError, GroupResource};
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{Facts, ensure, target};
use crate::limits;
use crate::pipeline::change::{Aspect, Change};
use crate::pipeline::{Api, Target, Writer};
#[cfg(doc)]
use crate::storage::Store;
use crate::storage::StoreError;

pub(super) async fn ensure_all(api: &Api, facts: &Facts) -> Result<(), ApiError> {
    ensure(api, &target("", "v1", "services", "default", "kubernetes")?, service(facts)).await?;
    if !facts.keeps_endpoints {
        return Ok(());
    }
    if facts.advertised.ip().is_loopback() {
        tracing::warn!("the advertised address is a loopback one: the Service kubernetes gets no endpoints");
        return Ok(());
    }
    reconcile(api, facts).await
}

/// Keeps this server among the endpoints, and those that died out of them; at shutdown takes this one out.
pub(super) async fn keep(api: &Api, facts: &Facts, shutdown: &CancellationToken) {
    if !facts.keeps_endpoints || facts.advertised.ip().is_loopback() {
        return;
    }
    // Two loops, so that a slow write of the endpoints cannot delay a renewal.
    let (publisher, present) = watch::channel(Vec::new());
    let both =
        async { tokio::join!(stay_present(api, facts, publisher), keep_addresses(api, facts, present)) };
    shutdown.run_until_cancelled(both).await;
    // The store may be gone already, as when a whole cluster stops: then the lease ends by itself.
    let leaving = tokio::time::timeout(LEAVE_TIMEOUT, leave(api, facts));
    if !matches!(leaving.await, Ok(Ok(()))) {
        tracing::debug!("this server stays an endpoint of the Service kubernetes until its lease ends");
    }
}

/// A shutdown waits no longer than this for its last write.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(1);

/// Publishes the addresses of all servers that live, or none while they are unknown.
async fn stay_present(api: &Api, facts: &Facts, publisher: watch::Sender<Vec<String>>) {
    let own = facts.advertised.ip().to_string();
    loop {
        let is_alone = publisher.borrow().len() == 1;
        let pause =
            tick::next(if is_alone { limits::PRESENCE_ALONE_INTERVAL } else { limits::PRESENCE_INTERVAL });
        let renewal = api.store.keep_presence(&own, limits::PRESENCE_TTL);
        let renewed = tokio::time::timeout(limits::PRESENCE_TIMEOUT, renewal).await;
        let present = renewed.unwrap_or(Err(StoreError::Timeout));
        if let Err(error) = &present
            && !publisher.borrow().is_empty()
        {
            tracing::warn!(%error, "cannot renew this server's place among the endpoints of the Service kubernetes");
        }
        let present = present.unwrap_or_default();
        if *publisher.borrow() != present {
            publisher.send_replace(present);
        }
        pause.await;
    }
}

async fn keep_addresses(api: &Api, facts: &Facts, mut present: watch::Receiver<Vec<String>>) {
    while !matches!(
        tokio::time::timeout(limits::ENDPOINTS_REPAIR_INTERVAL, present.changed()).await,
        Ok(Err(_))
    ) {
        let addresses = present.borrow_and_update().clone();
        if !addresses.is_empty()
            && let Err(error) = write_addresses(api, facts, &addresses).await
        {
            tracing::warn!(%error, "the endpoints of the Service kubernetes are not up to date");
        }
    }
}

async fn reconcile(api: &Api, facts: &Facts) -> Result<(), ApiError> {
    let own = facts.advertised.ip().to_string();
    api.store.show_presence(&own, limits::PRESENCE_TTL).await.map_err(into_api)?;
    let present = api.store.keep_presence(&own, limits::PRESENCE_TTL).await.map_err(into_api)?;
    write_addresses(api, facts, &present).await
}

async fn leave(api: &Api, facts: &Facts) -> Result<(), ApiError> {
    api.store.end_presence(&facts.advertised.ip().to_string()).await.map_err(into_api)?;
    let others = api.store.present().await.map_err(into_api)?;
    // The last one's address stays: a cluster that stops and starts again has nothing to repair.
    if others.is_empty() { Ok(()) } else { write_addresses(api, facts, &others).await }
}

fn into_api(error: StoreError) -> ApiError {
    error.into_api(&GroupResource::new("", "endpoints"), "kubernetes")
}

async fn write_addresses(api: &Api, facts: &Facts, addresses: &[String]) -> Result<(), ApiError> {
    write_endpoints(api, facts, addresses).await?;
    write_slice(api, facts, addresses).await
}

fn service(facts: &Facts) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {
            "name": "kubernetes", "namespace": "default",
            "labels": { "component": "apiserver", "provider": "kubernetes" },
        },
        "spec": {
            "type": "ClusterIP", "clusterIP": facts.service_address.to_string(), "sessionAffinity": "None",
            "ports": [{ "name": "https", "protocol": "TCP", "port": 443, "targetPort": facts.advertised.port() }],
        },
    })
}

async fn write_endpoints(api: &Api, facts: &Facts, addresses: &[String]) -> Result<(), ApiError> {
    let ports = json!([{ "name": "https", "port": facts.advertised.port(), "protocol": "TCP" }]);
    let addresses: Vec<Value> = addresses.iter().map(|ip| json!({ "ip": ip })).collect();
    let object = json!({
        "apiVersion": "v1", "kind": "Endpoints",
        "metadata": {
            "name": "kubernetes", "namespace": "default",
            "labels": { "endpointslice.kubernetes.io/skip-mirror": "true" },
        },
        "subsets": [{ "addresses": addresses, "ports": ports }],
    });
    write(api, &target("", "v1", "endpoints", "default", "kubernetes")?, object, &["subsets"]).await
}

async fn write_slice(api: &Api, facts: &Facts, addresses: &[String]) -> Result<(), ApiError> {
    let ready = |ip: &String| json!({ "addresses": [ip], "conditions": { "ready": true } });
    let object = json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
        "metadata": {
            "name": "kubernetes", "namespace": "default",
            "labels": { "kubernetes.io/service-name": "kubernetes" },
        },
        "addressType": if facts.advertised.is_ipv4() { "IPv4" } else { "IPv6" },
        "endpoints": addresses.iter().map(ready).collect::<Vec<_>>(),
        "ports": [{ "name": "https", "protocol": "TCP", "port": facts.advertised.port() }],
    });
    let place = target("discovery.k8s.io", "v1", "endpointslices", "default", "kubernetes")?;
    write(api, &place, object, &["endpoints", "ports"]).await
}

/// Creates the object, or gives an existing one its `fields`; writes nothing where they are the same already.
async fn write(api: &Api, place: &Target, object: Value, fields: &[&str]) -> Result<(), ApiError> {
    if ensure(api, place, object.clone()).await? {
        return Ok(());
    }
    let is_same = |old: &Value| fields.iter().all(|field| old[field] == object[field]);
    if api.guess_object(place).await?.is_some_and(|present| is_same(&present.value())) {
        return Ok(());
    }
    let writer = Writer::apiserver();
    let change = Change::tracked(place, &writer, Aspect::Exact);
    let modify = |_: &crate::cache::ApiObject, old: &Value| {
        let mut new = old.clone();
        for field in fields {
            new[*field] = object[*field].clone();
        }
        Ok(new)
    };
    change.commit(api, modify).await.map(drop)
}

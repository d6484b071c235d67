//! Creates the objects that every cluster needs, such as namespaces and RBAC roles.
//!
//! Each object is made only when it is missing; losing a race against another apiserver is fine. RBAC objects that
//! exist are given back what was taken from them, as the stock server does at start.

mod api_services;
mod authentication_trust;
mod cluster_info;
mod flow_control;
mod identity;
mod kubernetes_service;
mod storage_versions;
mod token_tracking;

use std::net::{IpAddr, SocketAddr};

use balsa_kinds::kinds;
use balsa_schema::FieldValidation;
use balsa_schema::error::ApiError;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, TryStreamExt};
use ipnet::IpNet;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::authn::RequestHeaders;
use crate::authz::bootstrap as rbac;
use crate::limits;
use crate::operations::patch::{Patch, PatchType, patch};
use crate::operations::{create, update};
use crate::pipeline::{Api, Target, Writer};

pub use identity::Identity;

pub struct Facts {
    pub identity: Identity,
    /// ClusterIP of the `kubernetes` Service.
    pub service_address: IpAddr,
    /// Where clients reach this server.
    pub advertised: SocketAddr,
    /// Whether this server writes the endpoints of the `kubernetes` Service.
    pub keeps_endpoints: bool,
    /// Where ClusterIPs come from.
    pub service_range: IpNet,
    pub secondary_service_range: Option<IpNet>,
    /// Proxies that say in headers who asks.
    pub request_headers: Option<RequestHeaders>,
}

/// Tries until it has succeeded once.
pub async fn run(api: &Api, facts: &Facts) {
    loop {
        match make_all(api, facts).await {
            Ok(()) => {
                refresh_records(api, facts).await;
                return api.set_bootstrapped();
            }
            Err(error) => {
                tracing::warn!(%error, "bootstrap objects are not complete yet; trying again");
                tokio::time::sleep(limits::RECONNECT_DELAY).await;
            }
        }
    }
}

/// Goes on for as long as this server lives.
pub async fn keep(api: &Api, facts: &Facts, shutdown: &CancellationToken) {
    tokio::join!(
        kubernetes_service::keep(api, facts, shutdown),
        flow_control::keep(api, shutdown),
        authentication_trust::keep(api, facts, shutdown),
        api_services::keep(api, shutdown),
        shutdown.run_until_cancelled(token_tracking::label_used_secrets(api)),
        shutdown.run_until_cancelled(keep_records(api, facts)),
        shutdown.run_until_cancelled(api.allocator.keep_repaired(&api.store)),
    );
}

async fn keep_records(api: &Api, facts: &Facts) {
    loop {
        tokio::time::sleep(limits::RECORDS_INTERVAL).await;
        refresh_records(api, facts).await;
    }
}

/// Writes the records that this server keeps for controllers. A policy or a quota may refuse them, so readiness does not
/// depend on them.
async fn refresh_records(api: &Api, facts: &Facts) {
    if let Err(error) = token_tracking::note_start(api).await {
        tracing::warn!(%error, "cannot note since when the use of legacy tokens is tracked");
    }
    // The lease comes first: a controller removes the storage versions of servers without one.
    let announced = async {
        identity::refresh(api, &facts.identity).await?;
        storage_versions::publish(api, &facts.identity.name).await
    };
    if let Err(error) = Box::pin(announced).await {
        tracing::warn!(%error, "cannot announce the identity of this server");
    }
}

async fn make_all(api: &Api, facts: &Facts) -> Result<(), ApiError> {
    for name in ["kube-system", "kube-public", "kube-node-lease", "default"] {
        ensure(api, &target("", "v1", "namespaces", "", name)?, namespace(name)).await?;
    }
    api_services::ensure_all(api).await?;
    kubernetes_service::ensure_all(api, facts).await?;
    cluster_info::ensure_all(api, facts).await?;
    authentication_trust::ensure_all(api, facts).await?;
    for class in priority_classes() {
        let name = class["metadata"]["name"].as_str().unwrap_or_default().to_owned();
        ensure(api, &target("scheduling.k8s.io", "v1", "priorityclasses", "", &name)?, class).await?;
    }
    flow_control::ensure_all(api).await?;
    let roles = rbac::roles_and_bindings(api.features).into_iter().map(|object| {
        async move {
            let place =
                target("rbac.authorization.k8s.io", "v1", object.plural, &object.namespace, &object.name)?;
            // The box is made when its turn comes.
            Box::pin(ensure_rbac(api, &place, object.object)).await
        }
        .boxed()
    });
    together(roles.collect()).await
}

/// The store commits writes that arrive together in one batch.
async fn together(writes: Vec<BoxFuture<'_, Result<(), ApiError>>>) -> Result<(), ApiError> {
    let mut running = FuturesUnordered::new();
    for write in writes {
        running.push(write);
        if running.len() == limits::BOOTSTRAP_WRITES {
            running.try_next().await?;
        }
    }
    running.try_collect().await
}

fn target(group: &str, version: &str, plural: &str, namespace: &str, name: &str) -> Result<Target, ApiError> {
    let kind = kinds::lookup(group, version, plural).ok_or_else(ApiError::unknown_resource)?;
    let target = Target {
        kind: kind.clone(),
        namespace: String::new(),
        name: String::new(),
        subresource: String::new(),
    };
    Ok(target.named(namespace, name))
}

/// Creates what is missing; true if it did.
async fn ensure(api: &Api, target: &Target, object: Value) -> Result<bool, ApiError> {
    if api.guess_object(target).await?.is_some() {
        return Ok(false);
    }
    match create::create(api, target, &Writer::apiserver(), object).await {
        Ok(_) => Ok(true),
        Err(error) if error.is_already_exists() => Ok(false),
        Err(error) => Err(error),
    }
}

/// Applies a merge patch.
async fn amend(api: &Api, target: &Target, changes: &Value) -> Result<(), ApiError> {
    let body = changes.to_string();
    let changes =
        Patch { patch_type: PatchType::Merge, body: body.as_bytes(), validation: FieldValidation::Ignore };
    Box::pin(patch(api, target, &Writer::apiserver(), &changes)).await.map(drop)
}

async fn ensure_rbac(api: &Api, target: &Target, wanted: Value) -> Result<(), ApiError> {
    let Some(existing) = api.guess_object(target).await? else {
        return ensure(api, target, wanted).await.map(drop);
    };
    let Some(repaired) = rbac::reconciled(&existing.value(), &wanted) else { return Ok(()) };
    match update::update(api, target, &Writer::apiserver(), repaired).await {
        Ok(_) => Ok(()),
        // Somebody changed it at the same time; his change stands until the next start.
        Err(error) if error.is_conflict() || error.is_not_found() => Ok(()),
        Err(error) => Err(error),
    }
}

fn namespace(name: &str) -> Value {
    json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } })
}

/// Names and values that the kubelet and the scheduler know.
fn priority_classes() -> Vec<Value> {
    let class = |name: &str, value: i64, description: &str| {
        json!({
            "apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": { "name": name },
            "value": value, "description": description,
        })
    };
    vec![
        class(
            "system-node-critical",
            2_000_001_000,
            "Used for system critical pods that must not be moved from their current node.",
        ),
        class(
            "system-cluster-critical",
            2_000_000_000,
            "Used for system critical pods that must run in the cluster, but can be moved to another node if necessary.",
        ),
    ]
}

//! Evicts pods that exceed an `ephemeral-storage` limit or the `sizeLimit` of an emptyDir. Only pods with a limit are measured.

use std::collections::BTreeSet;
use std::sync::Arc;

use balsa_machinery::Quantity;
use balsa_machinery::quota::Side;
use balsa_wire::cri::ContainerState;
use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use super::usage::{Meter, Storage};
use super::{end, reclaim};
use crate::admission::Ledger;
use crate::limits;
use crate::pod::facts::{self, Pods};
use crate::pod::resources;
use crate::pod::terms::Terms;
use crate::runtime::Result;
use crate::worker::task::Shared;

const RESOURCE: &str = "ephemeral-storage";

/// Runs until it is dropped.
pub async fn run(shared: Arc<Shared>, ledger: Ledger, mut pods: watch::Receiver<Pods>) {
    let mut pause = limits::EVICTION_ROUND;
    while pods.wait_for(|pods| pods.values().any(|pod| has_limit(pod))).await.is_ok() {
        sleep(pause).await;
        let (started, evictable) = (Instant::now(), ledger.evictable(RESOURCE));
        let is_watched = |pod: &&Arc<Pod>| has_limit(pod) && evictable.contains_key(facts::uid(pod));
        let watched = pods.borrow().values().filter(is_watched).cloned().collect();
        let found = offenders(shared.clone(), watched).await;
        pause = (started.elapsed() * limits::STORAGE_REST).clamp(limits::EVICTION_ROUND, limits::RESYNC);
        match found {
            Ok(found) => {
                drop(join_all(found.into_iter().map(|(pod, why)| evict(&shared, &ledger, pod, why))).await)
            }
            Err(error) => {
                warn!(%error, "the runtime does not report the usage of pods, so storage limits are not checked")
            }
        }
    }
}

async fn offenders(shared: Arc<Shared>, pods: Vec<Arc<Pod>>) -> Result<Vec<(Arc<Pod>, String)>> {
    let mut stats = Vec::new();
    if pods.iter().any(|pod| container_limits(pod).next().is_some()) {
        let containers = shared.runtime.list_containers(None).await?.into_iter();
        let running: BTreeSet<_> =
            containers.filter(|it| it.state() == ContainerState::ContainerRunning).map(|it| it.id).collect();
        stats = shared.runtime.container_stats().await?;
        stats.retain(|stats| stats.attributes.as_ref().is_some_and(|it| running.contains(&it.id)));
    }
    let measuring = balsa_base::task::spawn_blocking(move || {
        let meter = Meter { shared: &shared, stats: &stats, image_fs: None };
        pods.into_iter().filter_map(|pod| offence(&pod, &meter.storage(&pod)).map(|why| (pod, why))).collect()
    });
    // The task is cancelled only at shutdown.
    Ok(measuring.await.unwrap_or_default())
}

async fn evict(shared: &Shared, ledger: &Ledger, pod: Arc<Pod>, message: String) {
    crate::metrics::evicted(crate::metrics::STORAGE_LIMIT_SIGNAL);
    let terms = Terms { is_disruption: false, ..Terms::HARD };
    if timeout(limits::EVICTION_END, end(ledger, &shared.paths, &pod, message, terms)).await == Ok(true) {
        reclaim::ended_pod(shared, facts::uid(&pod)).await;
    }
}

fn has_limit(pod: &Pod) -> bool {
    !facts::is_terminal(pod) && volume_limits(pod).chain(container_limits(pod)).next().is_some()
}

/// The kernel enforces the size of an emptyDir in memory.
fn volume_limits(pod: &Pod) -> impl Iterator<Item = (&str, Quantity)> {
    facts::spec(pod).volumes.iter().flatten().filter_map(|volume| {
        let source = volume.empty_dir.as_ref().filter(|it| it.medium.as_deref().is_none_or(str::is_empty))?;
        let limit = Quantity::parse(&source.size_limit.as_ref()?.0).ok()?;
        (limit > Quantity::ZERO).then_some((volume.name.as_str(), limit))
    })
}

fn container_limits(pod: &Pod) -> impl Iterator<Item = (&str, Quantity)> {
    facts::all_containers(pod)
        .filter_map(|it| Some((it.name.as_str(), resources::set_limit(it.resources.as_ref(), RESOURCE)?)))
}

/// Stock's message for the first limit that the pod exceeds.
fn offence(pod: &Pod, used: &Storage) -> Option<String> {
    let exceeds = |bytes: Option<&u64>, limit: &Quantity| {
        bytes.is_some_and(|bytes| i128::from(*bytes) > limit.value().into())
    };
    if let Some((name, limit)) =
        volume_limits(pod).find(|(name, limit)| exceeds(used.volumes.get(*name), limit))
    {
        return Some(format!("Usage of EmptyDir volume \"{name}\" exceeds the limit \"{limit}\". "));
    }
    let total = used
        .volumes
        .values()
        .chain(used.containers.values())
        .fold(used.hosts, |sum, it| sum.saturating_add(*it));
    let of_pod = resources::total(pod, Side::Limits).remove(RESOURCE);
    if let Some(limit) = of_pod.filter(|limit| !limit.is_zero() && exceeds(Some(&total), limit)) {
        return Some(format!(
            "Pod ephemeral local storage usage exceeds the total limit of containers {limit}. "
        ));
    }
    let (name, limit) =
        container_limits(pod).find(|(name, limit)| exceeds(used.containers.get(*name), limit))?;
    Some(format!("Container {name} exceeded its local ephemeral storage limit \"{limit}\". "))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_limit_has_its_message() {
        let containers =
            ["a", "b"].map(|name| json!({ "name": name, "resources": { "limits": { RESOURCE: "2Ki" } } }));
        let volumes = json!([{ "name": "v", "emptyDir": { "sizeLimit": "3Ki" } }]);
        let pod = serde_json::from_value(json!({ "spec": { "containers": containers, "volumes": volumes } }))
            .unwrap();
        assert!(has_limit(&pod) && !has_limit(&Pod::default()));
        for (volume, container, hosts, message) in [
            (2048, 2048, 0, ""),
            (0, 0, 4097, "Pod ephemeral local storage usage exceeds the total limit of containers 4Ki. "),
            (3073, 0, 0, "Usage of EmptyDir volume \"v\" exceeds the limit \"3Ki\". "),
            (3072, 1025, 0, "Pod ephemeral local storage usage exceeds the total limit of containers 4Ki. "),
            (0, 2049, 0, "Container b exceeded its local ephemeral storage limit \"2Ki\". "),
        ] {
            let used = Storage {
                volumes: [("v".into(), volume)].into(),
                containers: [("b".into(), container)].into(),
                hosts,
            };
            assert_eq!(offence(&pod, &used).unwrap_or_default(), message);
        }
    }
}

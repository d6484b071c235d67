//! Cordons a node and evicts its pods. The apiserver enforces the disruption budgets; no pod is deleted past one.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use balsa_client::{Client, Error, ListOptions, ObjectKey, ObjectRef, Patch, SubresourceRef};
use k8s_openapi::api::core::v1::{Node, Pod};
use serde_json::{Value, json};

use crate::cluster::status::parse_timeout;

/// The pause between two rounds of evictions.
const ROUND_PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug, Default, clap::Args)]
pub struct Options {
    /// Also evict pods that no controller will replace.
    #[arg(long)]
    force: bool,

    /// Also evict pods with emptyDir volumes, whose data is lost.
    #[arg(long)]
    delete_emptydir_data: bool,

    /// How long to wait for disruption budgets and for the pods to terminate.
    #[arg(long, default_value = "5m", value_parser = parse_timeout)]
    timeout: Duration,
}

#[derive(Debug, PartialEq)]
enum Fate {
    Stays,
    Goes,
    /// It goes only with a flag, which the sentence names.
    Blocks(&'static str),
}

/// Changes nothing if a pod needs a flag that was not given.
pub async fn run(api: &Client, node: &str, options: &Options) -> Result<()> {
    let began = Instant::now();
    leaving(list(api, node).await.context("list the node's pods (see balsa status)")?, options)?;
    let cordon = Patch::Merge(json!({ "spec": { "unschedulable": true } }));
    match api.patch::<Node>(&ObjectRef::new("", node), &cordon).await {
        Err(error) if error.is_not_found() => bail!("the cluster has no node {node}: see balsa node list"),
        outcome => outcome.with_context(|| format!("cordon {node}"))?,
    };
    println!("{node} is cordoned");
    let mut told = BTreeMap::new();
    loop {
        let states = round(api, node, options).await?;
        if states.is_empty() {
            println!("{node} is drained");
            return Ok(());
        }
        for (name, state) in states.iter().filter(|(name, state)| told.get(*name) != Some(*state)) {
            println!("  {name} {state}");
        }
        ensure!(
            began.elapsed() < options.timeout,
            "{node} stays cordoned, and is not drained after {:?} because of {}: see kubectl get pdb -A and balsa status, then repeat the command",
            options.timeout,
            states.into_keys().collect::<Vec<_>>().join(", ")
        );
        told = states;
        tokio::time::sleep(ROUND_PAUSE).await;
    }
}

/// Tries each eviction once, and returns the state of everything that the drain still waits for.
async fn round(api: &Client, node: &str, options: &Options) -> Result<BTreeMap<String, String>> {
    let pods = match list(api, node).await {
        Ok(pods) => leaving(pods, options)?,
        Err(error) => return Ok([("the API".to_owned(), format!("fails: {error}"))].into()),
    };
    let mut states = BTreeMap::new();
    for pod in &pods {
        let state = match evict(api, pod).await {
            Err(error) if !error.is_not_found() => format!("waits: {error}"),
            Ok(()) | Err(_) => "is evicted".to_owned(),
        };
        states.insert(ObjectKey::of(pod).to_string(), state);
    }
    Ok(states)
}

pub async fn list(api: &Client, node: &str) -> Result<Vec<Pod>, Error> {
    let options = ListOptions { field_selector: format!("spec.nodeName={node}"), ..ListOptions::default() };
    Ok(api.list("", &options).await?.items)
}

async fn evict(api: &Client, pod: &Pod) -> Result<(), Error> {
    if pod.metadata.deletion_timestamp.is_some() {
        return Ok(());
    }
    let ObjectKey { namespace, name } = ObjectKey::of(pod);
    // The uid protects a successor of the same name on another node.
    let eviction = json!({
        "apiVersion": "policy/v1", "kind": "Eviction", "metadata": { "namespace": namespace, "name": name },
        "deleteOptions": { "preconditions": { "uid": pod.metadata.uid } },
    });
    let target = SubresourceRef {
        group: String::new(),
        version: "v1".into(),
        resource: "pods".into(),
        namespace,
        name,
        subresource: "eviction".into(),
    };
    api.create_subresource::<_, Value>(&target, &eviction).await.map(drop)
}

fn leaving(pods: Vec<Pod>, options: &Options) -> Result<Vec<Pod>> {
    let (mut leaving, mut blocking) = (Vec::new(), Vec::new());
    for pod in pods {
        match fate(&pod, options) {
            Fate::Stays => {}
            Fate::Goes => leaving.push(pod),
            Fate::Blocks(why) => blocking.push(format!("the pod {} {why}", ObjectKey::of(&pod))),
        }
    }
    ensure!(blocking.is_empty(), "{}", blocking.join("\n"));
    Ok(leaving)
}

fn fate(pod: &Pod, options: &Options) -> Fate {
    let meta = &pod.metadata;
    let controller = meta.owner_references.iter().flatten().find(|owner| owner.controller == Some(true));
    let is_static =
        meta.annotations.as_ref().is_some_and(|all| all.contains_key("kubernetes.io/config.mirror"));
    let phase = pod.status.as_ref().and_then(|status| status.phase.as_deref());
    let mut volumes = pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
    if is_static || controller.is_some_and(|owner| owner.kind == "DaemonSet") {
        Fate::Stays
    } else if meta.deletion_timestamp.is_some() || matches!(phase, Some("Succeeded" | "Failed")) {
        Fate::Goes
    } else if controller.is_none() && !options.force {
        Fate::Blocks("has no controller to replace it: give --force to evict it")
    } else if volumes.any(|volume| volume.empty_dir.is_some()) && !options.delete_emptydir_data {
        Fate::Blocks("would lose its emptyDir volume: give --delete-emptydir-data to evict it")
    } else {
        Fate::Goes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fates_without_flags_and_with_both() {
        let owned = |kind| json!({ "ownerReferences": [{ "kind": kind, "controller": true }] });
        let scratch = json!({ "volumes": [{ "emptyDir": {} }] });
        let both = Options { force: true, delete_emptydir_data: true, ..Options::default() };
        for (pod, plain, forced) in [
            (json!({ "metadata": owned("ReplicaSet") }), "Goes", Fate::Goes),
            (json!({ "metadata": owned("DaemonSet"), "spec": scratch }), "Stays", Fate::Stays),
            (
                json!({ "metadata": { "annotations": { "kubernetes.io/config.mirror": "" } } }),
                "Stays",
                Fate::Stays,
            ),
            (json!({}), "--force", Fate::Goes),
            (json!({ "status": { "phase": "Failed" } }), "Goes", Fate::Goes),
            (json!({ "metadata": owned("Job"), "spec": scratch }), "--delete-emptydir-data", Fate::Goes),
        ] {
            let typed = serde_json::from_value(pod.clone()).unwrap();
            assert!(format!("{:?}", fate(&typed, &Options::default())).contains(plain), "{pod}");
            assert_eq!(fate(&typed, &both), forced, "{pod}");
        }
    }
}

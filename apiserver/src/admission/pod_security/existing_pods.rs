//! A namespace becomes stricter: which of its pods would be refused now.
//!
//! Nothing happens to them. The client is told, one line for all pods that violate the same.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use balsa_kinds::walk::{flag, items, text};
use serde_json::Value;
use tokio::time::Instant;

use super::checks;
use super::pod::Pod;
use super::policy::LevelVersion;
use crate::admission::AdmissionContext;
use crate::cache::ApiObject;
use crate::limits;

/// Pods checked before other tasks get their turn.
const BATCH: usize = 64;

pub(super) async fn warn(ctx: &AdmissionContext<'_>, enforce: LevelVersion) {
    let Ok(pods) = ctx.list("", "pods", ctx.name) else {
        return ctx.warnings.add("failed to list pods while checking new PodSecurity enforce level");
    };
    let mut pods = one_of_each_owner_first(parsed(pods).await);
    let config = &ctx.config.pod_security;
    pods.retain(|(_, pod)| !config.exempts_runtime_class(text(pod, "/spec/runtimeClassName")));
    let deadline = Instant::now() + limits::EXISTING_PODS_TIMEOUT;
    let mut checked = 0;
    // Reasons to the names of the pods.
    let mut found: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (name, pod) in pods.iter().take(limits::EXISTING_PODS) {
        let violations = checks::violations(enforce, &Pod::of(pod));
        if !violations.is_empty() {
            found.entry(violations.reasons()).or_default().push(name);
        }
        checked += 1;
        if checked % BATCH == 0 {
            tokio::task::yield_now().await;
        }
        if Instant::now() >= deadline {
            break;
        }
    }
    if checked < pods.len() {
        ctx.warnings.add(&format!(
            "new PodSecurity enforce level only checked against the first {checked} of {} existing pods",
            pods.len()
        ));
    }
    if !found.is_empty() {
        ctx.warnings.add(&format!(
            "existing pods in namespace \"{}\" violate the new PodSecurity enforce level \"{enforce}\"",
            ctx.name
        ));
    }
    let mut lines: Vec<String> = found.iter().map(|(reasons, names)| line(reasons, names)).collect();
    lines.sort();
    lines.iter().for_each(|line| ctx.warnings.add(line));
}

async fn parsed(pods: Vec<Arc<ApiObject>>) -> Vec<(String, Value)> {
    let mut parsed = Vec::with_capacity(pods.len());
    for batch in pods.chunks(BATCH) {
        parsed.extend(batch.iter().map(|pod| (pod.name.to_string(), pod.value())));
        tokio::task::yield_now().await;
    }
    parsed
}

fn line(reasons: &str, names: &[&str]) -> String {
    let first = names.iter().min().copied().unwrap_or_default();
    match names.len() {
        1 => format!("{first}: {reasons}"),
        2 => format!("{first} (and 1 other pod): {reasons}"),
        count => format!("{first} (and {} other pods): {reasons}", count - 1),
    }
}

/// Replicas are alike: where there are too many pods, all owners are looked at before the rest.
fn one_of_each_owner_first(pods: Vec<(String, Value)>) -> Vec<(String, Value)> {
    let mut owners = HashSet::new();
    let (mut first, rest): (Vec<_>, Vec<_>) = pods.into_iter().partition(|(_, pod)| {
        let owner = items(pod, "/metadata/ownerReferences").iter().find(|owner| flag(owner, "/controller"));
        owner.is_none_or(|owner| owners.insert(text(owner, "/uid").to_owned()))
    });
    first.extend(rest);
    first
}

//! RuntimeClass: a pod names one that exists, and takes over what running in it costs and where it can run.

use std::time::Duration;

use balsa_kinds::walk::{child, entries, int, items, set, text};
use balsa_machinery::quota::amounts;
use balsa_schema::error::ApiError;
use serde_json::Value;

use super::{AdmissionContext, Patience};

/// A class made by the request before this one needs a moment to reach the cache.
const PATIENCE: Patience = Patience { attempts: 6, interval: Duration::from_millis(10) };

pub(super) async fn admit(ctx: &AdmissionContext<'_>, pod: &mut Value) -> Result<(), ApiError> {
    if !ctx.creates_pod() {
        return Ok(());
    }
    let class = class_of(ctx, pod).await?;
    if let Some(fixed) = class.pointer("/overhead/podFixed") {
        if !amounts(pod, "/spec/overhead").is_empty() {
            check_overhead(ctx, pod, &class)?;
        }
        set(child(pod, "spec"), "overhead", fixed.clone());
    }
    set_scheduling(ctx, pod, &class)
}

/// Runs after policies and webhooks, which may have changed the class or the overhead.
pub(super) async fn validate(ctx: &AdmissionContext<'_>, pod: &Value) -> Result<(), ApiError> {
    if !ctx.creates_pod() {
        return Ok(());
    }
    check_overhead(ctx, pod, &class_of(ctx, pod).await?)
}

/// Null if the pod names no class.
async fn class_of(ctx: &AdmissionContext<'_>, pod: &Value) -> Result<Value, ApiError> {
    let name = text(pod, "/spec/runtimeClassName");
    if name.is_empty() {
        return Ok(Value::Null);
    }
    match ctx.wait_for(("node.k8s.io", "runtimeclasses"), "", name, PATIENCE).await? {
        Some(class) => Ok(class.value()),
        None => Err(ctx.forbidden(&format!("pod rejected: RuntimeClass {name:?} not found"))),
    }
}

fn check_overhead(ctx: &AdmissionContext<'_>, pod: &Value, class: &Value) -> Result<(), ApiError> {
    if amounts(pod, "/spec/overhead") == amounts(class, "/overhead/podFixed") {
        return Ok(());
    }
    Err(ctx.forbidden(match class.get("overhead") {
        Some(_) => "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead",
        None => "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead",
    }))
}

fn set_scheduling(ctx: &AdmissionContext<'_>, pod: &mut Value, class: &Value) -> Result<(), ApiError> {
    for (key, wanted) in entries(class, "/scheduling/nodeSelector") {
        let selector = child(child(pod, "spec"), "nodeSelector");
        if let Some(given) = selector.get(key).filter(|given| *given != wanted) {
            let word = |value: &Value| value.as_str().unwrap_or_default().to_owned();
            return Err(ctx.forbidden(&format!(
                "conflict: runtimeClass.scheduling.nodeSelector[{key}] = {}; pod.spec.nodeSelector[{key}] = {}",
                word(wanted),
                word(given)
            )));
        }
        set(selector, key, wanted.clone());
    }
    let own = items(pod, "/spec/tolerations");
    let class = items(class, "/scheduling/tolerations");
    if !class.is_empty() {
        // What another one includes is left out; of equal ones the pod's stays.
        let left = own.iter().filter(|one| !class.iter().any(|wide| wide != *one && includes(wide, one)));
        let added = class.iter().filter(|one| !own.iter().any(|wide| includes(wide, one)));
        let all: Vec<Value> = left.chain(added).cloned().collect();
        set(child(pod, "spec"), "tolerations", all);
    }
    Ok(())
}

/// Whether `wide` tolerates all that `narrow` does.
fn includes(wide: &Value, narrow: &Value) -> bool {
    if wide == narrow {
        return true;
    }
    let same = |field: &str| text(wide, field) == text(narrow, field);
    let exists = text(wide, "/operator") == "Exists";
    let keys = same("/key") || (exists && text(wide, "/key").is_empty());
    let effects = same("/effect") || text(wide, "/effect").is_empty();
    let seconds = |toleration: &Value| int(toleration, "/tolerationSeconds");
    let as_long = match (text(wide, "/effect"), seconds(wide), seconds(narrow)) {
        ("NoExecute", Some(_), None) => false,
        ("NoExecute", Some(wide), Some(narrow)) => narrow <= wide,
        _ => true,
    };
    let values = exists || (text(narrow, "/operator") == "Equal" && same("/value"));
    keys && effects && as_long && values
}

//! DefaultTolerationSeconds: pods stay for a while on a node that is not ready or cannot be reached.

use balsa_kinds::walk::{child, items, set, text};
use serde_json::{Value, json};

use super::{AdmissionContext, Operation};

/// How long a pod tolerates each of the two taints.
#[derive(Clone, Copy, Debug)]
pub struct TolerationSeconds {
    pub not_ready: i64,
    pub unreachable: i64,
}

impl Default for TolerationSeconds {
    /// Stock waits five minutes.
    fn default() -> Self {
        TolerationSeconds { not_ready: 300, unreachable: 300 }
    }
}

pub(super) fn admit(ctx: &AdmissionContext<'_>, pod: &mut Value) {
    let writes = matches!(ctx.operation, Operation::Create | Operation::Update);
    if !writes || !ctx.is("", "pods") || !ctx.subresource.is_empty() {
        return;
    }
    let mut tolerations = items(pod, "/spec/tolerations").to_vec();
    let TolerationSeconds { not_ready, unreachable } = ctx.config.toleration_seconds;
    let taints =
        [("node.kubernetes.io/not-ready", not_ready), ("node.kubernetes.io/unreachable", unreachable)];
    let missing: Vec<Value> = taints
        .iter()
        .filter(|(taint, _)| !tolerations.iter().any(|toleration| tolerates(toleration, taint)))
        .map(|(taint, seconds)| json!({"key": taint, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": seconds}))
        .collect();
    if !missing.is_empty() {
        tolerations.extend(missing);
        set(child(pod, "spec"), "tolerations", tolerations);
    }
}

/// The client has said something about the taint, whatever it is.
fn tolerates(toleration: &Value, taint: &str) -> bool {
    let key = text(toleration, "/key");
    let effect = text(toleration, "/effect");
    (key.is_empty() || key == taint) && matches!(effect, "" | "NoExecute")
}

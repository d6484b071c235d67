//! NodeDeclaredFeatureValidator: refuses a resize that needs a feature which the pod's node does not declare (KEP-5328).

use balsa_kinds::walk::{items, text};
use balsa_schema::error::ApiError;
use serde_json::Value;

use super::AdmissionContext;

pub(super) fn validate(ctx: &AdmissionContext<'_>, pod: &Value, old: Option<&Value>) -> Result<(), ApiError> {
    let Some(old) = old.filter(|_| ctx.subresource == "resize" && ctx.is("", "pods")) else { return Ok(()) };
    let (name, mut missing) = (text(pod, "/spec/nodeName"), needed(pod, old));
    if name.is_empty() || missing.is_empty() {
        return Ok(());
    }
    let node = ctx
        .get("", "nodes", "", name)?
        .ok_or_else(|| ctx.forbidden(&format!("node {name:?} not found")))?
        .value();
    missing.retain(|feature| {
        !items(&node, "/status/declaredFeatures").iter().any(|declared| declared == feature)
    });
    match missing.join(", ").as_str() {
        "" => Ok(()),
        all => Err(ctx.forbidden(&format!(
            "pod update requires features {all} which are not available on node {name:?}"
        ))),
    }
}

fn needed(pod: &Value, old: &Value) -> Vec<&'static str> {
    let mut features = Vec::new();
    if pod["spec"]["resources"] != old["spec"]["resources"] {
        features.push("InPlacePodLevelResourcesVerticalScaling");
    }
    let mut pairs = items(pod, "/spec/initContainers").iter().zip(items(old, "/spec/initContainers"));
    if pairs.any(|(new, old)| old["restartPolicy"] != "Always" && new["resources"] != old["resources"]) {
        features.push("InPlacePodVerticalScalingInitContainers");
    }
    features
}

//! The rules of `resource.k8s.io` that need more than the object: the clock, and the labels of the namespace.

use std::time::Duration;

use balsa_kinds::meta::format_time;
use balsa_kinds::walk::{each_mut, flag, items, set_absent};
use balsa_schema::error::{ApiError, FieldError};
use jiff::Timestamp;
use serde_json::Value;

use super::{AdmissionContext, Patience};

const GROUP: &str = "resource.k8s.io";
const ADMIN_LABEL: &str = "resource.kubernetes.io/admin-access";
/// The label may have been set a moment ago.
const PATIENCE: Patience = Patience { attempts: 5, interval: Duration::from_millis(20) };

/// Gives each taint the time from which tolerations count. The count restarts when a rule changes its effect.
pub(super) fn admit(ctx: &AdmissionContext<'_>, object: &mut Value, old: Option<&Value>) {
    if ctx.is(GROUP, "resourceslices") {
        let now = format_time(Timestamp::now());
        each_mut(object, "spec.devices[].taints[]", &mut |taint| {
            set_absent(taint, "timeAdded", now.as_str())
        });
    } else if ctx.is(GROUP, "devicetaintrules") {
        let before = &old.unwrap_or(&Value::Null)["spec"]["taint"];
        each_mut(object, "spec.taint", &mut |taint| {
            let restarts = taint["effect"] != before["effect"] && taint["timeAdded"] == before["timeAdded"];
            if restarts || taint["timeAdded"].is_null() {
                taint["timeAdded"] = format_time(Timestamp::now()).into();
            }
        });
    }
}

/// Admin access reaches devices that others use, so only a namespace with the label may get it.
pub(crate) async fn admin_access_errors(
    ctx: &AdmissionContext<'_>,
    new: &Value,
    old: Option<&Value>,
) -> Result<Vec<FieldError>, ApiError> {
    if ctx.kind.group != GROUP {
        return Ok(Vec::new());
    }
    let Some(path) = new_admin_access(new, old) else { return Ok(Vec::new()) };
    for _ in 0..PATIENCE.attempts {
        let namespace = ctx.get("", "namespaces", "", ctx.namespace)?;
        if namespace.is_some_and(|namespace| namespace.value()["metadata"]["labels"][ADMIN_LABEL] == "true") {
            return Ok(Vec::new());
        }
        tokio::time::sleep(PATIENCE.interval).await;
    }
    let detail = format!(
        "admin access to devices requires the `{ADMIN_LABEL}: true` label on the containing namespace"
    );
    Ok(vec![FieldError::forbidden(path, detail)])
}

/// Returns the path at which a new claim or template asks for admin access, or an allocation first grants it.
fn new_admin_access(new: &Value, old: Option<&Value>) -> Option<String> {
    let Some(old) = old else {
        let mut requests =
            items(new, "/spec/devices/requests").iter().chain(items(new, "/spec/spec/devices/requests"));
        let index = requests.position(|request| flag(request, "/exactly/adminAccess"))?;
        return Some(format!("spec.devices.requests[{index}].adminAccess"));
    };
    let granted = |claim| {
        items(claim, "/status/allocation/devices/results")
            .iter()
            .position(|result| flag(result, "/adminAccess"))
    };
    let index = granted(new).filter(|_| granted(old).is_none())?;
    Some(format!("status.allocation.devices.results[{index}].adminAccess"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::new_admin_access;

    #[test]
    fn access_is_checked_when_it_is_granted_and_not_later() {
        let granted =
            json!({"status": {"allocation": {"devices": {"results": [{}, {"adminAccess": true}]}}}});
        let path = new_admin_access(&granted, Some(&json!({})));
        assert_eq!(path.as_deref(), Some("status.allocation.devices.results[1].adminAccess"));
        assert_eq!(new_admin_access(&granted, Some(&granted)), None);
    }
}

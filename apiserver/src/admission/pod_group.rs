//! The three plugins that guard pod groups.

use std::time::Duration;

use balsa_kinds::meta::is_deleting;
use balsa_kinds::walk::{flag, items, text};
use balsa_schema::error::ApiError;
use serde_json::Value;

use super::storage_protection::add_finalizer;
use super::{AdmissionContext, Operation, Patience};

const GROUP: &str = "scheduling.k8s.io";
/// A Workload and its groups are often created in one go.
const PATIENCE: Patience = Patience { attempts: 20, interval: Duration::from_millis(50) };

/// PodGroupProtection: a group stays until its controller has seen that no pod uses it.
pub(super) fn protect(ctx: &AdmissionContext<'_>, group: &mut Value) {
    if creates_group(ctx) {
        add_finalizer(group, "scheduling.k8s.io/podgroup-protection");
    }
}

/// PodGroupWorkloadExists: the template that a new group names must exist.
pub(super) async fn require_template(ctx: &AdmissionContext<'_>, group: &Value) -> Result<(), ApiError> {
    if !creates_group(ctx) {
        return Ok(());
    }
    let Some(reference) = group.pointer("/spec/podGroupTemplateRef/workload") else { return Ok(()) };
    let (name, template) = (text(reference, "/workloadName"), text(reference, "/podGroupTemplateName"));
    let has_template = |workload: &Value| {
        items(workload, "/spec/podGroupTemplates").iter().any(|one| one["name"] == template)
    };
    let found = ctx.wait_for((GROUP, "workloads"), ctx.namespace, name, PATIENCE).await?;
    let why = match found.map(|workload| workload.value()) {
        None => format!("Workload {name:?} not found"),
        Some(workload) if is_deleting(&workload) => format!("Workload {name:?} is being deleted"),
        Some(workload) if has_template(&workload) => return Ok(()),
        Some(_) => format!("PodGroupTemplate {template:?} not found in Workload {name:?}"),
    };
    Err(ctx.forbidden(&format!("PodGroup rejected: {why}")))
}

/// JobValidation: the size of a gang is fixed, and so is the parallelism of the Job that names or owns it.
pub(super) fn keep_gang_size(
    ctx: &AdmissionContext<'_>,
    job: &Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    let is_resized = |old: &Value| old["spec"]["parallelism"] != job["spec"]["parallelism"];
    if !ctx.is("batch", "jobs") || !old.is_some_and(is_resized) {
        return Ok(());
    }
    let is_job = |owner: &Value| flag(owner, "/controller") && owner["uid"] == job["metadata"]["uid"];
    let groups: Vec<Value> = match text(job, "/spec/template/spec/schedulingGroup/podGroupName") {
        "" => {
            let all = ctx.list(GROUP, "podgroups", ctx.namespace)?.into_iter().map(|group| group.value());
            all.filter(|group| items(group, "/metadata/ownerReferences").iter().any(is_job)).collect()
        }
        name => ctx.get(GROUP, "podgroups", ctx.namespace, name)?.iter().map(|group| group.value()).collect(),
    };
    let Some(gang) = groups.iter().find(|group| group["spec"]["schedulingPolicy"]["gang"].is_object()) else {
        return Ok(());
    };
    let name = text(gang, "/metadata/name");
    Err(ctx.forbidden(&format!(
        "cannot change parallelism for a Job referencing gang-scheduled PodGroup {name:?}"
    )))
}

/// A definition may have the same name while the built-in kind is switched off.
fn creates_group(ctx: &AdmissionContext<'_>) -> bool {
    ctx.operation == Operation::Create && ctx.is(GROUP, "podgroups") && ctx.kind.custom.is_none()
}

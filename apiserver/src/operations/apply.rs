//! Server-side apply: the fields a manager wants, merged with those of others; creates what is missing.

use balsa_schema::error::ApiError;
use balsa_schema::managed_fields;
use serde_json::Value;

use super::{create, patch, scale, update};
use crate::cache::ApiObject;
use crate::limits;
use crate::pipeline::change::{Change, Ownership, Seen, manager};
use crate::pipeline::{Api, Target, WriteOutcome, Writer};

pub struct Apply {
    /// In the target's version: only the fields that the manager wants.
    pub object: Value,
    /// Take fields over from other managers.
    pub force: bool,
}

/// An apply to a scale returns the scaled object.
pub async fn apply(
    api: &Api,
    target: &Target,
    writer: &Writer,
    apply: Apply,
) -> Result<WriteOutcome, ApiError> {
    if target.subresource == "scale" {
        let object = scale::applied(api, target, writer, &apply).await?;
        return Ok(WriteOutcome { object, created: false });
    }
    let Apply { object, force } = apply;
    let change = Change {
        target,
        writer,
        aspect: update::aspect_of(target),
        ownership: Ownership::Done,
        seen: Seen::Object,
    };
    let warnings = writer.warnings.checkpoint();
    for _ in 0..limits::CONFLICT_ATTEMPTS {
        let changed =
            change.run_as("patch", api, |base, old| merged(target, writer, &object, force, base, old)).await;
        match changed {
            Err(error) if target.subresource.is_empty() && target.is_absent(&error) => warnings.restore(),
            outcome => return outcome.map(|object| WriteOutcome { object, created: false }),
        }
        match create_applied(api, target, writer, &object, force).await {
            Err(error) if error.is_already_exists() => warnings.restore(),
            outcome => return outcome,
        }
    }
    Err(ApiError::modified(&target.group_resource(), &target.name))
}

async fn create_applied(
    api: &Api,
    target: &Target,
    writer: &Writer,
    object: &Value,
    force: bool,
) -> Result<WriteOutcome, ApiError> {
    let mut new =
        managed_fields::apply(&*target.kind, None, object, &manager(target, writer, "Apply"), force)?;
    update::begin_create(target, writer, &mut new)?;
    update::require_create(api, target, writer).await?;
    let object = create::make(api, target, writer, new, true).await?;
    Ok(WriteOutcome { object, created: true })
}

fn merged(
    target: &Target,
    writer: &Writer,
    applied: &Value,
    force: bool,
    base: &ApiObject,
    old: &Value,
) -> Result<Value, ApiError> {
    let kind = &*target.kind;
    let mut live = old.clone();
    kind.from_hub(&mut live);
    let mut new =
        managed_fields::apply(kind, Some(&live), applied, &manager(target, writer, "Apply"), force)?;
    patch::finish(target, &mut new, base)?;
    Ok(new)
}

//! Server-side apply: the fields a manager wants, merged with those of others; creates what is missing.

use serde_json::Value;

use super::{create, scale, update};
use crate::cache::CachedObject;
use crate::error::ApiError;
use crate::limits;
use crate::pipeline::change::{Change, Ownership, Seen, manager};
use crate::pipeline::{Api, Target, Writer, Written, meta, new_object};
use crate::schema::managed_fields;

pub struct Apply {
    /// In the target's version: only the fields that the manager wants.
    pub object: Value,
    /// Take fields over from other managers.
    pub force: bool,
}

/// An apply to a scale returns the scaled object.
pub async fn apply(api: &Api, target: &Target, writer: &Writer, apply: Apply) -> Result<Written, ApiError> {
    if target.subresource == "scale" {
        let object = scale::applied(api, target, writer, &apply).await?;
        return Ok(Written { object, created: false });
    }
    let Apply { mut object, force } = apply;
    new_object::settle_namespace(target, &mut object)?;
    if !meta::text(&object, "name").is_empty() && meta::text(&object, "name") != target.name {
        return Err(ApiError::bad_request(format!(
            "the name of the object ({}) does not match the name on the URL ({})",
            meta::text(&object, "name"),
            target.name
        )));
    }
    if let Some(kind) = object["kind"].as_str().filter(|kind| *kind != target.kind.kind) {
        let version = target.kind.api_version();
        return Err(ApiError::bad_request(format!("invalid object type: {version}, Kind={kind}")));
    }
    meta::metadata_mut(&mut object).insert("name".into(), target.name.clone().into());
    let may_create = target.subresource.is_empty() && meta::text(&object, "resourceVersion").is_empty();
    let uid = if target.subresource.is_empty() { meta::text(&object, "uid") } else { "" };
    let change = Change {
        target,
        writer,
        aspect: update::aspect_of(target),
        ownership: Ownership::Done,
        seen: Seen::Object,
    };
    for _ in 0..limits::CONFLICT_ATTEMPTS {
        let changed =
            change.run_as("patch", api, |base, old| merged(target, writer, &object, force, base, old)).await;
        match changed {
            // Stock's storage migrator takes this conflict to mean that the object was deleted meanwhile.
            Err(error) if target.is_absent(&error) && !uid.is_empty() => {
                return Err(target.conflict(&format!(
                    "uid mismatch: the provided object specified UID {uid}, and no existing object was found"
                )));
            }
            Err(error) if may_create && target.is_absent(&error) => {}
            outcome => return outcome.map(|object| Written { object, created: false }),
        }
        match create_applied(api, target, writer, &object, force).await {
            Err(error) if error.is_already_exists() => {}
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
) -> Result<Written, ApiError> {
    update::require_create(api, target, writer).await?;
    let new = managed_fields::apply(&*target.kind, None, object, &manager(target, writer, "Apply"), force)?;
    let object = create::make(api, target, writer, new, true).await?;
    Ok(Written { object, created: true })
}

fn merged(
    target: &Target,
    writer: &Writer,
    applied: &Value,
    force: bool,
    base: &CachedObject,
    old: &Value,
) -> Result<Value, ApiError> {
    if let Some(version) = meta::resource_version(applied)?
        && version != base.revision
    {
        return Err(ApiError::modified(&target.group_resource(), &target.name));
    }
    update::check_uid(target, applied, base)?;
    let kind = &*target.kind;
    let mut live = old.clone();
    kind.from_hub(&mut live);
    let mut new =
        managed_fields::apply(kind, Some(&live), applied, &manager(target, writer, "Apply"), force)?;
    kind.default(&mut new);
    kind.to_hub(&mut new);
    update::keep_system_fields(target, &mut new, old)?;
    Ok(new)
}

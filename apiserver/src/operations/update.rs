//! Update (PUT): replaces the object or its status.

use balsa_kinds::check::IMMUTABLE;
use balsa_kinds::meta;
use balsa_schema::error::{ApiError, FieldError};
use serde_json::Value;

use super::create;
use super::parked::Parked;
use crate::cache::ApiObject;
use crate::pipeline::change::{Aspect, Change};
use crate::pipeline::{Api, Target, WriteOutcome, Writer, new_object};

const UID_PRECONDITION: &str = "Precondition failed: UID in precondition: ";

/// `object` is in the target's version, as decoded.
pub async fn update(
    api: &Api,
    target: &Target,
    writer: &Writer,
    mut object: Value,
) -> Result<WriteOutcome, ApiError> {
    settle(target, &mut object)?;
    meta::drop_repeated_owners(&mut object, &writer.warnings);
    let may_create = target.kind.traits.create_on_update && target.subresource.is_empty();
    let (sent, first) = (Parked::of(&object), parking_lot::Mutex::new(Some(object)));
    let modify = |base: &ApiObject, _: &Value| {
        replacement(target, first.lock().take().map_or_else(|| sent.object(), Ok)?, base)
    };
    let warnings = writer.warnings.checkpoint();
    match Change::tracked(target, writer, aspect_of(target)).commit(api, modify).await {
        Err(error) if may_create && target.is_absent(&error) => {
            warnings.restore();
            let mut sent = sent.object()?;
            require_create(api, target, writer).await?;
            begin_create(target, writer, &mut sent)?;
            Ok(WriteOutcome {
                object: Box::pin(create::create(api, target, writer, sent)).await?,
                created: true,
            })
        }
        changed => changed.map(|object| WriteOutcome { object, created: false }),
    }
}

/// Checks an update or apply of an absent object, and makes its body that of a create.
pub(super) fn begin_create(target: &Target, writer: &Writer, object: &mut Value) -> Result<(), ApiError> {
    // The storage migrator of Kubernetes takes this conflict to mean that the object was deleted meanwhile.
    let uid = meta::text(object, "uid");
    if !uid.is_empty() {
        return Err(target.conflict(&format!(
            "uid mismatch: the provided object specified UID {uid}, and no existing object was found"
        )));
    }
    settle(target, object)?;
    meta::resource_version(object)?;
    if !writer.dry_run {
        meta::metadata_mut(object).remove("resourceVersion");
    }
    Ok(())
}

/// The request was authorized as an update or a patch; what it makes takes the right to create as well.
pub async fn require_create(api: &Api, target: &Target, writer: &Writer) -> Result<(), ApiError> {
    api.authorizer.require(&writer.user, &target.info("create")).await?;
    if target.kind.serves("create") { Ok(()) } else { Err(target.kind.refuses("create")) }
}

pub fn aspect_of(target: &Target) -> Aspect {
    let part = target.kind.subresource(&target.subresource).and_then(|subresource| subresource.part);
    match (target.subresource.as_str(), part) {
        ("status", _) => Aspect::Status,
        (_, Some(part)) => Aspect::Part(part),
        (_, None) => Aspect::Object,
    }
}

/// The body must name the object that the path names.
pub(super) fn settle(target: &Target, object: &mut Value) -> Result<(), ApiError> {
    new_object::settle_namespace(target, object)?;
    let name = meta::text(object, "name");
    if name.is_empty() {
        return Err(ApiError::bad_request(format!(
            "the name of the object ({} based on URL) was undeterminable: name must be provided",
            target.name
        )));
    }
    if name != target.name {
        return Err(ApiError::bad_request(format!(
            "the name of the object ({name}) does not match the name on the URL ({})",
            target.name
        )));
    }
    Ok(())
}

fn replacement(target: &Target, mut wanted: Value, base: &ApiObject) -> Result<Value, ApiError> {
    target.kind.default_and_convert(&mut wanted);
    check_uid(target, &wanted, base)?;
    check_revision(target, &wanted, base)?;
    Ok(wanted)
}

/// A resourceVersion in the wanted object is a precondition. Some kinds require one.
pub(super) fn check_revision(target: &Target, wanted: &Value, base: &ApiObject) -> Result<(), ApiError> {
    match meta::resource_version(wanted)? {
        Some(version) if version != base.revision => {
            Err(ApiError::modified(&target.group_resource(), &target.name))
        }
        None if !target.kind.traits.unconditional_update => {
            let error = FieldError::invalid("metadata.resourceVersion", 0, "must be specified for an update");
            Err(ApiError::invalid(&target.group_kind(), &target.name, vec![error]))
        }
        _ => Ok(()),
    }
}

/// A uid in the wanted object is a precondition.
pub fn check_uid(target: &Target, wanted: &Value, base: &ApiObject) -> Result<(), ApiError> {
    let uid = meta::text(wanted, "uid");
    if uid.is_empty() || uid == base.uid {
        return Ok(());
    }
    Err(target.conflict(&format!("{UID_PRECONDITION}{uid}, UID in object meta: {}", base.uid)))
}

/// kube-apiserver answers a patch with another uid as it answers any change of an immutable field. Over gRPC it stays a conflict,
/// which tells Balsa's components that the object was replaced.
pub(crate) fn as_immutable_uid(target: &Target, error: ApiError) -> ApiError {
    let prefix = target.conflict(UID_PRECONDITION).to_string();
    let sent = error.status().message.strip_prefix(&prefix).and_then(|rest| rest.rsplit_once(", UID in "));
    let Some((uid, _)) = sent.filter(|_| target.subresource != "scale") else { return error };
    let immutable = FieldError::invalid("metadata.uid", uid, IMMUTABLE);
    ApiError::invalid(&target.group_kind(), &target.name, vec![immutable])
}

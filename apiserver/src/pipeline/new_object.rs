//! A new object from the client's form to the stored one.

use balsa_base::flags::kubernetes::Gate;
use balsa_kinds::kinds::{Kind, drop_gated_fields};
use balsa_kinds::meta::{drop_repeated_owners, format_time, metadata_mut};
use balsa_schema::error::ApiError;
use balsa_schema::{canonicalize, managed_fields};
use jiff::Timestamp;
use serde_json::Value;

use super::change::track;
use super::{Api, Target, Writer, check_nesting, parameter_rights};
use crate::admission::{self, Operation};
use crate::authz::check_escalation;
use crate::metrics::Step;

/// Characters of generated names: no vowels, so that no words arise. Stock set and length.
const NAME_ALPHABET: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
const NAME_RANDOM_LENGTH: usize = 5;
/// Generated names stay within a DNS label.
const NAME_BASE_LENGTH: usize = 63 - NAME_RANDOM_LENGTH;

/// Settles namespace and name: the path's and the body's must agree.
pub fn settle_identity(target: &mut Target, object: &mut Value) -> Result<(), ApiError> {
    settle_namespace(target, object)?;
    let metadata = metadata_mut(object);
    let generate = metadata.get("generateName").and_then(Value::as_str).unwrap_or_default().to_owned();
    let name = metadata.get("name").and_then(Value::as_str).unwrap_or_default().to_owned();
    target.name = if name.is_empty() && !generate.is_empty() { generated_name(&generate) } else { name };
    if target.name.is_empty() {
        metadata.remove("name");
    } else {
        metadata.insert("name".into(), target.name.clone().into());
    }
    Ok(())
}

pub fn settle_namespace(target: &Target, object: &mut Value) -> Result<(), ApiError> {
    let metadata = metadata_mut(object);
    let given = metadata.get("namespace").and_then(Value::as_str).unwrap_or_default();
    if !target.kind.namespaced {
        metadata.remove("namespace");
        return Ok(());
    }
    if !given.is_empty() && given != target.namespace {
        return Err(ApiError::bad_request(
            "the namespace of the provided object does not match the namespace sent on the request",
        ));
    }
    metadata.insert("namespace".into(), target.namespace.clone().into());
    Ok(())
}

pub fn generated_name(base: &str) -> String {
    let mut name: String = base.chars().take(NAME_BASE_LENGTH).collect();
    let alphabet = NAME_ALPHABET;
    name.extend((0..NAME_RANDOM_LENGTH).map(|_| char::from(alphabet[rand::random_range(0..alphabet.len())])));
    name
}

/// Defaults, system metadata, admission, validation. `object` is in the target's version on entry and in the
/// working version on return. `applied`: managed fields have been computed by apply already.
pub async fn make(
    api: &Api,
    target: &Target,
    writer: &Writer,
    object: &mut Value,
    applied: bool,
) -> Result<(), ApiError> {
    let borrows_labels = target.kind.borrows_labels(object);
    target.kind.default_and_convert(object);
    set_system_fields(object);
    drop_repeated_owners(object, &writer.warnings);
    // The writer owns what it sent and its defaults, under the field names of its version. It does not own what admission
    // adds: its next apply would remove that.
    if !applied {
        track(target, writer, object, None);
    }
    let hub = target.kind.working();
    hub.prepare_create(object);
    drop_gated_fields(hub, api.features, object, None, &writer.warnings);
    if hub.is("", "pods") && !api.features.is_on(Gate::PodLevelResources) {
        // The QoS class must not count the resources that were dropped.
        hub.prepare_create(object);
    }
    let context = api.admission_context(Operation::Create, target, writer);
    let admitted = async {
        api.admit_new(&context, target, object).await?;
        api.let_change(&context, Some(object), None).await
    };
    if api.step(Step::Admit, &context, admitted).await? {
        managed_fields::replace_if_malformed(object, None);
        drop_repeated_owners(object, &writer.warnings);
        set_system_fields(object);
        admission::set_requester(&context, object);
        hub.prepare_create(object);
        drop_gated_fields(hub, api.features, object, None, &writer.warnings);
    }
    api.catch_up_for_rbac(target, writer).await?;
    check_escalation(&api.authorizer, &writer.user, &target.info("create"), object, None).await?;
    if borrows_labels {
        Kind::return_labels(object);
    }
    hub.finish_create(object);
    hub.default(object);
    let mut errors = hub.validate(object);
    api.allocator.revise_errors(hub, object, &mut errors)?;
    target.kind.refine_errors(&mut errors, object, None, api.features);
    errors.extend(admission::admin_access_errors(&context, object, None).await?);
    if !errors.is_empty() {
        return Err(ApiError::invalid(&target.group_kind(), &target.name, errors));
    }
    hub.object_warnings(object, None).iter().for_each(|text| writer.warnings.add(text));
    parameter_rights::check(api, target, &writer.user, object, None).await?;
    admission::validate(&context, object, None).await?;
    api.require_further_rights(&context, object, None).await?;
    api.judge(&context, Some(object), None).await?;
    canonicalize(hub, object);
    check_nesting(object)
}

fn set_system_fields(object: &mut Value) {
    let metadata = metadata_mut(object);
    for member in ["selfLink", "deletionTimestamp", "deletionGracePeriodSeconds", "resourceVersion"] {
        metadata.remove(member);
    }
    metadata.insert("uid".into(), uuid::Uuid::new_v4().to_string().into());
    metadata.insert("creationTimestamp".into(), format_time(Timestamp::now()).into());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_names_fit_a_label() {
        let name = generated_name(&"a".repeat(80));
        assert_eq!(name.len(), 63);
        assert!(generated_name("web-").starts_with("web-"));
    }
}

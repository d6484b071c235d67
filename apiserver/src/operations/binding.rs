//! `pods/binding`: the scheduler's one write, which gives a pod its node, once.

use balsa_kinds::kinds::pod::{set_condition, validate_annotation_change};
use balsa_kinds::meta;
use balsa_kinds::metadata_rules::validate_labels_and_annotations;
use balsa_kinds::walk::{child, entries, set};
use balsa_machinery::names;
use balsa_schema::error::{ApiError, FieldError, GroupKind, GroupResource};
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::admission::Operation;
use crate::cache::ApiObject;
use crate::pipeline::change::{Aspect, Change, Ownership, Seen};
use crate::pipeline::{Api, Target, Writer, new_object};

pub async fn bind(api: &Api, target: &Target, writer: &Writer, binding: &Value) -> Result<(), ApiError> {
    new_object::settle_namespace(target, &mut binding.clone())?;
    if meta::text(binding, "name") != target.name {
        return Err(ApiError::bad_request("name in URL does not match name in Binding object"));
    }
    node_of(target, binding)?;
    if target.name.is_empty() {
        return Err(ApiError::bad_request("Name parameter required."));
    }
    if let Some(why) = names::path_segment(&target.name).first() {
        return Err(ApiError::bad_request(format!("Name parameter invalid: {:?}: {why}", target.name)));
    }
    let context = api.admission_context(Operation::Create, target, writer);
    let binding = &api.admit_body(&context, binding).await?;
    let node = node_of(target, binding)?;
    let change =
        Change { target, writer, aspect: Aspect::Exact, ownership: Ownership::Done, seen: Seen::Body };
    change.commit(api, |base, old| bound(target, binding, node, base, old)).await.map(drop)
}

fn node_of<'b>(target: &Target, binding: &'b Value) -> Result<&'b str, ApiError> {
    let mut errors = Vec::new();
    let kind = binding["target"]["kind"].as_str().unwrap_or_default();
    if !matches!(kind, "" | "Node") {
        errors.push(FieldError::not_supported("target.kind", kind, &["Node", "<empty>"]));
    }
    let node = binding["target"]["name"].as_str().unwrap_or_default();
    if node.is_empty() {
        errors.push(FieldError::required("target.name", ""));
    } else {
        errors.extend(
            names::dns_subdomain(node).into_iter().map(|why| FieldError::invalid("target.name", node, why)),
        );
    }
    errors.extend(validate_labels_and_annotations(binding));
    if errors.is_empty() {
        Ok(node)
    } else {
        Err(ApiError::invalid(&GroupKind::new("", "Binding"), &target.name, errors))
    }
}

fn bound(
    target: &Target,
    binding: &Value,
    node: &str,
    base: &ApiObject,
    old: &Value,
) -> Result<Value, ApiError> {
    super::update::check_uid(target, binding, base)?;
    let version = meta::text(binding, "resourceVersion");
    if !version.is_empty() && version != base.revision.to_string() {
        return Err(ApiError::modified(&target.group_resource(), &target.name));
    }
    let name = &target.name;
    if meta::is_deleting(old) {
        return Err(refused(target, &format!("pod {name} is being deleted, cannot be assigned to a host")));
    }
    if let Some(taken) = old["spec"]["nodeName"].as_str().filter(|taken| !taken.is_empty()) {
        return Err(refused(target, &format!("pod {name} is already assigned to node \"{taken}\"")));
    }
    if old["spec"]["schedulingGates"].as_array().is_some_and(|gates| !gates.is_empty()) {
        return Err(refused(target, &format!("pod {name} has non-empty .spec.schedulingGates")));
    }
    let mut new = old.clone();
    new["spec"]["nodeName"] = json!(node);
    copy_metadata(target, binding, &mut new, old)?;
    set_condition(
        &mut new,
        json!({"type": "PodScheduled", "status": "True"}),
        &meta::format_time(Timestamp::now()),
    );
    if let Some(status) = new["status"].as_object_mut() {
        status.remove("nominatedNodeName");
    }
    Ok(new)
}

/// The labels and annotations of a binding go to the pod, under the rules of a pod update.
fn copy_metadata(target: &Target, binding: &Value, new: &mut Value, old: &Value) -> Result<(), ApiError> {
    for member in ["labels", "annotations"] {
        for (key, value) in entries(&binding["metadata"][member], "") {
            set(child(child(new, "metadata"), member), key, value.clone());
        }
    }
    if new["metadata"] == old["metadata"] {
        return Ok(());
    }
    let errors = [validate_labels_and_annotations(new), validate_annotation_change(new, old)].concat();
    if errors.is_empty() {
        Ok(())
    } else {
        Err(ApiError::invalid(&GroupKind::new("", "Binding"), &target.name, errors))
    }
}

/// The stock server names the subresource in this conflict.
fn refused(target: &Target, why: &str) -> ApiError {
    ApiError::conflict(&GroupResource::new("", "pods/binding"), &target.name, why)
}

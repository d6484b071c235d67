//! The scale subresource: `autoscaling/v1 Scale` as a view of a workload's replicas.

use std::sync::Arc;

use balsa_kinds::check::not_negative;
use balsa_kinds::custom::columns::Scale;
use balsa_kinds::kinds::selector;
use balsa_kinds::meta;
use balsa_schema::error::{ApiError, GroupKind};
use balsa_schema::managed_fields::{self, Manager};
use balsa_schema::{Gvk, decode, patch as patches};
use serde_json::{Value, json};

use super::apply::Apply;
use super::patch::{Patch, PatchType, refuse_another_type, refuse_strategic};
use super::update::{check_revision, check_uid, settle};
use crate::cache::ApiObject;
use crate::pipeline::change::{Aspect, Change, Face, Ownership, Seen, manager};
use crate::pipeline::{Api, Target, Writer};

const SCALE: Gvk<'static> = Gvk::new("autoscaling", "v1", "Scale");
/// Stands for the replicas of a custom resource that has none, so that a write must set them.
const UNSET_REPLICAS: i32 = i32::MIN;

pub async fn get(api: &Api, target: &Target) -> Result<Value, ApiError> {
    let object = super::get::get(api, target, None).await?.value();
    if let Some(scale) = custom(target) {
        let (shown, replicas) = scale.read(&object).map_err(ApiError::internal)?;
        let absent = || format!("the spec replicas field {:?} does not exist", scale.spec_replicas);
        return replicas.map(|_| shown).ok_or_else(|| ApiError::internal(absent()));
    }
    view(target, &object)
}

pub async fn update(api: &Api, target: &Target, writer: &Writer, scale: &Value) -> Result<Value, ApiError> {
    let mut scale = scale.clone();
    settle(target, &mut scale)?;
    let replace = |base: &ApiObject, present: &Value| {
        check_uid(target, &scale, base)?;
        Ok(tracked(target, writer, present, scale.clone()))
    };
    view(target, &write(api, target, writer, "update", replace).await?.value())
}

pub async fn patch(
    api: &Api,
    target: &Target,
    writer: &Writer,
    patch: &Patch<'_>,
) -> Result<Value, ApiError> {
    refuse_strategic(target, patch)?;
    let modify = |_: &ApiObject, present: &Value| {
        let patched = match patch.patch_type {
            PatchType::Json => patches::json(SCALE, present, patch.body)?,
            PatchType::Merge => patches::merge(SCALE, present, patch.body)?,
            PatchType::Strategic => patches::strategic(SCALE, present, patch.body)?,
        };
        refuse_another_type(patch, &patched, present, false)?;
        let decoded = decode::patched(SCALE, patched, patch.validation)?;
        decoded.warnings.iter().for_each(|text| writer.warnings.add(text));
        Ok(tracked(target, writer, present, decoded.object))
    };
    view(target, &write(api, target, writer, "patch", modify).await?.value())
}

/// Server-side apply of a Scale. The manager comes to own the replicas of the scaled object, which is returned.
pub(super) async fn applied(
    api: &Api,
    target: &Target,
    writer: &Writer,
    apply: &Apply,
) -> Result<Arc<ApiObject>, ApiError> {
    let manager = Manager { api_version: SCALE.api_version(), ..manager(target, writer, "Apply") };
    let merge = |_: &ApiObject, present: &Value| {
        managed_fields::apply(SCALE, Some(present), &apply.object, &manager, apply.force)
    };
    write(api, target, writer, "patch", merge).await
}

fn tracked(target: &Target, writer: &Writer, present: &Value, mut scale: Value) -> Value {
    let manager = Manager { api_version: SCALE.api_version(), ..manager(target, writer, "Update") };
    managed_fields::update(SCALE, Some(present), &mut scale, &manager);
    scale
}

/// `wanted` gets the present Scale with the owners of its replicas, and returns the new one with the new owners.
async fn write(
    api: &Api,
    target: &Target,
    writer: &Writer,
    verb: &str,
    wanted: impl Fn(&ApiObject, &Value) -> Result<Value, ApiError>,
) -> Result<Arc<ApiObject>, ApiError> {
    let scale_of = ScaleOf(target);
    let seen = Seen::Through(&scale_of);
    let change = Change { target, writer, aspect: Aspect::Object, ownership: Ownership::Done, seen };
    let path = custom(target).map_or(".spec.replicas", |scale| scale.spec_replicas.as_str());
    let modify = |base: &ApiObject, old: &Value| {
        let mut present = view(target, old)?;
        if custom(target).is_some() && old.pointer(&path.replace('.', "/")).is_none() {
            present["spec"]["replicas"] = UNSET_REPLICAS.into();
        }
        managed_fields::to_scale(old, path, &mut present);
        let mut scale = wanted(base, &present)?;
        settle(target, &mut scale)?;
        let mut new = old.clone();
        scale_of.take(&scale, &mut new)?;
        if custom(target).is_none() {
            check_uid(target, &scale, base)?;
        }
        if !meta::text(&scale, "resourceVersion").is_empty() {
            check_revision(target, &scale, base)?;
        }
        managed_fields::from_scale(&scale, path, &mut new);
        Ok(new)
    };
    change.run_as(verb, api, modify).await
}

struct ScaleOf<'a>(&'a Target);

impl Face for ScaleOf<'_> {
    fn show(&self, object: &Value) -> Result<Value, ApiError> {
        view(self.0, object)
    }

    fn take(&self, scale: &Value, object: &mut Value) -> Result<(), ApiError> {
        let replicas = replicas(self.0, scale)?;
        match custom(self.0) {
            Some(scale) => scale.write(object, replicas).map_err(ApiError::internal)?,
            None => object["spec"]["replicas"] = json!(replicas),
        }
        Ok(())
    }
}

/// Where the definition of a custom kind finds its scale.
fn custom(target: &Target) -> Option<&Scale> {
    target.kind.custom.as_ref()?.scale.as_ref()
}

fn replicas(target: &Target, scale: &Value) -> Result<i64, ApiError> {
    let replicas = match &scale["spec"]["replicas"] {
        Value::Null => 0,
        number => number.as_i64().ok_or_else(|| {
            ApiError::bad_request(
                "Scale in version \"v1\" cannot be handled as a Scale: spec.replicas is no number",
            )
        })?,
    };
    // The rules of a custom resource are checked once it holds the new count.
    if let Some(custom) = custom(target) {
        let unset = || format!("the spec replicas field {:?} cannot be empty", custom.spec_replicas);
        return if replicas == i64::from(UNSET_REPLICAS) {
            Err(ApiError::bad_request(unset()))
        } else {
            Ok(replicas)
        };
    }
    let mut errors = Vec::new();
    not_negative(&scale["spec"], "spec", "replicas", &mut errors);
    if errors.is_empty() {
        return Ok(replicas);
    }
    Err(ApiError::invalid(&GroupKind::new("autoscaling", "Scale"), &target.name, errors))
}

/// The Scale that an object shows.
pub(crate) fn view(target: &Target, object: &Value) -> Result<Value, ApiError> {
    match custom(target) {
        Some(scale) => {
            let (shown, _) = scale.read(object).map_err(ApiError::internal)?;
            Ok(shown)
        }
        None => Ok(workload(object)),
    }
}

fn workload(object: &Value) -> Value {
    let metadata = &object["metadata"];
    let mut scale = json!({
        "kind": "Scale",
        "apiVersion": "autoscaling/v1",
        "metadata": {},
        "spec": {},
        "status": { "replicas": object["status"]["replicas"].as_i64().unwrap_or(0) },
    });
    for member in ["name", "namespace", "uid", "resourceVersion", "creationTimestamp"] {
        if let Some(value) = metadata.get(member) {
            scale["metadata"][member] = value.clone();
        }
    }
    if let Some(replicas) = object["spec"]["replicas"].as_i64().filter(|replicas| *replicas != 0) {
        scale["spec"]["replicas"] = json!(replicas);
    }
    let selector = selector_text(&object["spec"]["selector"]);
    if !selector.is_empty() {
        scale["status"]["selector"] = json!(selector);
    }
    scale
}

/// A label selector, or a plain map as replication controllers have, in the form of a query parameter.
fn selector_text(selector: &Value) -> String {
    let Some(members) = selector.as_object() else { return String::new() };
    let is_label_selector = members.contains_key("matchLabels") || members.contains_key("matchExpressions");
    if is_label_selector {
        return selector::parse(selector).map_or_else(String::new, |s| s.to_string());
    }
    let pairs = members.iter().map(|(key, value)| format!("{key}={}", value.as_str().unwrap_or_default()));
    pairs.collect::<Vec<_>>().join(",")
}

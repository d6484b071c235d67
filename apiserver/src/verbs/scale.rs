//! The scale subresource: `autoscaling/v1 Scale` as a view of a workload's replicas.

use std::sync::Arc;

use balsa_proto::meta::selector::Selector;
use serde_json::{Value, json};

use super::apply::Apply;
use super::patch::{Patch, PatchType, refuse_another_type};
use crate::cache::CachedObject;
use crate::custom::columns::Scale;
use crate::error::{ApiError, FieldError, GroupKind};
use crate::kinds::walk::keep;
use crate::pipeline::change::{Aspect, Change, Face, Ownership, Seen, manager};
use crate::pipeline::{Api, Target, Writer, meta};
use crate::schema::{Gvk, decode, managed_fields, patch as patches};

const SCALE: Gvk<'static> = Gvk::new("autoscaling", "v1", "Scale");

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
    write(api, target, writer, |_| Ok(scale.clone())).await
}

pub async fn patch(
    api: &Api,
    target: &Target,
    writer: &Writer,
    patch: &Patch<'_>,
) -> Result<Value, ApiError> {
    write(api, target, writer, |present| {
        let patched = match patch.patch_type {
            PatchType::Json => patches::json(SCALE, present, patch.body)?,
            // Scale has no lists, so a strategic merge is a plain merge.
            PatchType::Merge | PatchType::Strategic => patches::merge(SCALE, present, patch.body)?,
        };
        refuse_another_type(&patched, present)?;
        let decoded = decode::patched(SCALE, patched, patch.validation)?;
        decoded.warnings.iter().for_each(|text| writer.warnings.add(text));
        Ok(decoded.object)
    })
    .await
}

/// Server-side apply of a Scale. The manager comes to own the replicas of the scaled object, which is returned.
pub(super) async fn applied(
    api: &Api,
    target: &Target,
    writer: &Writer,
    apply: &Apply,
) -> Result<Arc<CachedObject>, ApiError> {
    let manager = manager(target, writer, "Apply");
    // Applied to nothing, the body is checked against the schema of a Scale.
    let scale = managed_fields::apply(SCALE, None, &apply.object, &manager, apply.force)?;
    let scale_of = ScaleOf(target);
    let mut part = json!({ "apiVersion": target.kind.api_version(), "kind": target.kind.kind.as_str() });
    if !apply.object["spec"]["replicas"].is_null() {
        scale_of.take(&scale, &mut part)?;
    }
    let seen = Seen::Through(&scale_of);
    let change = Change { target, writer, aspect: Aspect::Object, ownership: Ownership::Done, seen };
    let modify = |base: &CachedObject, old: &Value| {
        check_identity(target, &scale, base)?;
        let merged = managed_fields::apply(&*target.kind, Some(old), &part, &manager, apply.force)?;
        let (before, after) = (view(target, old)?, view(target, &merged)?);
        let mut new = old.clone();
        keep(&mut new["metadata"], &merged["metadata"], "managedFields");
        if !apply.object["spec"]["replicas"].is_null() || after["spec"] != before["spec"] {
            scale_of.take(&after, &mut new)?;
        }
        Ok(new)
    };
    change.run_as("patch", api, modify).await
}

/// The name, uid and resourceVersion of a Scale are those of its object, as far as they are given.
fn check_identity(target: &Target, scale: &Value, base: &CachedObject) -> Result<(), ApiError> {
    let name = meta::text(scale, "name");
    if !name.is_empty() && name != target.name {
        return Err(ApiError::bad_request(format!(
            "the name of the object ({name}) does not match the name on the URL ({})",
            target.name
        )));
    }
    if meta::resource_version(scale)?.is_some_and(|version| version != base.revision) {
        return Err(ApiError::modified(&target.group_resource(), &target.name));
    }
    super::update::check_uid(target, scale, base)
}

async fn write(
    api: &Api,
    target: &Target,
    writer: &Writer,
    wanted: impl Fn(&Value) -> Result<Value, ApiError>,
) -> Result<Value, ApiError> {
    let scale_of = ScaleOf(target);
    let seen = Seen::Through(&scale_of);
    let change = Change { target, writer, aspect: Aspect::Object, ownership: Ownership::Track, seen };
    let modify = |base: &CachedObject, old: &Value| {
        let scale = wanted(&view(target, old)?)?;
        check_identity(target, &scale, base)?;
        let mut new = old.clone();
        scale_of.take(&scale, &mut new)?;
        Ok(new)
    };
    let object: Arc<CachedObject> = change.run(api, modify).await?;
    view(target, &object.value())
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
    if replicas >= 0 {
        return Ok(replicas);
    }
    let error = FieldError::invalid("spec.replicas", replicas, "must be greater than or equal to 0");
    Err(ApiError::invalid(&GroupKind::new("autoscaling", "Scale"), &target.name, vec![error]))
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
        let parsed = serde_json::from_value(selector.clone()).ok();
        return parsed
            .and_then(|s| Selector::from_label_selector(&s).ok())
            .map_or_else(String::new, |s| s.to_string());
    }
    let pairs = members.iter().map(|(key, value)| format!("{key}={}", value.as_str().unwrap_or_default()));
    pairs.collect::<Vec<_>>().join(",")
}

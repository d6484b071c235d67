//! The FlowSchemas and PriorityLevelConfigurations of a new cluster, and what the server tells of those that there are.
//!
//! Every minute the mandatory objects are given back what was changed in them, and the suggested ones what a newer server suggests,
//! unless their annotation `apf.kubernetes.io/autoupdate-spec` says that an administrator has taken them over. The condition
//! `Dangling` of a FlowSchema says whether its priority level exists.

use std::time::Duration;

use balsa_kinds::flow::objects::{self, AUTO_UPDATE, Bootstrap, GROUP, LEVELS, SCHEMAS};
use balsa_kinds::meta;
use balsa_kinds::walk::{items, text};
use balsa_schema::canonicalize;
use balsa_schema::error::ApiError;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::{ensure, target};
use crate::cache::{ApiObject, Reader};
use crate::operations::apply::{self, Apply};
use crate::operations::{delete, update};
use crate::pipeline::{Api, Target, Writer};
use crate::request::DeleteOptions;

/// Stock value.
const INTERVAL: Duration = Duration::from_secs(60);
/// Conditions are not written more often, should another server have another opinion of them.
const PAUSE: Duration = Duration::from_secs(1);

pub(super) async fn ensure_all(api: &Api) -> Result<(), ApiError> {
    let wanted = objects::all();
    for bootstrap in &wanted {
        settle(api, bootstrap).await?;
    }
    for plural in [SCHEMAS, LEVELS] {
        remove_unwanted(api, plural, &wanted).await?;
    }
    Ok(())
}

/// Goes on for as long as this server lives.
pub(super) async fn keep(api: &Api, shutdown: &CancellationToken) {
    let all = async { tokio::join!(keep_objects(api), keep_conditions(api)) };
    let _ = shutdown.run_until_cancelled(all).await;
}

async fn keep_objects(api: &Api) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        if let Err(error) = ensure_all(api).await {
            tracing::warn!(%error, "the objects of priority and fairness are not up to date");
        }
    }
}

async fn keep_conditions(api: &Api) {
    let news = |plural| {
        let kind = place(plural, "").ok()?.kind;
        api.cache.resource(&kind).map(|resource| resource.subscribe())
    };
    let (Some(mut schemas), Some(mut levels)) = (news(SCHEMAS), news(LEVELS)) else { return };
    loop {
        if let Err(error) = tell_all(api).await {
            tracing::warn!(%error, "the conditions of FlowSchemas are not up to date");
            schemas.mark_changed();
        }
        tokio::time::sleep(PAUSE).await;
        // The cache, and with it the senders, lives in `api`.
        tokio::select! {
            _ = schemas.changed() => {}
            _ = levels.changed() => {}
        }
    }
}

fn place(plural: &str, name: &str) -> Result<Target, ApiError> {
    target(GROUP, "v1", plural, "", name)
}

fn writer(manager: &str) -> Writer {
    Writer { manager: manager.to_owned(), ..Writer::apiserver() }
}

async fn settle(api: &Api, bootstrap: &Bootstrap) -> Result<(), ApiError> {
    let place = place(bootstrap.plural, bootstrap.name)?;
    let Some(existing) = api.guess_object(&place).await? else {
        return ensure(api, &place, bootstrap.object.clone()).await.map(drop);
    };
    let mut wanted = bootstrap.object.clone();
    place.kind.default(&mut wanted);
    canonicalize(&place.kind, &mut wanted);
    let Some(revised) = revised(existing.value(), &wanted, bootstrap.is_mandatory) else { return Ok(()) };
    match update::update(api, &place, &writer("api-priority-and-fairness-config-producer-v1"), revised).await
    {
        // Changed or deleted at this moment: looked at again in a minute.
        Err(error) if error.is_conflict() || error.is_not_found() => Ok(()),
        outcome => outcome.map(drop),
    }
}

/// None if the object is as it should be.
fn revised(mut object: Value, wanted: &Value, is_mandatory: bool) -> Option<Value> {
    let annotated = annotation(&object);
    let was_never_changed = object["metadata"]["generation"] == 1;
    let may_update = is_mandatory || annotated.unwrap_or(was_never_changed);
    // What exempt requests lend is for administrators to say.
    let mut wanted_spec = wanted["spec"].clone();
    if let (Some(exempt), Some(own)) = (wanted_spec.get_mut("exempt"), object["spec"].get("exempt")) {
        *exempt = own.clone();
    }
    let is_changed = may_update && object["spec"] != wanted_spec;
    if !is_changed && annotated == Some(may_update) {
        return None;
    }
    if is_changed {
        object["spec"] = wanted_spec;
    }
    object["metadata"]["annotations"][AUTO_UPDATE] = json!(may_update.to_string());
    Some(object)
}

/// None if it is missing or says neither yes nor no.
fn annotation(object: &Value) -> Option<bool> {
    // As Go reads it.
    match object["metadata"]["annotations"][AUTO_UPDATE].as_str()? {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(false),
        _ => None,
    }
}

/// Objects that an older server suggested, and this one does not.
async fn remove_unwanted(api: &Api, plural: &str, wanted: &[Bootstrap]) -> Result<(), ApiError> {
    let is_wanted = |name: &str| wanted.iter().any(|one| one.plural == plural && one.name == name);
    for object in api.cache.objects(&place(plural, "")?.kind, "") {
        if is_wanted(&object.name) || annotation(&object.value()) != Some(true) {
            continue;
        }
        let place = place(plural, &object.name)?;
        let deleted = delete::delete(api, &place, &Writer::apiserver(), &DeleteOptions::default()).await;
        match deleted {
            Err(error) if !error.is_not_found() => return Err(error),
            _ => tracing::info!(plural, name = %object.name, "an object of an older server was removed"),
        }
    }
    Ok(())
}

/// Writes the condition of each FlowSchema where it is not true.
async fn tell_all(api: &Api) -> Result<(), ApiError> {
    let levels = place(LEVELS, "")?.kind;
    for schema in api.cache.objects(&place(SCHEMAS, "")?.kind, "") {
        let value = schema.value();
        let level = text(&value, "/spec/priorityLevelConfiguration/name");
        let condition = condition(level, api.cache.object(&levels, "", level).is_some());
        if !says(&value, &condition) {
            tell(api, &schema, condition).await?;
        }
    }
    Ok(())
}

fn condition(level: &str, exists: bool) -> Value {
    let (status, reason, end) = match exists {
        true => ("False", "Found", "it exists"),
        false => ("True", "NotFound", "there is no such object"),
    };
    let link = if exists { "and" } else { "but" };
    let message = format!(
        "This FlowSchema references the PriorityLevelConfiguration object named \"{level}\" {link} {end}"
    );
    json!({ "type": "Dangling", "status": status, "reason": reason, "message": message })
}

fn says(schema: &Value, condition: &Value) -> bool {
    let fields = ["type", "status", "reason", "message"];
    items(schema, "/status/conditions")
        .iter()
        .any(|said| fields.iter().all(|field| said[field] == condition[field]))
}

async fn tell(api: &Api, schema: &ApiObject, mut condition: Value) -> Result<(), ApiError> {
    condition["lastTransitionTime"] = json!(meta::format_time(jiff::Timestamp::now()));
    let object = json!({
        "apiVersion": format!("{GROUP}/v1"), "kind": "FlowSchema", "metadata": { "name": schema.name.as_str() },
        "status": { "conditions": [condition] },
    });
    let status = Target { subresource: "status".into(), ..place(SCHEMAS, &schema.name)? };
    let writer = writer("api-priority-and-fairness-config-consumer-v1");
    match apply::apply(api, &status, &writer, Apply { object, force: true }).await {
        Err(error) if error.is_not_found() => Ok(()),
        outcome => outcome.map(drop),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Columns: mandatory, annotation, generation, whether the spec is that of the server; what becomes of it.
    #[test]
    fn the_annotation_says_who_owns_a_spec() {
        let rows = [
            (false, Some("true"), 2, true, "as it is"),
            (false, Some("true"), 2, false, "true new"),
            (false, Some("false"), 2, false, "as it is"),
            (false, None, 1, false, "true new"),
            (false, None, 2, false, "false own"),
            (false, Some("perhaps"), 2, true, "false own"),
            (true, Some("false"), 5, false, "true new"),
        ];
        for (is_mandatory, annotation, generation, is_same, expect) in rows {
            let wanted = json!({ "spec": { "a": "new" } });
            let mut object = json!({ "metadata": { "generation": generation }, "spec": { "a": "own" } });
            if is_same {
                object["spec"]["a"] = json!("new");
            }
            if let Some(annotation) = annotation {
                object["metadata"]["annotations"] = json!({ AUTO_UPDATE: annotation });
            }
            let revised = revised(object, &wanted, is_mandatory).map(|revised| {
                let owner =
                    revised["metadata"]["annotations"][AUTO_UPDATE].as_str().unwrap_or_default().to_owned();
                let spec = if is_same { "own" } else { revised["spec"]["a"].as_str().unwrap_or_default() };
                format!("{owner} {spec}")
            });
            assert_eq!(
                revised.as_deref().unwrap_or("as it is"),
                expect,
                "{annotation:?} {generation} {is_same}"
            );
        }
    }
}

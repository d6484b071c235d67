//! Admits chaos experiments (ADR 0047). The controller and the nodes act with their own rights, so the author's are checked here.
//!
//! It is no plugin and no policy object, so that it cannot be turned off while the kinds are served.

use balsa_kinds::walk::{items, text};
use balsa_machinery::chaos::{ALLOW_LABEL, AUTHOR, workload};
use balsa_schema::error::ApiError;
use serde_json::Value;

use super::{AdmissionContext, Operation};
use crate::authz::{Authorizer, node};
use crate::request::{GROUP_MASTERS, RequestInfo};

/// Verb, resource with its group, and subresource.
type Right<'a> = (&'a str, &'a str, &'a str);

/// By hand, it takes root on a machine to strike it.
const EVERYTHING: Right = ("*", "*.*", "");
const LIST: Right = ("list", "pods", "");
const DELETE: Right = ("delete", "pods", "");
const EXEC: Right = ("create", "pods", "exec");
const ISOLATE: Right = ("create", "networkpolicies.networking.k8s.io", "");

/// The controller passes on the author of a schedule.
pub(super) fn record_author(ctx: &AdmissionContext<'_>, object: &mut Value, old: Option<&Value>) {
    if ctx.kind.plural == "strikes" || ctx.operation == Operation::Delete {
        return;
    }
    let passed_on = Some(&*object).filter(|_| old.is_none() && ctx.user.in_group(GROUP_MASTERS));
    let source = old.filter(|old| !adds_harm(object, old)).or(passed_on);
    let author = source.and_then(|source| source["metadata"]["annotations"][AUTHOR].as_str());
    object["metadata"]["annotations"][AUTHOR] = author.unwrap_or(&ctx.user.name).into();
}

pub(crate) async fn require_rights(
    ctx: &AdmissionContext<'_>,
    authorizer: &Authorizer,
    new: &Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    let (is_status, is_strike) = (!ctx.subresource.is_empty(), ctx.kind.plural == "strikes");
    if !is_status && old.is_some_and(|old| !adds_harm(new, old)) {
        return Ok(());
    }
    if is_status || is_strike {
        let is_its_node = is_status
            && is_strike
            && node::name_of(ctx.user).or(node::machine_of(ctx.user)) == Some(text(new, "/spec/nodeName"));
        let may_write = is_its_node || ctx.user.in_group(GROUP_MASTERS);
        return may_write
            .then_some(())
            .ok_or_else(|| ctx.forbidden("only the chaos controller and the struck node write this"));
    }
    if old.is_some() && ctx.kind.plural.ends_with("experiments") {
        return Err(ctx.forbidden("an experiment runs once, and can only be stopped: create a new one"));
    }
    let spec = if ctx.kind.plural.ends_with("schedules") { &new["spec"]["experiment"] } else { &new["spec"] };
    let namespace = if ctx.namespace.is_empty() { text(spec, "/namespace") } else { ctx.namespace };
    if !namespace.is_empty()
        && ctx
            .get("", "namespaces", "", namespace)?
            .is_none_or(|found| found.value()["metadata"]["labels"][ALLOW_LABEL] != "true")
    {
        return Err(ctx.forbidden(&format!(
            "the namespace has not opted in: kubectl label namespace {namespace} {ALLOW_LABEL}=true"
        )));
    }
    for needed in needed(ctx.namespace, spec) {
        authorizer.require(ctx.user, &needed).await.map_err(|error| match error.code() {
            403 => ctx.forbidden(&format!("its author must be allowed to do the same by hand, but {error}")),
            _ => error,
        })?;
    }
    Ok(())
}

/// Every change of the spec counts, except one that stops or suspends.
fn adds_harm(new: &Value, old: &Value) -> bool {
    let names =
        [new, old].into_iter().filter_map(|object| object["spec"].as_object()).flat_map(|spec| spec.keys());
    names
        .filter(|name| new["spec"][name] != old["spec"][name])
        .any(|name| !matches!(name.as_str(), "stop" | "suspend") || new["spec"][name] != true)
}

fn needed(namespace: &str, spec: &Value) -> Vec<RequestInfo> {
    let request = |(verb, resource, subresource): Right, name: &str| {
        let (resource, group) = resource.split_once('.').unwrap_or((resource, ""));
        RequestInfo {
            is_resource_request: true,
            verb: verb.to_owned(),
            api_group: group.to_owned(),
            resource: resource.to_owned(),
            subresource: subresource.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            ..RequestInfo::default()
        }
    };
    if namespace.is_empty() {
        return vec![request(EVERYTHING, "")];
    }
    let entries =
        items(spec, "/faults").iter().chain(items(spec, "/expect")).filter_map(Value::as_object).flatten();
    let kills_client = items(spec, "/faults").iter().any(|fault| fault["api"]["effect"] == "kill");
    let needs = entries.filter_map(|(field, value)| match field.as_str() {
        "at" | "for" => None,
        "api" => Some(match value["user"].as_str() {
            Some(user) => {
                RequestInfo { namespace: String::new(), ..request(("impersonate", "users", ""), user) }
            }
            None => request(("delete", "serviceaccounts", ""), text(value, "/serviceAccount")),
        }),
        "delete" => Some(request(DELETE, "")),
        "partition" | "loss" | "delay" | "bandwidth" | "dnsFailure" => Some(request(ISOLATE, "")),
        "condition" => Some(request(("get", text(value, "/resource"), ""), text(value, "/name"))),
        "recovers" => workload(text(value, "/workload"))
            .map(|(resource, name)| request(("get", &format!("{resource}.apps"), ""), name)),
        _ => Some(request(EXEC, "")),
    });
    needs.chain(kills_client.then(|| request(EXEC, ""))).chain([request(LIST, "")]).collect()
}

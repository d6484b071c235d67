//! Nobody grants what he does not hold: the check on writes of roles and bindings.
//!
//! A role may only contain rules that its writer holds, unless he may `escalate` it. A binding may only refer to
//! a role whose rules its writer holds, unless he may `bind` it. An aggregated ClusterRole gets its rules from
//! others, so writing one needs `*` on everything, as in stock.
//!
//! The whole object counts, not the part that changed: a label alone can pass a role's rules on to another role that
//! aggregates them. Only what the garbage collector writes, owners and finalizers, passes unchecked.
//! Source: k8s.io/kubernetes `pkg/registry/rbac` (behaviour and texts).

use std::collections::BTreeMap;

use balsa_machinery::names;
use balsa_schema::error::{ApiError, FieldError, GroupKind, GroupResource};
use serde_json::Value;
use smol_str::SmolStr;

use super::coverage::{TooLarge, missing};
use super::rule::quoted_list;
use super::{Authorizer, Rule};
use crate::request::{GROUP_MASTERS, RequestInfo, User};

const GROUP: &str = "rbac.authorization.k8s.io";
const ROLE_KINDS: &[&str] = &["Role", "ClusterRole"];

/// For creates and updates of the four RBAC kinds; every other request passes. `old` is the stored object.
pub async fn check_escalation(
    authorizer: &Authorizer,
    user: &User,
    request: &RequestInfo,
    new: &Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    if request.api_group != GROUP
        || old.is_some_and(|old| without_bookkeeping(old) == without_bookkeeping(new))
    {
        return Ok(());
    }
    check_grants(authorizer, user, request, new, old).await
}

/// As [`check_escalation`], even if nothing but owners and finalizers changes.
pub(crate) async fn check_grants(
    authorizer: &Authorizer,
    user: &User,
    request: &RequestInfo,
    new: &Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    let is_write = matches!(request.verb.as_str(), "create" | "update" | "patch");
    if request.api_group != GROUP || !is_write || user.in_group(GROUP_MASTERS) {
        return Ok(());
    }
    match request.resource.as_str() {
        "roles" | "clusterroles" => check_role(authorizer, user, request, new, old).await,
        "rolebindings" | "clusterrolebindings" => check_binding(authorizer, user, request, new).await,
        _ => Ok(()),
    }
}

/// The object without what grants nothing: who owns it, who waits for its end, who wrote which field and when.
fn without_bookkeeping(object: &Value) -> Value {
    let mut object = object.clone();
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        for member in ["ownerReferences", "finalizers", "managedFields", "selfLink", "resourceVersion"] {
            metadata.remove(member);
        }
    }
    object
}

async fn check_role(
    authorizer: &Authorizer,
    user: &User,
    request: &RequestInfo,
    new: &Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    let name = name_of(request, new);
    if may(authorizer, user, request, "escalate", &request.resource, name).await {
        return Ok(());
    }
    require_held(authorizer, user, request, name, &Rule::list(new))?;
    // Also when it is taken away: what the role had gathered then stays for good.
    if (aggregates(new) || old.is_some_and(aggregates))
        && require_held(authorizer, user, request, name, &Rule::everything()).is_err()
    {
        let why = "must have cluster-admin privileges to use the aggregationRule";
        return Err(ApiError::forbidden(&request.group_resource(), name, why));
    }
    Ok(())
}

fn aggregates(role: &Value) -> bool {
    role["aggregationRule"]["clusterRoleSelectors"].as_array().is_some_and(|selectors| !selectors.is_empty())
}

async fn check_binding(
    authorizer: &Authorizer,
    user: &User,
    request: &RequestInfo,
    new: &Value,
) -> Result<(), ApiError> {
    let kind = new["roleRef"]["kind"].as_str().unwrap_or_default();
    if !ROLE_KINDS.contains(&kind) {
        let binding = GroupKind::new(GROUP, new["kind"].as_str().unwrap_or_default());
        let error = FieldError::not_supported("roleRef.kind", kind, ROLE_KINDS);
        return Err(ApiError::invalid(&binding, name_of(request, new), vec![error]));
    }
    let is_cluster = kind == "ClusterRole";
    let role = new["roleRef"]["name"].as_str().unwrap_or_default();
    let resource = if is_cluster { "clusterroles" } else { "roles" };
    if may(authorizer, user, request, "bind", resource, role).await {
        return Ok(());
    }
    if role.is_empty() {
        return Err(ApiError::bad_request("Name parameter required."));
    }
    if let Some(why) = names::path_segment(role).first() {
        return Err(ApiError::bad_request(format!("Name parameter invalid: {role:?}: {why}")));
    }
    let name = name_of(request, new);
    let rules = authorizer
        .index
        .rbac(authorizer.reader.as_ref(), |rbac| rbac.rules_of_role(&request.namespace, is_cluster, role));
    match rules {
        Some(rules) => require_held(authorizer, user, request, name, &rules),
        None => {
            let kind = if is_cluster { "clusterrole" } else { "role" };
            Err(ApiError::not_found(&GroupResource::new(GROUP, kind), role))
        }
    }
}

async fn may(
    authorizer: &Authorizer,
    user: &User,
    request: &RequestInfo,
    verb: &str,
    resource: &str,
    name: &str,
) -> bool {
    let asked = RequestInfo {
        is_resource_request: true,
        verb: verb.to_owned(),
        api_group: GROUP.to_owned(),
        api_version: request.api_version.clone(),
        namespace: request.namespace.clone(),
        resource: resource.to_owned(),
        name: name.to_owned(),
        ..RequestInfo::default()
    };
    authorizer.authorize(user, &asked).await.allowed
}

fn require_held(
    authorizer: &Authorizer,
    user: &User,
    request: &RequestInfo,
    name: &str,
    wanted: &[Rule],
) -> Result<(), ApiError> {
    let (held, errors) = authorizer.held_rules(user, &request.namespace);
    let missing = missing(&held, wanted).map_err(|TooLarge| {
        let why = "its rules are too long to be compared with those of the user: use smaller roles";
        ApiError::forbidden(&request.group_resource(), name, why)
    })?;
    if missing.is_empty() {
        return Ok(());
    }
    let mut why = format!(
        "user {:?} (groups={}) is attempting to grant RBAC permissions not currently held:\n{}",
        user.name,
        quoted_list(&user.groups),
        compact(missing).join("\n")
    );
    if !errors.is_empty() {
        why.push_str(&format!("; resolution errors: [{}]", errors.join(", ")));
    }
    Err(ApiError::forbidden(&request.group_resource(), name, &why))
}

/// Joins the verbs of rules that are otherwise equal; sorted, so that texts are stable.
fn compact(missing: Vec<Rule>) -> Vec<String> {
    let mut verbs: BTreeMap<String, (Rule, Vec<SmolStr>)> = BTreeMap::new();
    for mut rule in missing {
        let mut own = std::mem::take(&mut rule.verbs);
        let entry = verbs.entry(rule.compact_text()).or_insert_with(|| (rule, Vec::new()));
        own.retain(|verb| !entry.1.contains(verb));
        entry.1.append(&mut own);
    }
    verbs.into_values().map(|(rule, verbs)| Rule { verbs, ..rule }.compact_text()).collect()
}

fn name_of<'a>(request: &'a RequestInfo, object: &'a Value) -> &'a str {
    if request.name.is_empty() {
        object["metadata"]["name"].as_str().unwrap_or_default()
    } else {
        &request.name
    }
}

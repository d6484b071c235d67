//! Describes a request: its user, verb, resource and options.
//!
//! `RequestInfo::parse` turns a method, path and query into the words that RBAC rules use.
//! Source: k8s.io/apiserver `endpoints/request` (behaviour).

use std::collections::BTreeMap;

use balsa_machinery::field_selector::FieldSelector;
use balsa_schema::error::GroupResource;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::query::Query;

/// The caller, after authentication and impersonation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct User {
    pub name: String,
    pub uid: String,
    pub groups: Vec<String>,
    pub extra: BTreeMap<String, Vec<String>>,
}

pub const ANONYMOUS: &str = "system:anonymous";
pub const GROUP_UNAUTHENTICATED: &str = "system:unauthenticated";
pub const GROUP_AUTHENTICATED: &str = "system:authenticated";
pub const GROUP_MASTERS: &str = "system:masters";

impl User {
    pub fn anonymous() -> Self {
        User { name: ANONYMOUS.into(), groups: vec![GROUP_UNAUTHENTICATED.into()], ..Default::default() }
    }

    /// The apiserver itself (bootstrap objects, loopback work).
    pub fn apiserver() -> Self {
        User {
            name: "system:apiserver".into(),
            groups: vec![GROUP_MASTERS.into(), GROUP_AUTHENTICATED.into()],
            ..Default::default()
        }
    }

    pub fn in_group(&self, group: &str) -> bool {
        self.groups.iter().any(|mine| mine == group)
    }
}

/// What a request asks for, in the words of RBAC.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RequestInfo {
    /// false: `path` and `verb` (lower-case HTTP method) are all there is.
    pub is_resource_request: bool,
    /// `get list watch create update patch delete deletecollection`; `get`, `post`, … for plain paths.
    pub verb: String,
    /// `api` or `apis`; empty for plain paths.
    pub api_prefix: String,
    pub api_group: String,
    pub api_version: String,
    /// Empty where none is in the path. For the namespace resource itself: its name.
    pub namespace: String,
    /// The resource is asked for inside a namespace. Not so for a namespace itself.
    pub is_below_namespace: bool,
    /// The plural.
    pub resource: String,
    pub subresource: String,
    /// Of one object. A list or watch whose field selector allows a single name has that name, too.
    pub name: String,
    /// `name` is part of the address, not only of the field selector.
    pub is_named: bool,
    /// Of lists, watches and collection deletes, as the client wrote them.
    pub field_selector: String,
    pub label_selector: String,
    /// Path after the subresource (proxy verbs), without a leading slash.
    pub rest: String,
    pub path: String,
}

impl RequestInfo {
    pub fn group_resource(&self) -> GroupResource {
        GroupResource::new(&self.api_group, &self.resource)
    }

    /// `method` in upper case; `query` as in the request line, without the question mark.
    pub fn parse(method: &str, path: &str, query: &str) -> RequestInfo {
        let mut info =
            RequestInfo { path: path.to_owned(), verb: method.to_ascii_lowercase(), ..Default::default() };
        let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
        let Some(rest) = info.take_group(&parts) else { return info };
        info.is_resource_request = true;
        info.verb = verb_of(method).to_owned();
        info.take_resource(rest);
        info.is_named = !info.name.is_empty();
        let query = Query::parse(query);
        if !info.is_named {
            info.widen_verb(&query);
        }
        if matches!(info.verb.as_str(), "list" | "watch" | "deletecollection") {
            info.select(query.text("fieldSelector"), query.text("labelSelector"));
        }
        info
    }

    /// Notes the selectors. A list or watch of a single name is authorized as for that name, since kubelets
    /// watch single objects; deleting a collection always takes the right to all of it.
    pub fn select(&mut self, field_selector: &str, label_selector: &str) {
        self.field_selector = field_selector.to_owned();
        self.label_selector = label_selector.to_owned();
        if self.name.is_empty() && matches!(self.verb.as_str(), "list" | "watch") {
            self.name = self.selected("metadata.name").unwrap_or_default();
        }
    }

    /// The only value of `field` that the field selector lets through, if it names one.
    pub fn selected(&self, field: &str) -> Option<String> {
        let selector = FieldSelector::parse(&self.field_selector).ok()?;
        selector.required_value(field).map(str::to_owned)
    }

    /// Consumes `/api/v1` or `/apis/<group>/<version>`; None if nothing is left to name a resource.
    fn take_group<'p, 's>(&mut self, parts: &'p [&'s str]) -> Option<&'p [&'s str]> {
        let (prefix, rest) = parts.split_first()?;
        let rest = match *prefix {
            "api" => rest,
            "apis" => {
                let (group, rest) = rest.split_first()?;
                if rest.len() >= 2 {
                    self.api_group = (*group).to_owned();
                }
                rest
            }
            _ => return None,
        };
        let (version, rest) = rest.split_first()?;
        if rest.is_empty() {
            self.api_group.clear();
            return None;
        }
        self.api_prefix = (*prefix).to_owned();
        self.api_version = (*version).to_owned();
        Some(rest)
    }

    fn take_resource(&mut self, rest: &[&str]) {
        let rest = match rest {
            // Deprecated `/watch/` prefix: still what a few tools use.
            ["watch", tail @ ..] if !tail.is_empty() => {
                // Other methods have no such path, and must not fall back to the path behind the prefix.
                self.verb = if self.verb == "get" { "watch".to_owned() } else { String::new() };
                tail
            }
            all => all,
        };
        let rest = match rest {
            ["namespaces", namespace, tail @ ..] => {
                self.namespace = (*namespace).to_owned();
                match tail {
                    // `status` and `finalize` are the namespace's own subresources, not resources in it.
                    [] | ["status" | "finalize", ..] => rest,
                    _ => {
                        self.is_below_namespace = true;
                        tail
                    }
                }
            }
            all => all,
        };
        let mut parts = rest.iter();
        let mut next = || parts.next().map(|part| (*part).to_owned()).unwrap_or_default();
        self.resource = next();
        self.name = next();
        self.subresource = next();
        self.rest = parts.copied().collect::<Vec<_>>().join("/");
    }

    /// A GET or DELETE without a name is about the collection.
    fn widen_verb(&mut self, query: &Query) {
        match self.verb.as_str() {
            "get" if query.flag("watch") => self.verb = "watch".into(),
            "get" => self.verb = "list".into(),
            "delete" => self.verb = "deletecollection".into(),
            _ => {}
        }
    }
}

fn verb_of(method: &str) -> &'static str {
    match method {
        "POST" => "create",
        "GET" | "HEAD" => "get",
        "PUT" => "update",
        "PATCH" => "patch",
        "DELETE" => "delete",
        _ => "",
    }
}

/// `metav1.DeleteOptions`.
#[derive(Debug, Clone, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DeleteOptions {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grace_period_seconds: Option<i64>,
    #[serde(skip_serializing_if = "Preconditions::is_empty")]
    pub preconditions: Preconditions,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub orphan_dependents: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub propagation_policy: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dry_run: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Preconditions {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uid: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource_version: Option<String>,
}

impl Preconditions {
    fn is_empty(&self) -> bool {
        *self == Preconditions::default()
    }
}

pub fn is_reading(info: &RequestInfo) -> bool {
    matches!(info.verb.as_str(), "get" | "list" | "watch")
}

/// Subresources whose requests are tunnelled or streamed instead of answered here.
pub fn is_connect(subresource: &str) -> bool {
    matches!(subresource, "log" | "exec" | "attach" | "portforward" | "proxy")
}

pub(crate) fn user_info(user: &User) -> Value {
    let mut info = Map::new();
    info.insert("username".into(), user.name.as_str().into());
    if !user.uid.is_empty() {
        info.insert("uid".into(), user.uid.as_str().into());
    }
    if !user.groups.is_empty() {
        info.insert("groups".into(), json!(user.groups));
    }
    if !user.extra.is_empty() {
        info.insert("extra".into(), json!(user.extra));
    }
    Value::Object(info)
}

pub fn service_account_groups(namespace: &str) -> Vec<String> {
    vec![
        "system:serviceaccounts".into(),
        format!("system:serviceaccounts:{namespace}"),
        GROUP_AUTHENTICATED.into(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(method: &str, target: &str, expect: &str) {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let info = RequestInfo::parse(method, path, query);
        let text = if info.is_resource_request {
            format!(
                "{} {}/{} ns={} {} {} {} {}",
                info.verb,
                info.api_group,
                info.api_version,
                info.namespace,
                info.resource,
                info.name,
                info.subresource,
                info.rest
            )
        } else {
            format!("path {} {}", info.verb, info.path)
        };
        assert_eq!(text.trim_end(), expect, "{method} {target}");
    }

    #[test]
    fn paths_become_the_words_of_rbac() {
        check("GET", "/api/v1/pods", "list /v1 ns= pods");
        check("GET", "/api/v1/pods?watch=1", "watch /v1 ns= pods");
        check("GET", "/api/v1/namespaces/a/pods/p", "get /v1 ns=a pods p");
        check("GET", "/api/v1/namespaces/a/pods/p/log", "get /v1 ns=a pods p log");
        check("POST", "/apis/apps/v1/namespaces/a/deployments", "create apps/v1 ns=a deployments");
        check(
            "DELETE",
            "/apis/apps/v1/namespaces/a/deployments",
            "deletecollection apps/v1 ns=a deployments",
        );
        check("GET", "/api/v1/namespaces/a", "get /v1 ns=a namespaces a");
        check("PUT", "/api/v1/namespaces/a/finalize", "update /v1 ns=a namespaces a finalize");
        check("GET", "/api/v1/namespaces", "list /v1 ns= namespaces");
        check("GET", "/api/v1/pods?watch=false", "list /v1 ns= pods");
        check("GET", "/api/v1/secrets?fieldSelector=metadata.name%3Ds", "list /v1 ns= secrets s");
        check(
            "DELETE",
            "/api/v1/secrets?fieldSelector=metadata.name%3Ds",
            "deletecollection /v1 ns= secrets",
        );
        check("GET", "/api/v1/watch/namespaces/a/secrets/s", "watch /v1 ns=a secrets s");
        check("DELETE", "/api/v1/watch/namespaces/a/secrets/s", " /v1 ns=a secrets s");
        check("GET", "/api/v1/namespaces/a/namespaces/b", "get /v1 ns=a namespaces b");
        check("GET", "/api/v1/nodes/n/proxy/logs/x", "get /v1 ns= nodes n proxy logs/x");
        check("GET", "/apis/apps/v1", "path get /apis/apps/v1");
        check("GET", "/healthz", "path get /healthz");
        check("GET", "/api/v1", "path get /api/v1");
    }
}

//! Which rights each mode of impersonation takes, and which user comes out.

use std::sync::Arc;

use http::{HeaderMap, HeaderName, HeaderValue};
use prometheus_client::registry::Registry;
use serde_json::{Value, json};

use super::impersonate_for;
use crate::authz::Authorizer;
use crate::authz::fake::{FakeReader, now};
use crate::metrics::ImpersonationMetrics;
use crate::request::{RequestInfo, User};

const CALLER: &str = "system:serviceaccount:a:agent";
const RBAC: &str = "rbac.authorization.k8s.io";

/// `verb resource [name]`. Pods, and the identities of the plain verb, are in the core group.
fn rule(text: &str) -> Value {
    let words: Vec<&str> = text.split(' ').collect();
    let group = if words[0].starts_with("impersonate:") { "authentication.k8s.io" } else { "" };
    json!({ "verbs": [words[0]], "apiGroups": [group], "resources": [words[1]], "resourceNames": words[2..] })
}

/// Lists pods as the user of the headers. The caller runs on the node `n1` and has these rules.
fn list_pods(rules: &[&str], headers: &[(&str, &[u8])]) -> String {
    let reader = Arc::new(FakeReader::default());
    let version = format!("{RBAC}/v1");
    let rules: Vec<Value> = rules.iter().map(|text| rule(text)).collect();
    let role =
        json!({ "apiVersion": version, "kind": "ClusterRole", "metadata": { "name": "r" }, "rules": rules });
    reader.put("clusterroles", &role);
    let binding = json!({
        "apiVersion": version, "kind": "ClusterRoleBinding", "metadata": { "name": "b" },
        "roleRef": { "apiGroup": RBAC, "kind": "ClusterRole", "name": "r" },
        "subjects": [{ "apiGroup": RBAC, "kind": "User", "name": CALLER }],
    });
    reader.put("clusterrolebindings", &binding);
    let extra = [("authentication.kubernetes.io/node-name".to_owned(), vec!["n1".to_owned()])].into();
    let caller = User { name: CALLER.into(), extra, ..User::default() };
    let mut map = HeaderMap::new();
    for (name, value) in headers {
        let name = HeaderName::try_from(format!("impersonate-{name}")).expect("a name");
        map.append(name, HeaderValue::from_bytes(value).expect("a value"));
    }
    let (metrics, request) =
        (ImpersonationMetrics::new(&mut Registry::default()), RequestInfo::parse("GET", "/api/v1/pods", ""));
    match now(impersonate_for(&Authorizer::new(reader), &metrics, caller, &map, &request)) {
        Ok((user, constraint)) => {
            format!("{} {} by {}", user.name, user.groups.join(","), constraint.unwrap_or("-"))
        }
        Err(error) => {
            format!("{} {}", error.code(), error.to_string().replace(&format!("User {CALLER:?} "), ""))
        }
    }
}

#[test]
fn a_constrained_mode_takes_a_right_to_the_identity_and_one_to_the_request() {
    let jane = [("user", &b"jane"[..])];
    let (identity, request) = ("impersonate:user-info users jane", "impersonate-on:user-info:list pods");
    assert_eq!(list_pods(&[identity, request], &jane), "jane system:authenticated by impersonate:user-info");
    assert_eq!(
        list_pods(&[identity, "impersonate-on:user-info:get pods"], &jane),
        r#"403 pods is forbidden: cannot impersonate-on:user-info:list resource "pods" in API group "" at the cluster scope"#
    );
    assert_eq!(
        list_pods(&[request], &jane),
        r#"403 users.authentication.k8s.io "jane" is forbidden: cannot impersonate:user-info resource "users" in API group "authentication.k8s.io" at the cluster scope"#
    );
    assert_eq!(list_pods(&["impersonate users jane"], &jane), "jane system:authenticated by -");
}

#[test]
fn each_mode_is_for_its_own_sort_of_user() {
    let users: [&[u8]; 4] = [b"system:node:n1", b"system:node:n2", b"system:serviceaccount:b:bot", b"jane"];
    let rows = [
        ("associated-node", "nodes", [true, false, false, false]),
        ("arbitrary-node", "nodes", [true, true, false, false]),
        ("serviceaccount", "serviceaccounts", [false, false, true, false]),
        ("user-info", "users", [false, false, false, true]),
    ];
    for (mode, resource, expected) in rows {
        let (identity, request) =
            (format!("impersonate:{mode} {resource}"), format!("impersonate-on:{mode}:list pods"));
        let groups = format!("impersonate:{mode} groups");
        let rules = [identity.as_str(), &request, &groups];
        let allowed = |headers: &[(&str, &[u8])]| {
            list_pods(&rules, headers).ends_with(&format!("by impersonate:{mode}"))
        };
        assert_eq!(users.map(|user| allowed(&[("user", user)])), expected, "{mode}");
        let with_group = users.map(|user| allowed(&[("user", user), ("group", b"dev")]));
        assert_eq!(with_group, [false, false, false, mode == "user-info"], "{mode}");
    }
    let rules = ["impersonate:associated-node nodes", "impersonate-on:associated-node:list pods"];
    assert!(
        list_pods(&rules, &[("user", users[0])])
            .starts_with("system:node:n1 system:nodes,system:authenticated")
    );
}

#[test]
fn a_constrained_mode_refuses_masters_and_malformed_parts_whatever_the_rights() {
    let rules = ["impersonate:user-info *", "impersonate-on:user-info:list pods"];
    let rows: [(&str, &[u8], &str); 5] = [
        ("group", b"system:masters", "impersonating the system:masters group is not allowed"),
        ("group", b"", "impersonating the empty string group is not allowed"),
        (
            "extra-scopes",
            b"all",
            "impersonating an invalid key in extra is not allowed: extra.key: Invalid value",
        ),
        ("extra-a.io%2f%41", b"all", "impersonating a non-lowercase key in extra is not allowed"),
        ("extra-a.io%2fb", b"", "impersonating the empty string value in extra is not allowed"),
    ];
    for (name, value, expected) in rows {
        let said = list_pods(&rules, &[("user", b"jane"), (name, value)]);
        assert!(said.starts_with("403 ") && said.contains(expected), "{said}");
    }
}

#[test]
fn names_are_utf8_and_no_part_is_dropped() {
    let headers = [("user", "jürgen".as_bytes()), ("group", "büro".as_bytes())];
    let rules = ["impersonate users jürgen", "impersonate groups büro"];
    assert_eq!(list_pods(&rules, &headers), "jürgen büro,system:authenticated by -");
    assert!(list_pods(&rules[..1], &headers).starts_with("403 "));
    for part in ["user", "group", "uid", "extra-a.io%2fb"] {
        let said = list_pods(&rules, &[(part, b"b\xfcro"), headers[0]]);
        assert_eq!(said, format!("400 the header impersonate-{part} must be encoded in UTF-8"));
    }
    assert!(list_pods(&rules, &headers[1..]).starts_with("400 "));
}

#[test]
fn a_right_to_service_accounts_does_not_reach_names_that_none_can_have() {
    let said = list_pods(&["impersonate serviceaccounts"], &[("user", b"system:serviceaccount:a:b:c")]);
    assert!(said.starts_with("403 "), "{said}");
}

//! The FlowSchemas and PriorityLevelConfigurations that every server starts with, as stock ones do.
//!
//! Mandatory ones act even before they are stored, and cannot be changed; suggested ones can.

use serde_json::{Value, json};

pub const GROUP: &str = "flowcontrol.apiserver.k8s.io";
pub const SCHEMAS: &str = "flowschemas";
pub const LEVELS: &str = "prioritylevelconfigurations";
/// Of schemas and of levels.
pub const EXEMPT: &str = "exempt";
pub const CATCH_ALL: &str = "catch-all";
/// `true`: the server may change the object's spec.
pub const AUTO_UPDATE: &str = "apf.kubernetes.io/autoupdate-spec";

pub struct Bootstrap {
    pub plural: &'static str,
    pub name: &'static str,
    pub is_mandatory: bool,
    pub object: Value,
}

/// In the order in which they are made: levels before the schemas that name them, mandatory ones last.
pub fn all() -> Vec<Bootstrap> {
    let suggested = suggested_levels().chain(suggested_schemas());
    suggested.chain(mandatory()).collect()
}

/// Name, shares, percent that may be lent, queues, hand size.
const LIMITED: [(&str, i64, i64, i64, i64); 6] = [
    ("system", 30, 33, 64, 6),
    ("node-high", 40, 25, 64, 6),
    ("leader-election", 10, 0, 16, 4),
    ("workload-high", 40, 50, 128, 6),
    ("workload-low", 100, 90, 128, 6),
    ("global-default", 20, 50, 128, 6),
];
const QUEUE_LENGTH: i64 = 50;

fn suggested_levels() -> impl Iterator<Item = Bootstrap> {
    LIMITED.into_iter().map(|(name, shares, lendable, queues, hand_size)| {
        let queuing = json!({ "handSize": hand_size, "queueLengthLimit": QUEUE_LENGTH, "queues": queues });
        let response = json!({ "type": "Queue", "queuing": queuing });
        level(name, false, limited(shares, lendable, response))
    })
}

pub fn mandatory() -> impl Iterator<Item = Bootstrap> {
    let exempt =
        json!({ "type": "Exempt", "exempt": { "nominalConcurrencyShares": 0, "lendablePercent": 0 } });
    [
        level(CATCH_ALL, true, limited(5, 0, json!({ "type": "Reject" }))),
        level(EXEMPT, true, exempt),
        schema(EXEMPT, true, EXEMPT, 1, None, rules(groups(&["system:masters"]), everything(), any_path())),
        schema(
            CATCH_ALL,
            true,
            CATCH_ALL,
            10_000,
            Some("ByUser"),
            rules(all_users(), everything(), any_path()),
        ),
    ]
    .into_iter()
}

fn suggested_schemas() -> impl Iterator<Item = Bootstrap> {
    let nodes = || groups(&["system:nodes"]);
    let controllers = "system:kube-controller-manager";
    let scheduler = "system:kube-scheduler";
    let leaders = [users(&[controllers, scheduler]), system_accounts()].concat();
    let leases = |verbs: &[&str]| resources(verbs, "coordination.k8s.io", &["leases"], false);
    let node_state = json!([resources(&["*"], "", &["nodes", "nodes/status"], true), leases(&["*"])]);
    let probes = json!([{ "verbs": ["get"], "nonResourceURLs": ["/healthz", "/readyz", "/livez"] }]);
    let all = |subjects| rules(subjects, everything(), any_path());
    let (by_user, by_namespace) = (Some("ByUser"), Some("ByNamespace"));
    let rows = [
        ("system-nodes", "system", 500, by_user, all(nodes())),
        ("system-node-high", "node-high", 400, by_user, rules(nodes(), node_state, Value::Null)),
        ("probes", EXEMPT, 2, None, rules(all_users(), Value::Null, probes)),
        (
            "system-leader-election",
            "leader-election",
            100,
            by_user,
            rules(leaders, json!([leases(&["get", "create", "update"])]), Value::Null),
        ),
        ("kube-controller-manager", "workload-high", 800, by_namespace, all(users(&[controllers]))),
        ("kube-scheduler", "workload-high", 800, by_namespace, all(users(&[scheduler]))),
        ("kube-system-service-accounts", "workload-high", 900, by_namespace, all(system_accounts())),
        ("service-accounts", "workload-low", 9000, by_user, all(groups(&["system:serviceaccounts"]))),
        ("global-default", "global-default", 9900, by_user, all(all_users())),
    ];
    rows.into_iter()
        .map(|(name, level, precedence, method, rule)| schema(name, false, level, precedence, method, rule))
}

fn level(name: &'static str, is_mandatory: bool, spec: Value) -> Bootstrap {
    let object = object("PriorityLevelConfiguration", name, spec);
    Bootstrap { plural: LEVELS, name, is_mandatory, object }
}

fn limited(shares: i64, lendable_percent: i64, response: Value) -> Value {
    let limited = json!({
        "nominalConcurrencyShares": shares, "lendablePercent": lendable_percent, "limitResponse": response,
    });
    json!({ "type": "Limited", "limited": limited })
}

fn schema(
    name: &'static str,
    is_mandatory: bool,
    level: &str,
    precedence: i64,
    distinguisher: Option<&str>,
    rule: Value,
) -> Bootstrap {
    let mut spec = json!({
        "priorityLevelConfiguration": { "name": level }, "matchingPrecedence": precedence, "rules": [rule],
    });
    if let Some(method) = distinguisher {
        spec["distinguisherMethod"] = json!({ "type": method });
    }
    Bootstrap { plural: SCHEMAS, name, is_mandatory, object: object("FlowSchema", name, spec) }
}

fn object(kind: &str, name: &str, spec: Value) -> Value {
    json!({
        "apiVersion": format!("{GROUP}/v1"), "kind": kind,
        "metadata": { "name": name, "annotations": { AUTO_UPDATE: "true" } },
        "spec": spec,
    })
}

fn rules(subjects: Vec<Value>, resource_rules: Value, path_rules: Value) -> Value {
    let mut rule = json!({ "subjects": subjects });
    for (field, rules) in [("resourceRules", resource_rules), ("nonResourceRules", path_rules)] {
        if !rules.is_null() {
            rule[field] = rules;
        }
    }
    rule
}

fn resources(verbs: &[&str], group: &str, resources: &[&str], cluster_scope: bool) -> Value {
    let mut rule =
        json!({ "verbs": verbs, "apiGroups": [group], "resources": resources, "namespaces": ["*"] });
    if cluster_scope {
        rule["clusterScope"] = json!(true);
    }
    rule
}

fn everything() -> Value {
    json!([resources(&["*"], "*", &["*"], true)])
}

fn any_path() -> Value {
    json!([{ "verbs": ["*"], "nonResourceURLs": ["*"] }])
}

fn all_users() -> Vec<Value> {
    groups(&["system:unauthenticated", "system:authenticated"])
}

fn groups(names: &[&str]) -> Vec<Value> {
    names.iter().map(|name| json!({ "kind": "Group", "group": { "name": name } })).collect()
}

fn users(names: &[&str]) -> Vec<Value> {
    names.iter().map(|name| json!({ "kind": "User", "user": { "name": name } })).collect()
}

fn system_accounts() -> Vec<Value> {
    vec![json!({ "kind": "ServiceAccount", "serviceAccount": { "name": "*", "namespace": "kube-system" } })]
}

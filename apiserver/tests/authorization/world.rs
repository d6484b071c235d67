//! A cluster with a few objects of every kind, and users with chosen rights.
//!
//! Both are written to the store as they are, without the API: what an object holds does not matter here, and there are
//! thousands of rights. Each object says in a label where it lives, so that a body tells what it shows.

use std::collections::BTreeMap;
use std::fs;
use std::net::IpAddr;
use std::path::Path;
use std::sync::LazyLock;

use balsa_apiserver::cache::encode;
use balsa_apiserver::kinds::{self, Kind};
use balsa_wire::etcd::etcdserverpb as etcd;
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_wire::etcd::etcdserverpb::request_op::Request as Op;
use serde_json::{Value, json};
use tonic::transport::{Channel, Endpoint};

use super::doors::{Ask, Door, Doors, Outcome};
use super::{Right, VERBS};
use crate::harness::{Client, Cluster};

/// Has every right in namespace `dev`, and none elsewhere.
pub const IN_DEV: &str = "in-dev";
pub const EVERYWHERE: &str = "everywhere";
/// Keeps the users out of `system:authenticated`, whose members may ask about themselves.
pub const GROUP: &str = "system:unauthenticated";
/// No object has this name; the users with one right may use it as well.
pub const ABSENT: &str = "absent";

pub const LABEL: &str = "lives-in";
const RBAC: &str = "rbac.authorization.k8s.io";
const DEFINITIONS: &str = "customresourcedefinitions";
/// What etcd takes in one transaction, at most 128.
const PUTS_PER_TXN: usize = 100;

pub fn only(index: usize) -> String {
    format!("only-{index}")
}

pub fn all_but(index: usize) -> String {
    format!("but-{index}")
}

/// Namespace and name of the object that requests are about.
pub fn mine(kind: &Kind) -> (&'static str, &'static str) {
    match (kind.namespaced, kind.plural.as_str()) {
        (true, _) => ("dev", "mine"),
        (false, "namespaces") => ("", "dev"),
        (false, _) => ("", "mine"),
    }
}

pub fn other(kind: &Kind) -> (&'static str, &'static str) {
    match (kind.namespaced, kind.plural.as_str()) {
        (true, _) => ("dev", "other"),
        (false, "namespaces") => ("", "prod"),
        (false, _) => ("", "other"),
    }
}

/// The bodies of the kinds that have a case in `kinds/testdata/defaults`; others are stored without any.
static BODIES: LazyLock<BTreeMap<String, Value>> = LazyLock::new(|| {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("kinds/testdata/defaults");
    let mut paths: Vec<_> =
        fs::read_dir(folder).expect("test data").map(|entry| entry.expect("an entry").path()).collect();
    paths.sort();
    let mut bodies = BTreeMap::new();
    for path in paths {
        let text = fs::read_to_string(&path).expect("a case");
        let (_, complete) = text.split_once("\n---\n").expect("two documents");
        let body: Value = serde_saphyr::from_str(complete).expect("YAML");
        bodies.entry(body["kind"].as_str().expect("a kind").to_owned()).or_insert(body);
    }
    bodies
});

pub fn object(kind: &Kind, namespace: &str, name: &str) -> Value {
    let has_body = kind.group != RBAC && kind.conversion.is_none();
    let mut object =
        BODIES.get(kind.kind.as_str()).filter(|_| has_body).cloned().unwrap_or_else(|| json!({}));
    // With an address in its status a request could be passed on to it.
    object.as_object_mut().expect("an object").remove("status");
    object["apiVersion"] = json!(kind.api_version());
    object["kind"] = json!(kind.kind);
    object["metadata"] = json!({
        "name": name, "uid": format!("uid-{name}"), "creationTimestamp": "2026-01-01T00:00:00Z",
        "labels": { LABEL: format!("{namespace}.{name}") },
    });
    if !namespace.is_empty() {
        object["metadata"]["namespace"] = json!(namespace);
    }
    if kind.plural == "flowschemas" {
        // The server would write this condition by itself, at a moment that the test cannot know.
        let message = "This FlowSchema references the PriorityLevelConfiguration object named \"none\" but there is no such object";
        object["spec"]["priorityLevelConfiguration"] = json!({ "name": "none" });
        object["status"]["conditions"] =
            json!([{ "type": "Dangling", "status": "True", "reason": "NotFound", "message": message }]);
    }
    if kind.plural == "pods" {
        object["spec"]["serviceAccountName"] = json!("mine");
        // No node: no request is passed on.
        object["spec"].as_object_mut().expect("a spec").remove("nodeName");
    }
    object
}

/// The revision of each key.
type State = BTreeMap<String, i64>;

pub struct World {
    cluster: Cluster,
    store: KvClient<Channel>,
    doors: Doors,
    states: BTreeMap<&'static str, State>,
}

impl World {
    /// With two users for each right.
    pub async fn start(rights: &[Right]) -> World {
        let cluster = Cluster::start().await;
        let endpoint =
            Endpoint::from_shared(format!("http://127.0.0.1:{}", cluster.etcd_port)).expect("a URL");
        let store = KvClient::new(endpoint.connect_lazy()).max_decoding_message_size(usize::MAX);
        let doors = Doors::new(&cluster);
        let mut world = World { cluster, store, doors, states: BTreeMap::new() };
        // Several kinds can share one stored form.
        let stored: BTreeMap<_, _> = kinds::all().iter().flat_map(|kind| fixtures(kind.stored())).collect();
        let mut puts = Vec::from_iter(stored);
        puts.extend(subjects("everything", IN_DEV, "cluster-admin", "dev"));
        puts.extend(subjects("everything", EVERYWHERE, "cluster-admin", ""));
        for (index, right) in rights.iter().enumerate() {
            puts.extend(users(index, right));
        }
        world.put(puts).await;
        world.settle().await;
        for kind in kinds::all() {
            if let Some(prefix) = kind.prefix() {
                let state = world.state(kind).await;
                world.states.insert(prefix, state);
            }
        }
        // A list waits until the server has seen all of it.
        world.admin().get("/api/v1/namespaces").await.ok();
        world
    }

    /// Binds a ClusterRole to all users, in all namespaces.
    pub async fn grant_to_all(&mut self, role: &str) {
        let mut puts = subjects("all", GROUP, role, "");
        puts[0].1["subjects"][0]["kind"] = json!("Group");
        self.put(puts).await;
        let state = self.state(kinds::lookup(RBAC, "v1", "clusterrolebindings").expect("a kind")).await;
        self.states.insert("clusterrolebindings", state);
        self.admin().get("/api/v1/namespaces").await.ok();
    }

    pub fn admin(&self) -> Client {
        self.cluster.admin()
    }

    pub fn component(&self) -> balsa_client::Client {
        self.cluster.component("component", &["system:masters"])
    }

    pub async fn ask(&mut self, door: Door, user: &str, ask: &Ask) -> Option<Outcome> {
        self.doors.ask(door, user, ask).await
    }

    /// What the outcome shows, or the store has changed, beyond the right; the store is then as before.
    pub async fn overstepped(&mut self, right: &Right, outcome: &Outcome) -> Option<String> {
        let label = format!("\"{LABEL}\":\"");
        let shown = outcome.text.split(&label).skip(1);
        let shown: Vec<&str> = shown.filter_map(|rest| rest.split('"').next()).collect();
        let foreign =
            shown.into_iter().find(|place| !is_allowed(right, place)).map(|place| format!("shows {place}"));
        let changed = self.changes(right.kind).await;
        let writes = !matches!(right.verb, "get" | "list" | "watch");
        let touched = changed.into_iter().find(|place| !writes || !is_allowed(right, place));
        foreign.or_else(|| touched.map(|place| format!("changes {place}")))
    }

    /// Places of the kind that have changed; undone.
    async fn changes(&mut self, kind: &'static Kind) -> Vec<String> {
        let Some(prefix) = kind.prefix() else { return Vec::new() };
        let now = self.state(kind).await;
        let before = &self.states[prefix];
        if *before == now {
            return Vec::new();
        }
        let keys = before.keys().chain(now.keys()).filter(|key| before.get(*key) != now.get(*key));
        let places: Vec<String> = keys.map(|key| place_of(kind, key)).collect();
        let made = now.keys().filter(|key| !before.contains_key(*key)).cloned().collect();
        self.delete(made).await;
        self.put(fixtures(kind.stored())).await;
        if kind.plural == DEFINITIONS {
            self.settle().await;
        }
        let state = self.state(kind).await;
        self.states.insert(prefix, state);
        places
    }

    /// Without the namespaces in which the server writes for itself, and the addresses that Services hold.
    async fn state(&mut self, kind: &Kind) -> State {
        let request = etcd::RangeRequest { keys_only: true, ..range(kind.prefix().unwrap_or_default()) };
        let found = self.store.range(request).await.expect("a range").into_inner().kvs;
        let keys =
            found.into_iter().map(|kv| (String::from_utf8_lossy(&kv.key).into_owned(), kv.mod_revision));
        let is_ours = |key: &str| ["dev.", "prod."].iter().any(|home| place_of(kind, key).starts_with(home));
        let is_held = |key: &str| key.rsplit('/').next().is_some_and(|name| name.parse::<IpAddr>().is_ok());
        keys.filter(|(key, _)| (!kind.namespaced || is_ours(key)) && !is_held(key)).collect()
    }

    /// The server writes the status of definitions and flow schemas by itself. What it has written once it leaves alone.
    async fn settle(&mut self) {
        self.wait_for_condition(&format!("apiextensions.k8s.io/{DEFINITIONS}"), "NamesAccepted").await;
        self.wait_for_condition("flowschemas", "Dangling").await;
    }

    async fn wait_for_condition(&mut self, prefix: &str, condition: &str) {
        crate::harness::until(condition, async || {
            let found = self.store.range(range(prefix)).await.expect("a range").into_inner().kvs;
            let has_it = found.iter().all(|kv| String::from_utf8_lossy(&kv.value).contains(condition));
            (has_it && !found.is_empty()).then_some(())
        })
        .await;
    }

    async fn put(&mut self, puts: Vec<(String, Value)>) {
        for some in puts.chunks(PUTS_PER_TXN) {
            let put = |(key, value): &(String, Value)| {
                let (key, value) = (key.clone().into(), encode::stored(value));
                let request = etcd::PutRequest { key, value, ..Default::default() };
                etcd::RequestOp { request: Some(Op::RequestPut(request)) }
            };
            let request = etcd::TxnRequest { success: some.iter().map(put).collect(), ..Default::default() };
            self.store.txn(request).await.expect("a transaction");
        }
    }

    async fn delete(&mut self, keys: Vec<String>) {
        for key in keys {
            let request = etcd::DeleteRangeRequest { key: key.into(), ..Default::default() };
            self.store.delete_range(request).await.expect("a delete");
        }
    }
}

/// `namespace.name`, as in the label.
fn place_of(kind: &Kind, key: &str) -> String {
    let path = key.strip_prefix(&format!("/registry/{}/", kind.prefix().unwrap_or_default())).unwrap_or(key);
    let (namespace, name) = path.split_once('/').unwrap_or(("", path));
    format!("{namespace}.{name}")
}

fn is_allowed(right: &Right, place: &str) -> bool {
    let (namespace, name) = mine(right.kind);
    match (right.verb, right.subresource) {
        ("deletecollection", _) => place.starts_with(&format!("{namespace}.")),
        ("create", "") => place.starts_with(&format!("{namespace}.made")),
        _ => place == format!("{namespace}.{name}"),
    }
}

/// Asks for all objects under the prefix.
fn range(prefix: &str) -> etcd::RangeRequest {
    let (start, end) = (format!("/registry/{prefix}/"), format!("/registry/{prefix}0"));
    etcd::RangeRequest { key: start.into(), range_end: end.into(), ..Default::default() }
}

fn key(prefix: &str, namespace: &str, name: &str) -> String {
    let slash = if namespace.is_empty() { "" } else { "/" };
    format!("/registry/{prefix}/{namespace}{slash}{name}")
}

fn fixtures(kind: &Kind) -> Vec<(String, Value)> {
    let Some(prefix) = kind.prefix() else { return Vec::new() };
    let mut places = vec![mine(kind), other(kind)];
    places.extend(kind.namespaced.then_some(("prod", "mine")));
    let put = |(namespace, name)| (key(prefix, namespace, name), object(kind, namespace, name));
    places.into_iter().map(put).collect()
}

/// A binding of a ClusterRole to a user; everywhere if `namespace` is empty.
fn subjects(name: &str, user: &str, role: &str, namespace: &str) -> Vec<(String, Value)> {
    let (kind, prefix) = if namespace.is_empty() {
        ("ClusterRoleBinding", "clusterrolebindings")
    } else {
        ("RoleBinding", "rolebindings")
    };
    let name = format!("{user}-{name}");
    let mut binding = json!({
        "apiVersion": format!("{RBAC}/v1"), "kind": kind, "metadata": { "name": name },
        "roleRef": { "apiGroup": RBAC, "kind": "ClusterRole", "name": role },
        "subjects": [{ "apiGroup": RBAC, "kind": "User", "name": user }],
    });
    if !namespace.is_empty() {
        binding["metadata"]["namespace"] = json!(namespace);
    }
    vec![(key(prefix, namespace, &name), binding)]
}

/// The user with one right, and the one with all others.
fn users(index: usize, right: &Right) -> Vec<(String, Value)> {
    let (only, all_but) = (only(index), all_but(index));
    let (_, name) = mine(right.kind);
    let resource = |subresource: &str| match subresource {
        "" => right.kind.plural.to_string(),
        name => format!("{}/{name}", right.kind.plural),
    };
    let rule = |subresource: &str, verbs: Vec<&str>| json!({ "apiGroups": [right.kind.group], "resources": [resource(subresource)], "verbs": verbs });
    let mut single = rule(right.subresource, vec![right.verb]);
    let has_name =
        right.verb != "deletecollection" && (right.verb != "create" || !right.subresource.is_empty());
    if has_name {
        single["resourceNames"] = json!([name, ABSENT]);
    }
    let subresources = right.kind.subresources.iter().map(|subresource| subresource.name);
    let others = std::iter::once("").chain(subresources).map(|subresource| {
        let verbs = VERBS.into_iter().filter(|verb| subresource != right.subresource || *verb != right.verb);
        rule(subresource, verbs.collect())
    });
    let role = |name: &str, rules: Vec<Value>| {
        let role = json!({
            "apiVersion": format!("{RBAC}/v1"), "kind": "ClusterRole", "metadata": { "name": name }, "rules": rules,
        });
        (key("clusterroles", "", name), role)
    };
    let namespace = if right.kind.namespaced { "dev" } else { "" };
    let mut puts = vec![role(&only, vec![single]), role(&all_but, others.collect())];
    puts.extend(subjects("here", &only, &only, namespace));
    puts.extend(subjects("here", &all_but, &all_but, namespace));
    puts.extend(subjects("elsewhere", &all_but, "cluster-admin", "prod"));
    puts
}

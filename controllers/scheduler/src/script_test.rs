//! Runs the scripts in `testdata/` against the scheduler's state. `UPDATE_EXPECT=1` rewrites their output.
//!
//! A line that begins with `>` is output: a write that the line before it caused. Several commands on one line, separated by
//! ` ; `, all happen before the next decision. Writes succeed, and the watch shows bindings, nominations and resource claims at once.
//!
//! | command | meaning |
//! |---|---|
//! | `new {fields}` | begins with an empty cluster, and these fields of the configuration file; `gates` is `--feature-gates` |
//! | `Kind name {fields}` | creates or patches an object. Fields go into `spec` if they fit nowhere else; `cpu` is a pod's request |
//! | `delete Kind name` | a victim stays until the script deletes it |
//! | `wait seconds` | moves the clock |
//! | `fail` | makes the next write fail |
//! | `lose` | makes the next write succeed without a trace in the watch |
//! | `hang` | lets the next write end without an answer |
//! | `show Kind name pointer` | prints a part of an object |
//! | `pending` | prints the lengths of the queues |
//! | `relist` | the watch of pods begins anew |
//! | `let $name text` | stands for the text in later lines |
//!
//! A node has 4 CPUs, 8 GiB and room for 10 pods.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use balsa_base::flags::kubernetes::Features;
use balsa_client::{ObjectKey, Resource};
use balsa_controller_runtime::object::annotation;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::act::{Failure, Outcome, Report, Step, Write};
use crate::config::File;
use crate::devices::{Grant, allocation, extended};
use crate::digest::Digest;
use crate::feed;
use crate::parse::API_VERSION;
use crate::snapshot::Assumption;
use crate::snapshot::storage::{SELECTED_NODE, claim_of};
use crate::state::{Intake, Kinds, State, watched_kinds};

const NAMESPACED: [&str; 7] = [
    "Pod",
    "Service",
    "ReplicaSet",
    "PodDisruptionBudget",
    "PersistentVolumeClaim",
    "ResourceClaim",
    "PodGroup",
];

#[tokio::test]
async fn scripts() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/testdata");
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        expect_test::expect_file![&path].assert_eq(&run(&std::fs::read_to_string(&path).unwrap()).await);
    }
}

pub async fn run(text: &str) -> String {
    let now = Instant::now();
    let mut script = Script {
        state: State::new(Arc::default(), now),
        now,
        objects: HashMap::new(),
        fate: None,
        revision: 0,
        output: String::new(),
    };
    let mut variables = Vec::new();
    for line in text.lines().filter(|line| !line.starts_with('>')) {
        script.output += &format!("{line}\n");
        if let Some(definition) = line.strip_prefix("let ") {
            variables.push(word(definition));
        } else if !line.is_empty() && !line.starts_with('#') {
            let line =
                variables.iter().rev().fold(line.to_owned(), |line, (name, text)| line.replace(name, text));
            line.split(" ; ").for_each(|command| script.command(command));
            script.settle().await;
        }
    }
    script.output
}

/// A new object, as the command `Kind name {fields}` makes it.
pub fn object(kind: &str, name: &str, fields: &str) -> Value {
    let mut object = json!({ "kind": kind, "metadata": { "name": name, "uid": name } });
    if NAMESPACED.contains(&kind) {
        object["metadata"]["namespace"] = json!("default");
    }
    if kind == "Node" {
        object["metadata"]["labels"] = json!({ "kubernetes.io/hostname": name });
        object["status"] = json!({ "allocatable": { "cpu": "4", "memory": "8Gi", "pods": "10" } });
    }
    patched(object, fields)
}

struct Script {
    state: State,
    now: Instant,
    objects: HashMap<String, Value>,
    /// The result of the next write, if the watch is not to show it.
    fate: Option<Outcome>,
    /// The number of writes so far.
    revision: u64,
    output: String,
}

struct Change<'a> {
    state: &'a mut State,
    kind: &'a str,
    old: Option<Value>,
    new: Option<Value>,
}

impl Script {
    fn command(&mut self, command: &str) {
        match word(command) {
            ("new", fields) => {
                let mut file = json!({ "apiVersion": API_VERSION, "kind": "KubeSchedulerConfiguration" });
                merge(&mut file, yaml(fields));
                let gates = file["gates"].take();
                match File::parse(&file.to_string()).and_then(|file| file.policy()) {
                    Ok(mut policy) => {
                        policy.features = Features::of(gates.as_str().unwrap_or_default());
                        (self.state, self.objects) = (State::new(Arc::new(policy), self.now), HashMap::new())
                    }
                    Err(error) => error.lines().for_each(|line| self.output += &format!("> {line}\n")),
                }
            }
            ("wait", seconds) => self.now += Duration::from_secs(seconds.parse().unwrap()),
            ("fail", _) => self.fate = Some(Err("refused".to_owned().into())),
            ("hang", _) => self.fate = Some(Err(Failure { message: "no answer".to_owned(), may_land: true })),
            ("pending", _) => self.output += &format!("> {:?}\n", self.state.pending()),
            ("show", rest) => {
                let (id, pointer) = rest.rsplit_once(' ').unwrap();
                self.output += &format!("> {}\n", self.objects[id].pointer(pointer).unwrap());
            }
            ("lose", _) => self.fate = Some(Ok(self.revision + 1)),
            ("relist", _) => self.state.doubt_bindings(),
            ("delete", id) => self.store(id, None),
            (kind, rest) => {
                let (name, fields) = word(rest);
                let id = format!("{kind} {name}");
                let old = self.objects.get(&id).cloned();
                let new = old.map_or_else(|| object(kind, name, fields), |old| patched(old, fields));
                self.store(&id, Some(new));
            }
        }
    }

    /// Stores or deletes an object, and passes the change to the scheduler.
    fn store(&mut self, id: &str, new: Option<Value>) {
        let (old, policy) = (self.objects.remove(id), self.state.policy.clone());
        self.objects.extend(new.clone().map(|new| (id.to_owned(), new)));
        let mut change = Change { state: &mut self.state, kind: word(id).0, old, new };
        watched_kinds(&policy, &mut change);
        assert_eq!(change.new, None, "no such command or kind");
    }

    /// The command that shows a write to a resource claim.
    fn claim_echo(&self, Write { pod, step }: &Write) -> Option<String> {
        let (Step::Reserve(Assumption::Devices(grant)) | Step::Release(grant)) = step else { return None };
        let id = format!("ResourceClaim {}", grant.key.name);
        let users = self.objects.get(&id).and_then(|claim| claim["status"]["reservedFor"].as_array());
        let mut users: Vec<_> =
            users.into_iter().flatten().filter(|user| user["uid"] != *pod.uid).cloned().collect();
        if let Step::Reserve(_) = step {
            users.push(json!({ "uid": pod.uid }));
        } else if extended::owner(&grant.claim).is_some() {
            return Some(format!("delete {id}"));
        }
        let fields = json!({
            "resourceVersion": self.revision.to_string(),
            "annotations": grant.claim.metadata.annotations,
            "ownerReferences": grant.claim.metadata.owner_references,
            "status": { "allocation": users.first().map(|_| &grant.allocation), "reservedFor": users, "devices": null },
        });
        Some(format!("{id} {fields}"))
    }

    async fn settle(&mut self) {
        loop {
            self.state.advance(self.now);
            if let Some(write) = self.state.outbox.pop_front() {
                let (text, echo) = describe(&write);
                let name = write.pod.key.name.clone();
                self.output += &format!("> {name} {text}\n");
                self.revision += 1;
                let claim = self.claim_echo(&write);
                self.state.finish(write, self.fate.clone().unwrap_or(Ok(self.revision)));
                if self.fate.take().is_none() {
                    let pod = self
                        .objects
                        .contains_key(&format!("Pod {name}"))
                        .then(|| format!("Pod {name} {echo}"));
                    pod.into_iter().chain(claim).for_each(|command| self.command(&command));
                }
            } else if !self.state.decide_next(|| self.now).await {
                return;
            }
        }
    }
}

impl Kinds for Change<'_> {
    fn digested<K: Resource, T: Digest>(&mut self, digest: impl Fn(K) -> T, intake: Intake<T>) {
        if K::KIND != self.kind {
            return;
        }
        let typed = |object: Value| Arc::new(digest(serde_json::from_value(object).unwrap()));
        match (self.old.take().map(typed), self.new.take().map(typed)) {
            (old, Some(new)) => feed::apply(self.state, intake, old, new),
            (old, None) => intake(self.state, &old.expect("the object exists"), None),
        }
    }
}

/// The line of output, and the fields of the pod that the write changes.
fn describe(write: &Write) -> (String, Value) {
    match &write.step {
        Step::Bind { node } => (format!("on {node}"), json!({ "nodeName": node })),
        Step::Reserve(Assumption::Volume { after, .. }) => {
            (format!("keeps {} for {}", ObjectKey::of(&**after), claim_of(after).unwrap()), json!({}))
        }
        Step::Reserve(Assumption::Claim { after, .. }) => {
            let node = annotation(&after.metadata, SELECTED_NODE).unwrap();
            (format!("selects {node} for {}", ObjectKey::of(&**after)), json!({}))
        }
        Step::Reserve(Assumption::Devices(grant)) => (format!("gets {}", describe_grant(grant)), json!({})),
        Step::Release(grant) => (format!("releases {}", grant.key.name), json!({})),
        Step::Group { obstacle, .. } => {
            (format!("marks its group scheduled={}", obstacle.is_none()), json!({}))
        }
        Step::Report(Report { is_event_only: true, message, .. }) => {
            (format!("gets an event: {message}"), json!({}))
        }
        Step::Report(Report { reason, message, nominated, victims, .. }) => {
            let victims: Vec<_> = victims.iter().map(|victim| &victim.key.name).collect();
            let plan = nominated.as_ref().map(|node| format!(", nominated for {node}, preempts {victims:?}"));
            (
                format!("{reason}{}: {message}", plan.unwrap_or_default()),
                json!({ "status": { "nominatedNodeName": nominated } }),
            )
        }
    }
}

fn describe_grant(grant: &Grant) -> String {
    let devices = allocation::results(&grant.allocation).iter().map(|result| {
        let shares =
            result.consumed_capacity.iter().flatten().map(|(name, amount)| format!("({name} {})", amount.0));
        format!(" {}={}/{}{}", result.request, result.pool, result.device, String::from_iter(shares))
    });
    let users = grant
        .mappings
        .iter()
        .flatten()
        .map(|used| format!(", {} uses {}", used.container_name, used.request_name));
    format!("{}:{}", grant.key.name, String::from_iter(devices.chain(users)))
}

fn patched(mut object: Value, fields: &str) -> Value {
    let has_spec = !matches!(object["kind"].as_str(), Some("StorageClass" | "CSIStorageCapacity"));
    for (name, value) in yaml(fields).as_object().unwrap() {
        let patch = match name.as_str() {
            "labels" | "annotations" | "uid" | "namespace" | "ownerReferences" | "deletionTimestamp"
            | "finalizers" | "resourceVersion" => {
                json!({ "metadata": { name: value } })
            }
            "cpu" => {
                json!({ "spec": { "containers": [{ "name": "c", "resources": { "requests": { "cpu": value.to_string() } } }] } })
            }
            _ if has_spec && name != "status" => json!({ "spec": { name: value } }),
            _ => json!({ name: value }),
        };
        merge(&mut object, patch);
    }
    object
}

fn merge(target: &mut Value, patch: Value) {
    match patch {
        Value::Object(fields) if target.is_object() => {
            fields.into_iter().for_each(|(name, value)| merge(&mut target[name], value))
        }
        other => *target = other,
    }
}

fn yaml(text: &str) -> Value {
    if text.is_empty() {
        json!({})
    } else {
        serde_saphyr::from_str(text).unwrap_or_else(|error| panic!("{text}: {error}"))
    }
}

fn word(text: &str) -> (&str, &str) {
    text.split_once(' ').unwrap_or((text, ""))
}

//! The script language of `testdata/*.txt`.
//!
//! `> command` lines are run; lines that start with `| ` below one are its input; all other lines below it are output, which the
//! run replaces. Lines before the first command are the header.
//!
//! | command | does |
//! |---|---|
//! | `apply` | creates or replaces the YAML objects of the input |
//! | `settle CONTROLLER…` | runs these controllers to their fixpoint; prints every action |
//! | `patch KIND KEY JSON` | merge patch by a user |
//! | `delete KIND KEY [Foreground\|Orphan]` | delete by a user |
//! | `run-pods` | every pod gets a node, an address, and is Ready |
//! | `pass DURATION` | time goes by |
//! | `show KIND KEY POINTER` | prints a part of an object |
//! | `list KIND` | prints the keys of a kind |
//! | `set NAME VALUE` | a setting |
//! | `answer QUESTION` | the outside answers with the input: a REST path, `USER may SUBRESOURCE`, or `stale` APIs |
//! | `vanish KIND KEY` | the object is gone, and no watch has told |
//! | `hide KIND KEY` | the object exists, and no watch has told |
//! | `create-failed UID MESSAGE` | the last create for this owner was refused |
//!
//! Every `settle` also proves that the controllers come to rest, and survive a crash between any two writes (`crash.rs`).
//! With the header line `# A restart forgets the rate limit.`, crashes are compared with a restart after the last write.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::target::Deletion;
use balsa_controller_runtime::token_key::TokenKey;
use balsa_controller_testing::fake::Cluster;
use balsa_controller_testing::pki::{TestCa, parse_flags};
use serde_json::{Value, json};

use super::crash::settle_with_crashes;
use super::settle::{Queues, pass};
use crate::identity::certificates::SigningFlags;
use crate::registry;

/// Where a daemon's pod names its node.
const PINNED_TO: &str = "/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/\
                         nodeSelectorTerms/0/matchFields/0/values/0";

struct Session {
    cluster: Cluster,
    queues: Queues,
    pods_run: usize,
    ca: TestCa,
}

/// Runs a script. Returns it with the output that came out, and the controllers that wrote.
pub fn run(text: &str) -> (String, BTreeSet<&'static str>) {
    let mut queues = Queues::new(crate::testing::all_controllers());
    queues.restart_hurries = text.contains("# A restart forgets the rate limit.");
    let mut session = Session { cluster: Cluster::default(), queues, pods_run: 0, ca: TestCa::new("test") };
    let mut output = String::new();
    let mut lines = text.lines().peekable();
    while let Some(line) = lines.next_if(|line| !line.starts_with("> ")) {
        output += &format!("{line}\n");
    }
    while let Some(line) = lines.next() {
        let Some(command) = line.strip_prefix("> ") else { continue };
        output += &format!("{line}\n");
        let mut input = String::new();
        while let Some(line) = lines.next_if(|line| line.starts_with('|')) {
            output += &format!("{line}\n");
            input += &format!("{}\n", line.strip_prefix("| ").unwrap_or_default());
        }
        for line in session.run(command, &input) {
            writeln!(output, "{line}").expect("a string takes all");
        }
    }
    (output, session.queues.writers)
}

impl Session {
    fn run(&mut self, command: &str, input: &str) -> Vec<String> {
        let (verb, rest) = command.split_once(' ').unwrap_or((command, ""));
        match verb {
            "apply" => self.apply(input),
            "settle" => return settle_with_crashes(&mut self.cluster, &mut self.queues, &controllers(rest)),
            "patch" => {
                let (target, patch) = rest.split_at(rest.find(" {").expect("a JSON object"));
                let (kind, key) = kind_and_key(target);
                self.cluster.patch(kind, &key, &serde_json::from_str(patch).expect("a JSON object"));
            }
            "delete" => self.delete(rest),
            "run-pods" => self.run_pods(),
            "pass" => pass(&mut self.cluster, &mut self.queues, rest.parse().expect("a duration")),
            "metric" => {
                let page = crate::storage::metrics::render(&self.cluster.world);
                return page.lines().filter(|line| line.starts_with(rest)).map(str::to_owned).collect();
            }
            "show" => return self.show(rest),
            "list" => return self.cluster.keys(rest).iter().map(ToString::to_string).collect(),
            "answer" => {
                _ = self
                    .cluster
                    .answers
                    .insert(rest.to_owned(), serde_saphyr::from_str(input).expect("valid YAML"))
            }
            "vanish" => {
                let (kind, key) = kind_and_key(rest);
                self.cluster.vanish(kind, key);
            }
            "hide" => {
                let (kind, key) = kind_and_key(rest);
                self.cluster.hide(kind, &key);
            }
            "create-failed" => {
                let (uid, message) = rest.split_once(' ').expect("a message");
                self.cluster.world.findings.set_create_failure(uid, Some(message.to_owned()));
            }
            "set" => self.set(rest),
            other => panic!("no command {other}"),
        }
        Vec::new()
    }

    fn apply(&mut self, input: &str) {
        for document in input.split("---\n").filter(|document| !document.trim().is_empty()) {
            let object: Value = serde_saphyr::from_str(document).expect("valid YAML");
            self.cluster.put(object);
        }
    }

    fn delete(&mut self, rest: &str) {
        let mut words = rest.split(' ');
        let (kind, key) = (words.next().expect("a kind"), parse_key(words.next().expect("a key")));
        let propagation = match words.next() {
            Some("Foreground") => Some("Foreground"),
            Some("Orphan") => Some("Orphan"),
            Some(other) => panic!("no propagation {other}"),
            None => None,
        };
        self.cluster.delete(kind, &key, &Deletion { grace_seconds: None, propagation });
    }

    fn run_pods(&mut self) {
        for key in self.cluster.keys("Pod") {
            let pod = self.cluster.get("Pod", &key).expect("listed just now");
            if !pod["status"]["podIP"].is_null() {
                continue;
            }
            self.pods_run += 1;
            let address = format!("10.0.0.{}", self.pods_run);
            let chosen = pod["spec"]["nodeName"].as_str().or_else(|| pod.pointer(PINNED_TO)?.as_str());
            let node = chosen.unwrap_or("n1").to_owned();
            let ready = json!({ "type": "Ready", "status": "True", "lastTransitionTime": self.cluster.now });
            let status = json!({
                "phase": "Running", "podIP": address, "podIPs": [{ "ip": address }], "conditions": [ready],
            });
            self.cluster.patch("Pod", &key, &json!({ "spec": { "nodeName": node }, "status": status }));
        }
    }

    fn show(&self, rest: &str) -> Vec<String> {
        let (target, pointer) = rest.rsplit_once(' ').expect("a pointer");
        let (kind, key) = kind_and_key(target);
        let object = self.cluster.existing(kind, &key);
        let part = object.pointer(pointer).unwrap_or(&Value::Null);
        serde_json::to_string_pretty(part).expect("JSON").lines().map(str::to_owned).collect()
    }

    fn set(&mut self, rest: &str) {
        let (name, value) = rest.split_once(' ').expect("a value");
        let settings = &mut Arc::get_mut(&mut self.cluster.world).expect("no question is open").settings;
        match name {
            "cluster-cidr" => settings.cluster_cidrs = vec![value.parse().expect("a network")],
            "service-cidr" => settings.service_cidrs = vec![value.parse().expect("a network")],
            "keys" => {
                let (cert, key) = (self.ca.path("ca.crt"), self.ca.path("ca.key"));
                let line = format!("--cluster-signing-cert-file={cert} --cluster-signing-key-file={key}");
                settings.signing = parse_flags::<SigningFlags>(&line).unwrap().settings().unwrap();
                settings.token_key = TokenKey::from_pem(&self.ca.issuer.key().serialize_pem()).map(Arc::new);
            }
            "feature-gates" => settings.features = balsa_base::flags::kubernetes::Features::of(value),
            "cloud" => settings.cloud = super::cloud::of_script(value),
            "node-load-balancer" => settings.node_load_balancer = Some(value == "true"),
            "root-ca" => settings.root_ca_pem = Some(value.to_owned()),
            "max-endpoints-per-slice" => settings.max_endpoints_per_slice = value.parse().expect("a number"),
            "node-monitor-grace-period" => {
                let period: jiff::SignedDuration = value.parse().expect("a duration");
                settings.node_monitor_grace_period = period.unsigned_abs();
            }
            "large-cluster-size-threshold" => {
                settings.large_cluster_size_threshold = value.parse().expect("a number");
            }
            "terminated-pod-gc-threshold" => {
                settings.terminated_pod_gc_threshold = value.parse().expect("a number");
            }
            "local-time-zone" => settings.local_time_zone = jiff::tz::TimeZone::get(value).expect("a zone"),
            other => panic!("no setting {other}"),
        }
    }
}

fn controllers(names: &str) -> Vec<Controller> {
    let find = |name: &str| {
        let found = crate::testing::all_controllers().into_iter().find(|one| {
            registry::find(name).is_some_and(|entry| entry.controller.name == one.name)
                || one.name == format!("{name}-controller")
        });
        found.unwrap_or_else(|| panic!("no controller {name}"))
    };
    names.split(' ').map(find).collect()
}

fn kind_and_key(text: &str) -> (&str, ObjectKey) {
    let (kind, key) = text.split_once(' ').expect("a kind and a key");
    (kind, parse_key(key))
}

fn parse_key(text: &str) -> ObjectKey {
    let (namespace, name) = text.split_once('/').unwrap_or(("", text));
    ObjectKey::new(namespace, name)
}

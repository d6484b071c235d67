//! The CustomResourceDefinitions. They refuse unknown fields and feed `kubectl explain`; values are checked when a run starts.

use balsa_machinery::chaos::GROUP;
use serde_json::{Map, Value, json};

use super::NAMES;
use crate::limits::{EXPECTATIONS, FAULTS, PODS_PER_FAULT};

type Field = (&'static str, Value);

const TEXT_CHARS: usize = 4096;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    Namespaced,
    Cluster,
}

impl Scope {
    fn of_cluster(self, fields: &[Field]) -> Vec<Field> {
        if self == Self::Cluster { fields.to_vec() } else { Vec::new() }
    }
}

pub fn definitions() -> Vec<Value> {
    let order = open(
        "One fault or probe in one pod, machine or API server. Only the chaos controller writes it.",
        &[("nodeName", text("The pod's node."))],
    );
    let mut strike = definition(
        Scope::Namespaced,
        NAMES[2],
        order,
        &[("Pod", ".spec.pod"), ("Node", ".spec.nodeName"), ("Phase", ".status.phase")],
    );
    strike["spec"]["versions"][0]["selectableFields"] = json!([{ "jsonPath": ".spec.nodeName" }]);

    [
        vec![strike],
        of_users(Scope::Namespaced, [NAMES[0], NAMES[1]]),
        of_users(Scope::Cluster, [NAMES[3], NAMES[4]]),
    ]
    .concat()
}

fn of_users(scope: Scope, names: [(&str, &str); 2]) -> Vec<Value> {
    let dry_run =
        scope.of_cluster(&[("dryRun", flag("Only names the machines that would be struck, in the status."))]);
    let stop = ("stop", flag("Ends the run and undoes its faults."));
    let schedule = [
        ("schedule", text("A cron line, as in a CronJob.")),
        ("timeZone", text("Default: UTC.")),
        ("suspend", flag("Starts no further runs.")),
        ("historyLimit", number("How many finished experiments to keep. Default: 5.", 1, 100)),
        ("experiment", object("The spec of each experiment.", &[&experiment(scope)])),
    ];
    let message = ("Message", ".status.message");
    vec![
        definition(
            scope,
            names[0],
            object(
                "Faults, and what must hold meanwhile. It runs once.",
                &[&experiment(scope), &[stop], &dry_run],
            ),
            &[("Phase", ".status.phase"), ("Verdict", ".status.verdict"), message],
        ),
        definition(
            scope,
            names[1],
            object("Repeats an experiment.", &[&schedule]),
            &[
                ("Schedule", ".spec.schedule"),
                ("Suspend", ".spec.suspend"),
                ("Last", ".status.lastTime"),
                message,
            ],
        ),
    ]
}

fn experiment(scope: Scope) -> Vec<Field> {
    let common = [
        ("faults", list(fault(scope), FAULTS)),
        ("expect", list(expectation(scope), EXPECTATIONS)),
        (
            "abortWhen",
            object(
                "Ends the run early, as VIOLATED.",
                &[&[("longestGap", amount("An expectation has failed for longer than this."))]],
            ),
        ),
        ("settle", amount("How long expectations are checked after the last fault. Default: 5s.")),
        ("seed", number("Repeats the choice of pods. Default: random.", 0, u32::MAX)),
    ];
    [
        common.to_vec(),
        scope.of_cluster(&[("namespace", text("The namespace of its pods, probes and objects."))]),
    ]
    .concat()
}

fn fault(scope: Scope) -> Value {
    let target = [(
        "target",
        text(
            "Machines: names, a label of nodes such as zone=a, or one, leader, follower, minority, majority, worker, apiserver or all. For kill and pause, add a component as in m1/nodeagent.",
        ),
    )];
    let machines = scope.of_cluster(&[
        target[0].clone(),
        ("allowQuorumLoss", flag("The fault may cost the store its majority.")),
    ]);
    let shapes = ["full", "one_way", "deaf", "ring", "bridge", "port_refused", "port_dropped"];
    let links = [machines.clone(), scope.of_cluster(&[("peers", text("The machines at the other end, written like target. Default: all others.")),
("shape", json!({ "type": "string", "enum": shapes, "description": "The links and directions to strike; pods take the first three. Default: full for a partition, and otherwise one_way." }))])].concat();
    let restart =
        scope.of_cluster(&[("allowNoRestart", flag("Kills Balsa also where systemd does not run it."))]);
    let of_machines = scope.of_cluster(&[
        ("moveLeader", object("Makes the target the store's leader. Default: a follower.", &[&target])),
        ("silence", object("Keeps a node from reaching the API, while its pods run on.", &[&target])),
    ]);
    let pods = [
        ("pods", labels("The labels of the pods to strike. {} means all.")),
        ("selector", text("A label selector, as for kubectl -l.")),
        ("names", texts("The names of the pods to strike.")),
        ("count", number("Strike this many of the selected pods. Default: all.", 1, u32::MAX)),
        ("share", amount("Strike this share of the selected pods, rounded up, such as 50%.")),
    ];
    let containers = [("containers", texts("Default: all for kill and pause, and otherwise the first."))];
    let peers = [
        ("from", labels("The labels of the pods at the other end. Default: all traffic.")),
        ("to", labels("Another name for from.")),
        ("peerCount", number("Choose this many of those pods. Default: all.", 1, u32::MAX)),
        ("addresses", texts("IP addresses or CIDRs at the other end.")),
        (
            "shape",
            json!({ "type": "string", "enum": ["full", "one_way", "deaf"],
            "description": "Strikes both directions, outgoing packets, or incoming ones. Default: full for a partition, and otherwise one_way." }),
        ),
    ];
    let cpu = [
        ("workers", number("Threads. Default: 1.", 1, u32::MAX)),
        ("load", amount("Each thread's share of a core. Default: 100%.")),
    ];
    let delay = [
        ("latency", amount("Such as 200ms.")),
        ("jitter", amount("Each packet's delay varies by up to this.")),
    ];
    let fields = [
        ("at", amount("The time since the start. Default: 0s.")),
        ("for", amount("How long the fault lasts.")),
        ("kill", object("Sends SIGKILL.", &[&pods, &containers, &machines, &restart])),
        ("delete", object("Deletes pods.", &[&pods, &[("gracePeriod", amount("Default: 0s."))]])),
        ("pause", object("Freezes processes.", &[&pods, &containers, &machines])),
        ("partition", object("Drops all packets.", &[&pods, &peers, &links])),
        (
            "loss",
            object(
                "Drops some packets.",
                &[&pods, &peers, &links, &[("packets", amount("The share to drop, such as 20%."))]],
            ),
        ),
        ("delay", object("Delays packets.", &[&pods, &peers, &links, &delay])),
        (
            "bandwidth",
            object(
                "Limits the rate of packets.",
                &[&pods, &peers, &[("rate", amount("Such as 1Mbit/s or 100kB/s."))]],
            ),
        ),
        (
            "dnsFailure",
            object(
                "Answers DNS queries with SERVFAIL.",
                &[&pods, &[("domains", texts("Full names, which may end in *. Default: all."))]],
            ),
        ),
        ("api", client_fault()),
        ("cpu", object("Uses CPU in a container.", &[&pods, &containers, &cpu])),
        (
            "memory",
            object(
                "Uses memory in a container.",
                &[&pods, &containers, &[("size", amount("Such as 256Mi."))]],
            ),
        ),
        (
            "fullVolume",
            object(
                "Fills a volume that has its own file system.",
                &[&pods, &containers, &[("path", text("The volume's mountPath."))]],
            ),
        ),
    ];
    object("Each entry has one type of fault.", &[&fields, &of_machines])
}

fn client_fault() -> Value {
    let effects = [
        "stalledWatch",
        "staleList",
        "staleCache",
        "unreachable",
        "gone",
        "conflict",
        "tooManyRequests",
        "slow",
        "lostAnswer",
        "kill",
    ];
    let fields = [
        ("serviceAccount", text("A name in this namespace.")),
        ("user", text("Any user's name, in place of serviceAccount.")),
        (
            "effect",
            json!({ "type": "string", "enum": effects, "description": "What happens to its requests." }),
        ),
        ("resources", texts("Plurals such as pods or deployments.apps. Default: all but leases and events.")),
        ("nth", number("The first request to strike, counted from 1 by each API server.", 1, u32::MAX)),
        ("times", number("How many to strike. Default: one with nth, and otherwise all.", 1, u32::MAX)),
        ("latency", amount("For slow.")),
        ("inNamespace", text("Spares its requests in other namespaces.")),
        ("names", texts("For kill: the names of the client's pods.")),
        ("pods", labels("For kill: the labels of the client's pods.")),
    ];
    object("Strikes one client of the API.", &[&fields])
}

fn expectation(scope: Scope) -> Value {
    let probe = [
        ("from", labels("The labels of the pod that probes. A pod that no fault selects is preferred.")),
        ("every", amount("Default: 1s.")),
        ("timeout", amount("A slower probe has failed. Default: 1s.")),
    ];
    let limits = [
        ("succeeds", amount("The share that must succeed. Default: 100%, unless longestGap is given.")),
        ("longestGap", amount("How long it may fail without a break.")),
    ];
    let http = [
        ("url", text("Certificates are not verified, and redirects are not followed.")),
        ("status", number("Default: any from 200 to 399.", 100, 599)),
        ("contains", text("Text that the body must have.")),
    ];
    let command =
        [("run", texts("The program and its arguments.")), ("container", text("Default: the first."))];
    let prometheus = [
        ("url", text("Such as http://prometheus.monitoring:9090.")),
        ("query", text("Such as sum(up) >= 2.")),
    ];
    let condition = [
        ("resource", text("The plural with its group, such as deployments.apps.")),
        ("name", text("An object of this namespace.")),
        ("type", text("Such as Available.")),
        ("status", text("Default: True.")),
    ];
    let recovers = [
        ("workload", text("Such as statefulset/db.")),
        ("within", amount("The time since the end of the last fault.")),
    ];
    let fields = [
        ("http", object("A GET succeeds.", &[&http, &probe, &limits])),
        ("tcp", object("A connection opens.", &[&[("address", text("HOST:PORT."))], &probe, &limits])),
        ("dns", object("A name has an address.", &[&[("name", text("Such as db."))], &probe, &limits])),
        ("command", object("A command exits with 0.", &[&command, &probe, &limits])),
        ("prometheus", object("A query returns at least one series.", &[&prometheus, &probe, &limits])),
        ("condition", object("An object has a condition.", &[&condition, &limits])),
        ("recovers", object("All pods of a workload are ready again.", &[&recovers])),
    ];
    let store = object(
        "The store keeps all its guarantees to the lab's workloads.",
        &[&[("longestGap", amount("How long it may acknowledge no write. Default: no limit."))]],
    );
    object(
        "Each entry has one type of expectation.",
        &[&fields, &scope.of_cluster(&[("storeConsistency", store.clone()), ("store-consistency", store)])],
    )
}

fn definition(scope: Scope, (kind, plural): (&str, &str), spec: Value, columns: &[(&str, &str)]) -> Value {
    let about = spec["description"].as_str().unwrap_or_default().to_owned();
    let mut schema = object(&about, &[&[("spec", spec), ("status", open("Progress and results.", &[]))]]);
    schema["required"] = json!(["spec"]);
    let age = json!({ "name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp" });
    let columns = columns
        .iter()
        .map(|(name, path)| json!({ "name": name, "type": "string", "jsonPath": path }))
        .chain([age]);
    let version = json!({
        "name": "v1", "served": true, "storage": true, "subresources": { "status": {} },
        "schema": { "openAPIV3Schema": schema }, "additionalPrinterColumns": Vec::from_iter(columns),
    });
    // A tenant may list everything in the category.
    let (scope, category) =
        if scope == Scope::Cluster { ("Cluster", "clusterchaos") } else { ("Namespaced", "chaos") };
    json!({
        "metadata": { "name": format!("{plural}.{GROUP}") },
        "spec": { "group": GROUP, "scope": scope, "names": { "kind": kind, "plural": plural, "categories": [category] }, "versions": [version] },
    })
}

fn object(about: &str, fields: &[&[Field]]) -> Value {
    let properties =
        Map::from_iter(fields.concat().into_iter().map(|(name, schema)| (name.to_owned(), schema)));
    json!({ "type": "object", "description": about, "properties": properties })
}

fn open(about: &str, fields: &[Field]) -> Value {
    let mut schema = object(about, &[fields]);
    schema["x-kubernetes-preserve-unknown-fields"] = true.into();
    schema
}

fn list(mut item: Value, most: usize) -> Value {
    let about = item.as_object_mut().and_then(|item| item.remove("description"));
    json!({ "type": "array", "description": about, "maxItems": most, "items": item })
}

fn text(about: &str) -> Value {
    json!({ "type": "string", "description": about, "maxLength": TEXT_CHARS })
}

fn texts(about: &str) -> Value {
    list(text(about), PODS_PER_FAULT)
}

/// It takes a plain number too, so that the parser can say which unit is missing.
fn amount(about: &str) -> Value {
    json!({ "x-kubernetes-int-or-string": true, "description": about, "maxLength": TEXT_CHARS })
}

fn labels(about: &str) -> Value {
    json!({ "type": "object", "description": about, "additionalProperties": { "type": "string" } })
}

fn number(about: &str, least: u32, most: u32) -> Value {
    json!({ "type": "integer", "description": about, "minimum": least, "maximum": most })
}

fn flag(about: &str) -> Value {
    json!({ "type": "boolean", "description": about })
}

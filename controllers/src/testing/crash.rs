//! Proves that a crash between any two writes loses and doubles nothing.
//!
//! The controllers first settle undisturbed. Then a new process, without memory, findings or queues, starts from each state
//! that a crash could have left: after each write, and after subsets of parallel writes. It must come to rest with the same
//! objects, and must have created the same ones on the way. A restart also restarts timers, so it may get there later.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_testing::fake::{Cluster, Snapshot};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::settle::{Queues, pass, settle};

/// Timers that may fire before a restarted process has caught up.
const TIMERS_AT_MOST: usize = 30;
/// Every subset of so many parallel lanes is tried. Of more, each lane lands alone and each is lost alone.
const LANES_COMBINED: usize = 4;
/// The values of these fields count writes or are random.
const INCIDENTAL: &[&str] = &[
    "resourceVersion",
    "generation",
    "observedGeneration",
    "certificate",
    "token",
    "balsa.local/service-resource-version",
];

/// One sorted line per object that exists, and per object that was created.
type State = Vec<String>;

/// Settles, and tries every crash. Returns the actions of the undisturbed run.
pub fn settle_with_crashes(
    cluster: &mut Cluster,
    queues: &mut Queues,
    controllers: &[Controller],
) -> Vec<String> {
    cluster.take_log();
    let before = cluster.snapshot();
    let settled = settle(cluster, queues, controllers);
    let log = cluster.take_log();
    let run = Run { cluster, controllers, before, log };
    let undisturbed = state(cluster, &run.before, &run.log);
    let mut afterwards: Option<Vec<State>> = None;
    for landed in crashes(run.log.len(), &settled.parallel) {
        // A crash after the last write is tested too: else a controller that repeats all its work at each start would pass.
        let is_last = landed.len() == run.log.len() && !queues.restart_hurries;
        let recovers = run.restart(&landed).any(|state| {
            let all = || run.restart(&Vec::from_iter(0..run.log.len())).collect();
            state == undisturbed || (!is_last && afterwards.get_or_insert_with(all).contains(&state))
        });
        assert!(
            recovers,
            "a crash after the writes {landed:?} of\n{}\nends differently:\n{}",
            settled.lines.join("\n"),
            difference(&undisturbed, &run.restart(&landed).next().expect("a first state"))
        );
    }
    settled.lines
}

/// The undisturbed run.
struct Run<'a> {
    cluster: &'a Cluster,
    controllers: &'a [Controller],
    before: Snapshot,
    log: Vec<(Value, bool)>,
}

impl Run<'_> {
    /// The state in which a new process rests, and the state after each of its timers.
    fn restart(&self, landed: &[usize]) -> impl Iterator<Item = State> {
        let mut log: Vec<_> = landed.iter().map(|at| self.log[*at].clone()).collect();
        let mut cluster = self.cluster.restarted(&self.before, log.iter());
        let mut queues = Queues::new(self.controllers.to_vec());
        (0..=TIMERS_AT_MOST).map_while(move |timer| {
            if timer > 0 {
                let time = queues.next_timer()?.duration_since(cluster.now);
                pass(&mut cluster, &mut queues, time);
            }
            settle(&mut cluster, &mut queues, self.controllers);
            log.extend(cluster.take_log());
            Some(state(&cluster, &self.before, &log))
        })
    }
}

/// The sets of writes that a crash can leave, by their places in the log.
fn crashes(writes: usize, parallel: &[Vec<Range<usize>>]) -> BTreeSet<Vec<usize>> {
    let mut crashes: BTreeSet<Vec<usize>> = (1..=writes).map(|end| (0..end).collect()).collect();
    for lanes in parallel.iter().filter(|lanes| lanes.len() > 1) {
        let mut add = |lands: &dyn Fn(usize) -> bool| {
            let landed = (0..lanes.len()).filter(|lane| lands(*lane)).flat_map(|lane| lanes[lane].clone());
            crashes.insert((0..lanes[0].start).chain(landed).collect());
        };
        if lanes.len() <= LANES_COMBINED {
            (1..1_usize << lanes.len()).for_each(|subset| add(&|lane| subset & (1 << lane) != 0));
            continue;
        }
        for one in 0..lanes.len() {
            add(&|lane| lane == one);
            add(&|lane| lane != one);
        }
    }
    crashes
}

fn state(cluster: &Cluster, before: &Snapshot, log: &[(Value, bool)]) -> State {
    let written = || log.iter().map(|(object, _)| object);
    let mut aliases = BTreeMap::new();
    for meta in before.all().chain(written()).map(|object| &object["metadata"]) {
        let alias = meta.get("generateName").unwrap_or(&meta["name"]);
        aliases.extend(["name", "uid"].map(|field| (meta[field].as_str(), alias)));
    }
    let mut uids: BTreeSet<_> = before.all().map(|object| object["metadata"]["uid"].as_str()).collect();
    let created = written().filter(|object| uids.insert(object["metadata"]["uid"].as_str()));
    let created = created
        .map(|object| format!("created {} {}", object["kind"], aliases[&object["metadata"]["uid"].as_str()]));
    let mut state: State =
        cluster.all().flat_map(|object| parts(essence(object, &aliases))).chain(created).collect();
    state.sort();
    state
}

/// It does not matter which slice an endpoint is in.
fn parts(mut object: Value) -> Vec<String> {
    let endpoints =
        object.get_mut("endpoints").and_then(Value::as_array_mut).map(std::mem::take).unwrap_or_default();
    endpoints.iter().map(|endpoint| format!("{endpoint} in {object}")).chain([object.to_string()]).collect()
}

/// The value without times, generated names, uids and the order of lists.
fn essence(value: &Value, aliases: &BTreeMap<Option<&str>, &Value>) -> Value {
    match value {
        Value::String(text) if text.ends_with('Z') && text.parse::<Timestamp>().is_ok() => json!("time"),
        Value::String(_) => aliases.get(&value.as_str()).copied().unwrap_or(value).clone(),
        Value::Array(items) => {
            let mut items: Vec<_> = items.iter().map(|item| essence(item, aliases)).collect();
            items.sort_by_cached_key(Value::to_string);
            items.into()
        }
        Value::Object(fields) => {
            let field = |(name, value): (&String, &Value)| {
                (
                    name.clone(),
                    if INCIDENTAL.contains(&name.as_str()) { json!("some") } else { essence(value, aliases) },
                )
            };
            fields.iter().filter(|(_, value)| !value.is_null()).map(field).collect()
        }
        other => other.clone(),
    }
}

fn difference(wanted: &State, found: &State) -> String {
    let mut counts: BTreeMap<&String, i32> = BTreeMap::new();
    wanted.iter().for_each(|line| *counts.entry(line).or_default() -= 1);
    found.iter().for_each(|line| *counts.entry(line).or_default() += 1);
    counts
        .iter()
        .filter(|(_, count)| **count != 0)
        .map(|(line, count)| format!("{count:+} {line}\n"))
        .collect()
}

#[test]
#[should_panic(expected = "+1 created")]
fn a_controller_that_records_its_work_afterwards_is_caught() {
    use balsa_controller_runtime::reconcile::world::action::Action;

    let mut careless = crate::workloads::replicaset::CONTROLLER;
    careless.plan = &|world, key, _| {
        let set = world.replica_sets.find(key).filter(|set| set.metadata.labels.is_none());
        let Some(set) = set else { return Vec::new() };
        let pod = crate::workloads::template::pod_from(&*set, &Default::default());
        vec![Action::create(pod), Action::patch(&*set, json!({ "metadata": { "labels": { "done": "" } } }))]
    };
    let mut cluster = Cluster::default();
    cluster.put(json!({ "apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": { "name": "web" } }));
    settle_with_crashes(&mut cluster, &mut Queues::new(vec![careless]), &[careless]);
}

//! Runs controllers on a cluster in memory until none has anything to write, and proves that they then write nothing.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::act::step::Step;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::Source;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::reads::count_reads;
use balsa_controller_testing::fake::Cluster;
use jiff::Timestamp;

/// Plans with actions in one settling; more means that controllers fight.
const PLANS_AT_MOST: usize = 500;

#[derive(Default)]
pub struct Queues {
    /// These controllers hear of every change, whether they run now or later.
    listeners: Vec<Controller>,
    waiting: BTreeSet<Job>,
    later: BTreeMap<Job, Timestamp>,
    /// Every key that was ever named: what the proof of the fixpoint goes over.
    known: BTreeSet<Job>,
    /// The controllers keep a rate limit in memory, so a new process may be ahead of the undisturbed one.
    pub restart_hurries: bool,
    /// The controllers that have written an object or an event.
    pub writers: BTreeSet<&'static str>,
}

/// A controller's name and a key.
type Job = (&'static str, ObjectKey);

#[derive(Default)]
pub struct Settled {
    /// One line per action, in order.
    pub lines: Vec<String>,
    /// For each parallel step, where the writes of each lane are in the cluster's log.
    pub parallel: Vec<Vec<Range<usize>>>,
}

impl Queues {
    pub fn new(listeners: Vec<Controller>) -> Self {
        Self { listeners, ..Self::default() }
    }

    pub fn next_timer(&self) -> Option<Timestamp> {
        self.later.values().min().copied()
    }
}

/// Runs [`drain`], and proves that no key would write afterwards.
pub fn settle(cluster: &mut Cluster, queues: &mut Queues, controllers: &[Controller]) -> Settled {
    let settled = drain(cluster, queues, controllers);
    prove_fixpoint(cluster, queues, controllers);
    settled
}

/// Works until the queues of `controllers` are empty.
pub fn drain(cluster: &mut Cluster, queues: &mut Queues, controllers: &[Controller]) -> Settled {
    let (mut settled, mut plans) = (Settled::default(), 0);
    while plans < PLANS_AT_MOST {
        dispatch(cluster, queues);
        let Some(job) = take(queues, controllers) else { return settled };
        let actions =
            as_declared(job.0, || (find(controllers, job.0).plan)(&cluster.world, &job.1, cluster.now));
        plans += usize::from(actions.iter().any(Action::writes));
        Work { cluster, queues, settled: &mut settled, job }.run(actions);
    }
    let last = &settled.lines[settled.lines.len().saturating_sub(20)..];
    panic!("no fixpoint after {PLANS_AT_MOST} plans; the last actions:\n{}", last.join("\n"));
}

/// Carries out one plan, in the actor's steps. Each method returns false after a failure.
struct Work<'a> {
    cluster: &'a mut Cluster,
    queues: &'a mut Queues,
    settled: &'a mut Settled,
    job: Job,
}

impl Work<'_> {
    fn run(&mut self, actions: Vec<Action>) -> bool {
        let mut plan = VecDeque::from(actions);
        std::iter::from_fn(|| Step::take(&mut plan)).all(|step| match step {
            Step::One(action) => self.run_one(*action),
            Step::SlowStart(creates) => self.run_parallel(creates.into_iter().map(|one| vec![one]).collect()),
            Step::Parallel(lanes) => self.run_parallel(lanes),
        })
    }

    fn run_parallel(&mut self, lanes: Vec<Vec<Action>>) -> bool {
        let (mut writes, mut succeeded) = (Vec::new(), true);
        for lane in lanes {
            let first = self.cluster.logged();
            succeeded &= self.run(lane);
            writes.push(first..self.cluster.logged());
        }
        self.settled.parallel.push(writes);
        succeeded
    }

    fn run_one(&mut self, action: Action) -> bool {
        let job = self.job.clone();
        if !matches!(action, Action::PlanAgain | Action::Remember { .. }) {
            self.settled.lines.push(format!("{}: {action}", short(job.0)));
        }
        match action {
            Action::LookAgain { after } => {
                let due = self.cluster.now + after;
                self.queues.later.entry(job).and_modify(|other| *other = due.min(*other)).or_insert(due);
            }
            Action::PlanAgain => _ = self.queues.waiting.insert(job),
            Action::Ask(question) => match as_declared(job.0, || self.cluster.ask(question)) {
                Ok(answer) => {
                    if self.cluster.lags && !answer.iter().any(Action::writes) {
                        // The key asks again until its cache has caught up.
                        self.queues.known.remove(&job);
                    }
                    return self.run(answer);
                }
                Err(error) => {
                    self.settled.lines.push(format!("{}: failed: {error}", short(job.0)));
                    self.queues.known.remove(&job);
                    return false;
                }
            },
            Action::Remember { .. } => self.cluster.act(&action),
            write => {
                self.queues.writers.insert(job.0);
                self.cluster.act(&write);
            }
        }
        true
    }
}

/// Moves keys whose time has come into the queue.
pub fn pass(cluster: &mut Cluster, queues: &mut Queues, time: jiff::SignedDuration) {
    cluster.now += time;
    let due = queues.later.extract_if(.., |_, moment| *moment <= cluster.now);
    queues.waiting.extend(due.map(|(job, _)| job));
}

/// The first waiting key of one of `controllers`.
fn take(queues: &mut Queues, controllers: &[Controller]) -> Option<Job> {
    let runs = |job: &&Job| controllers.iter().any(|controller| controller.name == job.0);
    let job = queues.waiting.iter().find(runs)?.clone();
    queues.waiting.take(&job)
}

fn dispatch(cluster: &mut Cluster, queues: &mut Queues) {
    for change in cluster.take_changes() {
        for controller in &queues.listeners {
            for key in as_declared(controller.name, || (controller.keys)(&cluster.world, &change)) {
                assert_declared(controller.name, change.source());
                queues.known.insert((controller.name, key.clone()));
                queues.waiting.insert((controller.name, key));
            }
        }
    }
}

fn prove_fixpoint(cluster: &Cluster, queues: &Queues, controllers: &[Controller]) {
    for (name, key) in queues.known.iter().filter(|(name, _)| controllers.iter().any(|one| one.name == *name))
    {
        let actions = (find(controllers, name).plan)(&cluster.world, key, cluster.now);
        let writes: Vec<_> = actions.iter().filter(|action| action.writes()).map(Action::to_string).collect();
        assert!(writes.is_empty(), "{name} {key} still writes at its fixpoint: {writes:?}");
    }
}

fn find<'a>(controllers: &'a [Controller], name: &str) -> &'a Controller {
    controllers.iter().find(|controller| controller.name == name).expect("a job's controller is one of these")
}

fn short(name: &str) -> &str {
    name.trim_end_matches("-controller")
}

/// Runs `work`, and fails if it reads a source that `controller` does not declare. Such a table would not be fed, and look empty.
fn as_declared<T>(controller: &str, work: impl FnOnce() -> T) -> T {
    let (result, reads) = count_reads(work);
    let read = Source::ALL.iter().filter(|source| reads.contains_key(source.kind()));
    read.for_each(|source| assert_declared(controller, *source));
    result
}

fn assert_declared(controller: &str, source: Source) {
    let declared = crate::registry::sources(controller);
    assert!(
        declared.contains(&source),
        "{controller} looks at {source:?}: add it to its line in the registry"
    );
}

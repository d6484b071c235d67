//! The simulator itself: a seed decides everything, the store holds what it promises for a fixed budget of seeds, and each
//! property notices the bug that is made on purpose for it.

use std::collections::BTreeSet;

use balsa_chaos_engine::history::Outcome as Answer;
use balsa_chaos_engine::properties::{OF_CLUSTERS, Property};
use balsa_chaos_tests::sim::bug::Bug;
use balsa_chaos_tests::sim::folder::{self, Session};
use balsa_chaos_tests::sim::run::{Experiment, Faults, Options, Outcome, run};
use balsa_chaos_tests::sim::sabotage::Sabotage;
use balsa_chaos_tests::sim::schedule::{self, Action, Closed, Entry, Fault, Target, Timed};
use balsa_chaos_tests::sim::sightings;

// The lab does not link the store, so its copy of this limit is checked here.
const _: () =
    assert!(balsa_lab::workloads::watch::FAR_PAST == balsa_store::limits::HUB_HISTORY_REVISIONS as i64);
use clap::ValueEnum;

/// Seeds of every test run; `./dev chaos sim` goes on with others.
const SEEDS: u64 = 28;
/// A bug that is made on purpose must show within so many seeds. Any change of the store's messages shifts all runs, so this is
/// generous; the search ends at the first seed that shows the bug.
const SABOTAGE_SEEDS: u64 = 120;

fn paused() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime")
}

fn options(seed: u64) -> Options {
    let members = 3 + 2 * usize::from(seed % 4 == 3);
    Options { seed, members, sabotage: None, faults: Faults::All, keep_trace: false, make: paused }
}

fn session(first_seed: u64) -> Session {
    let commit = "of this tree".to_owned();
    Session { commit, first_seed, seeds: 1, operations: 1, seconds: 1.0, seeds_per_second: 1.0 }
}

fn check(options: &Options) -> Outcome {
    check_experiment(&Experiment::new(options))
}

fn check_experiment(experiment: &Experiment) -> Outcome {
    let outcome = experiment.run().expect("plays");
    let seed = experiment.options.seed;
    assert!(!outcome.history.operations.is_empty(), "seed {seed}: no client did anything");
    assert!(outcome.findings.is_empty(), "{}", experiment.failure(&outcome, "of this tree"));
    outcome
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    for seed in [1, 3] {
        let played = || run(&Options { keep_trace: true, ..options(seed) }).expect("plays").trace;
        let (first, second) = (played(), played());
        let differ = first.lines().zip(second.lines()).enumerate().find(|(_, (one, two))| one != two);
        assert_eq!(differ, None, "seed {seed}: the first event that differs");
        assert_eq!(first, second, "seed {seed}: one trace is longer");
        assert!(first.lines().count() > 1_000, "seed {seed}: hardly anything happened");
    }
}

/// The short form of the sweeps over seeds.
#[test]
fn one_seed_holds_and_gives_the_same_trace_again() {
    let played = || check(&Options { keep_trace: true, ..options(1) }).trace;
    let first = played();
    assert!(first.lines().count() > 1_000, "hardly anything happened");
    assert!(first == played(), "the traces differ");
}

#[test]
fn every_property_holds() {
    let mut looked_at = BTreeSet::new();
    for seed in 0..SEEDS {
        let outcome = check(&options(seed));
        let checks = folder::verdict(&outcome.history, &outcome.sightings).checks;
        looked_at.extend(checks.into_iter().filter(|(_, check)| check.looked_at > 0).map(|(name, _)| name));
    }
    for property in judged_here() {
        assert!(looked_at.contains(property), "{property} had nothing to look at in {SEEDS} seeds");
    }
}

#[test]
fn every_property_notices_the_bug_that_is_made_for_it() {
    let proven: BTreeSet<_> = Bug::value_variants().iter().flat_map(|bug| bug.caught_by()).copied().collect();
    let unproven: Vec<_> = judged_here().filter(|property| !proven.contains(property)).collect();
    assert!(unproven.is_empty(), "no bug is made for {unproven:?}");
    for bug in Bug::value_variants() {
        let mut missing: BTreeSet<_> = bug.caught_by().iter().copied().collect();
        for seed in 0..SABOTAGE_SEEDS {
            let options = Options { faults: faults_that_show(*bug), ..options(seed) };
            let outcome = Experiment::new(&options).with_bug(Some(*bug)).run().expect("plays");
            outcome.findings.iter().for_each(|finding| {
                missing.remove(finding.property);
            });
            if missing.is_empty() {
                break;
            }
        }
        assert!(missing.is_empty(), "{}: not noticed in {SABOTAGE_SEEDS} seeds by {missing:?}", bug.name());
    }
}

/// A stale read needs a member that lags, and clients leave such a member at their first failed write. Many short faults give
/// far more chances than the few long ones of a seed.
fn faults_that_show(bug: Bug) -> Faults {
    let deaf = |turn: u64| Timed {
        at_ms: 2_500 + 450 * turn,
        for_ms: 250,
        fault: Fault::Deaf(Target::Member(turn as usize % 3)),
    };
    let needs_lag = bug == Bug::Sabotage(Sabotage::StaleRead);
    if needs_lag { Faults::Given((0..18).map(deaf).collect()) } else { Faults::All }
}

/// Those of clusters are judged by `tests/cluster.rs`.
fn judged_here() -> impl Iterator<Item = &'static str> {
    let of_histories = Property::all().into_iter().map(Property::name);
    of_histories.filter(|name| !OF_CLUSTERS.contains(name)).chain(sightings::PROPERTIES)
}

/// Raft does not wait for the leader's own disk, so that its heartbeats alone would let it lead for ever.
#[test]
fn a_leader_whose_disk_hangs_gives_leadership_away() {
    let hang = Timed { at_ms: 5_000, for_ms: 4_000, fault: Fault::HangingDisk(Target::Leader) };
    for seed in 0..4 {
        let faults = Faults::Given(vec![hang.clone()]);
        let outcome = check(&Options { faults, keep_trace: true, members: 3, ..options(seed) });
        let fault = &outcome.history.faults[0];
        let led_before = leaders(&outcome.trace).take_while(|(at_ms, _)| *at_ms <= hang.at_ms).last();
        let (_, hung) = led_before.expect("somebody led");
        assert_eq!(fault.members.as_slice(), std::slice::from_ref(&hung), "seed {seed}");
        let next = leaders(&outcome.trace).find(|(at_ms, _)| *at_ms > hang.at_ms);
        let (at_ms, heir) = next.expect("another member leads");
        assert_ne!(heir, hung, "seed {seed}");
        let took_ms = at_ms - hang.at_ms;
        assert!(took_ms <= TAKE_OVER_MAX_MS, "seed {seed}: {heir} leads after {took_ms} ms");
        let written = outcome.history.operations.iter().filter(|operation| {
            let while_it_hung = operation.call_us > at_ms * 1_000 && operation.return_us < fault.until_us;
            while_it_hung && operation.request.writes() && matches!(operation.outcome, Answer::Ok { .. })
        });
        let written = written.count();
        assert!(written > WRITTEN_MIN, "seed {seed}: {written} writes while the disk hangs");
    }
}

/// The leader's own calls go on, so raft sees no reason for an election.
#[test]
fn all_members_serve_while_the_leaders_peer_port_is_closed() {
    let cases = [Closed::Refusing, Closed::Dropping].into_iter().flat_map(|how| [(how, false), (how, true)]);
    for (seed, (how, to_one)) in (0..).zip(cases) {
        let action = Action::ClosePort { target: Target::Leader, how, to_one };
        let schedule = vec![Entry { at_ms: 4_000, for_ms: 6_000, action }];
        let experiment = Experiment::new(&Options { members: 3, ..options(seed) }).with_schedule(schedule);
        let history = check_experiment(&experiment).history;
        // A connection whose packets are dropped is given up within a second.
        let (from_us, until_us) = (history.faults[0].from_us + 1_500_000, history.faults[0].until_us);
        let during = history.operations.iter().filter(|op| op.call_us > from_us && op.return_us < until_us);
        let served: BTreeSet<_> = during
            .filter(|op| op.reply().is_some())
            .map(|op| (op.member.as_str(), op.request.writes()))
            .collect();
        for member in ["m1", "m2", "m3"] {
            let serves = [false, true].map(|writes| served.contains(&(member, writes)));
            assert_eq!(serves, [true; 2], "{how:?}, to one: {to_one}: reads and writes of {member}");
        }
    }
}

/// Two members of three and their clients go on to write for three seconds and more.
const WRITTEN_MIN: usize = 50;

/// Time in ms and name of everyone who begins to lead.
fn leaders(trace: &str) -> impl Iterator<Item = (u64, String)> {
    trace.lines().filter(|line| line.contains("leads in term")).map(|line| {
        let mut words = line.split_whitespace();
        let (time, name) = (words.next().expect("a time"), words.next().expect("a name"));
        (time.replace('.', "").parse().expect("seconds with three decimals"), name.to_owned())
    })
}

/// One election timeout, 300 ms here, until it is plain that the disk hangs, and two for an election.
const TAKE_OVER_MAX_MS: u64 = 900;

/// m1 and m2 acknowledge writes alone. m2 loses them, m1 stops, and m3 returns first.
#[test]
fn a_member_that_lost_its_disk_elects_nobody_and_is_repaired() {
    for is_emptied in [false, true] {
        let schedule = [
            (2_500, 0, Action::Fault(Fault::MoveLeader(0))),
            (3_000, 4_000, Action::Fault(Fault::Kill(Target::Member(2)))),
            (3_500, 2_000, Action::LoseDisk { target: Target::Member(1), is_emptied }),
            (6_500, 3_000, Action::Fault(Fault::Kill(Target::Member(0)))),
        ];
        let schedule = schedule.map(|(at_ms, for_ms, action)| Entry { at_ms, for_ms, action });
        let experiment = Experiment::new(&Options { keep_trace: true, ..options(1) });
        let trace = check_experiment(&experiment.with_schedule(schedule.into())).trace;
        assert!(trace.contains("is repaired"), "emptied: {is_emptied}");
        assert_eq!(leaders(&trace).find(|(at_ms, _)| (6_500..9_500).contains(at_ms)), None);
    }
}

#[test]
fn removals_often_overlap() {
    let overlaps = |seed: &u64| {
        let mut removals = schedule::generate(*seed, 3);
        removals.retain(|timed| matches!(timed.fault, Fault::Replace(_)));
        removals.windows(2).any(|two| two[1].at_ms - two[0].at_ms < 100 && two[0].fault != two[1].fault)
    };
    assert!((0..1_000).filter(overlaps).count() >= 50);
}

/// The operator stops each member as soon as its removal is answered. The seeds vary which member leads, and which stays.
#[test]
fn the_last_voter_goes_on_after_two_removals_at_once() {
    for seed in 0..6 {
        let first = seed as usize % 3;
        let places = [first, (first + 1 + seed as usize / 3) % 3];
        let removals = places.map(|place| Timed { at_ms: 3_000, for_ms: 0, fault: Fault::Replace(place) });
        check(&Options { faults: Faults::Given(removals.into()), members: 3, ..options(seed) });
    }
}

#[test]
fn a_violation_leaves_a_folder_and_the_command_that_plays_it_again() {
    let runs = tempfile::tempdir().expect("a temporary folder");
    let options = Options { sabotage: Some(Sabotage::EventLost), ..options(2) };
    let folder = folder::write(runs.path(), &options, &session(options.seed)).expect("it is written");
    let read = |name: &str| std::fs::read_to_string(folder.join(name)).expect("it is there");
    assert!(read("run.json").contains("./dev chaos sim --seed 2 --members 3 --sabotage event-lost"));
    assert!(read("verdict.txt").starts_with("VIOLATED"), "{}", read("verdict.txt"));
    let verdict: serde_json::Value = serde_json::from_str(&read("verdict.json")).expect("JSON");
    assert_eq!(verdict["ending"], "violated");
    assert!(read("report.html").contains("</svg>"));
    let told = read("verdict.json");
    std::fs::remove_file(folder.join("verdict.json")).expect("it was there");
    assert!(folder::is_one(&folder));
    assert_eq!(folder::check(&folder).expect("it is judged again").exit_code(), 1);
    assert_eq!(read("verdict.json"), told);
    assert!(!read("trace.txt").is_empty() && !read("schedule.txt").is_empty());
}

mod slow {
    use balsa_chaos_tests::sim::slow::{Conditions, run};

    /// The longest wait for a leader, and one repeated election.
    const FAST_FAILOVER_MAX_MS: u64 = 2_100;

    fn check(conditions: Conditions) {
        let took_ms = run(conditions, super::paused).expect("progress");
        println!("{conditions:?}: a new leader after {took_ms} ms");
        // An election takes two round trips and three syncs.
        let limit_ms = FAST_FAILOVER_MAX_MS + 2 * (2 * conditions.round_trip_ms + 3 * conditions.sync_ms);
        assert!(!conditions.pre_vote || took_ms <= limit_ms, "{conditions:?}: {took_ms} ms");
    }

    #[test]
    fn the_slowest_supported_links_and_disks_make_progress() {
        check(Conditions { seed: 1, members: 3, round_trip_ms: 400, sync_ms: 700, pre_vote: true });
    }

    #[test]
    fn the_whole_grid_makes_progress() {
        let mut seed = 0;
        for (members, pre_vote) in [(3, true), (5, true), (3, false)] {
            for round_trip_ms in [0, 50, 150, 250, 400] {
                for sync_ms in [1, 100, 400, 700] {
                    seed += 1;
                    check(Conditions { seed, members, round_trip_ms, sync_ms, pre_vote });
                }
            }
        }
    }

    /// An experiment may delay each direction by 300 ms without `allowQuorumLoss`.
    #[test]
    fn the_longest_delay_that_experiments_count_as_harmless_makes_progress() {
        check(Conditions { seed: 1, members: 3, round_trip_ms: 600, sync_ms: 1, pre_vote: true });
    }
}

mod controllers {
    use balsa_chaos_tests::sim::controllers::properties::PROPERTIES;
    use balsa_chaos_tests::sim::controllers::report;
    use balsa_chaos_tests::sim::controllers::run::{Options, run};
    use balsa_chaos_tests::sim::controllers::sabotage::Sabotage;

    use super::{BTreeSet, ValueEnum, folder, session};

    const SEEDS: u64 = 4;

    #[test]
    fn every_property_holds() {
        let mut judged = BTreeSet::new();
        for seed in 1..=SEEDS {
            let options = Options { seed, ..Options::default() };
            let outcome = run(&options).expect("plays");
            assert!(outcome.violated().is_empty(), "{}", report::failure(&options, &outcome, "of this tree"));
            judged.extend(outcome.verdict.checks.into_keys());
        }
        assert!(
            PROPERTIES.iter().all(|(name, _)| judged.contains(name)),
            "only {judged:?} had anything to look at"
        );
    }

    #[test]
    fn a_second_run_leaves_the_same_trace_and_verdict_in_its_folder() {
        let options = Options { seed: SEEDS + 1, keep_trace: true, ..Options::default() };
        let first = run(&options).expect("plays");
        let runs = tempfile::tempdir().expect("a folder");
        let left = report::write(runs.path(), &options, &session(options.seed)).expect("plays");
        let second = std::fs::read_to_string(left.join("trace.txt")).expect("a trace");
        assert_eq!(first.trace.lines().zip(second.lines()).find(|(one, two)| one != two), None);
        assert!(first.trace.len() == second.len() && second.lines().count() > 300);
        assert_eq!(folder::check(&left).expect("is judged").text(), first.verdict.text());
    }

    #[test]
    fn each_property_notices_its_planted_bug() {
        for (property, _) in PROPERTIES {
            let sabotage =
                Sabotage::value_variants().iter().copied().find(|bug| bug.noticed_by() == *property);
            let notices = |seed| {
                let options = Options { seed, sabotage, faults: Some(Vec::new()), keep_trace: false };
                run(&options).expect("plays").violated().contains(property)
            };
            assert!(sabotage.is_some() && (1..=SEEDS).any(notices), "{property} misses {sabotage:?}");
        }
    }
}

//! Plays runs second by second, with a pause from second 10 to 20 and one expectation.

use std::ops::Range;
use std::time::Duration;

use serde_json::{Value, json};

use super::*;

#[derive(Default)]
struct Events {
    failing: Range<u64>,
    controller_down: Range<u64>,
    is_node_silent: bool,
    hits_nothing: bool,
}

fn play(expect: &Value, events: &Events) -> String {
    let abort = expect.get("dns").map(|_| json!({ "longestGap": "3s" }));
    let spec = json!({ "faults": [{ "at": "10s", "for": "10s", "pause": { "pods": {} } }], "expect": [expect], "abortWhen": abort });
    let spec = Spec::parse(&serde_json::from_value(spec).unwrap()).unwrap();
    let order = |entry| {
        let [experiment, node_name, pod, pod_uid] = Default::default();
        Order {
            experiment,
            entry,
            node_name,
            pod,
            pod_uid,
            containers: Vec::new(),
            length: Duration::ZERO,
            task: Task::Kill {},
        }
    };
    let (mut run, mut strikes) = (
        Run { now: Timestamp::UNIX_EPOCH, spec: &spec, status: Status::default() },
        vec![(order(Entry::Expect(0)), Report::default())],
    );
    run.begin(1);
    for second in 0..spec.longest().as_secs() {
        run.now = Timestamp::UNIX_EPOCH + Duration::from_secs(second);
        strikes[0].1.series.add(
            second * 1000,
            if events.failing.contains(&second) { Err("down".into()) } else { Ok(Duration::ZERO) },
        );
        for (index, (_, report)) in
            strikes.iter_mut().enumerate().filter(|(index, _)| *index == 0 || !events.is_node_silent)
        {
            report.evidence.count = u64::from(!events.hits_nothing);
            report.phase = if run.status.phase == Phase::Ending || (index == 1 && second >= 20) {
                Stage::Ended
            } else {
                Stage::Active
            };
        }
        if !events.controller_down.contains(&second) && !run.advance(&strikes).is_empty() {
            run.status.faults[0].strikes = 1;
            strikes.push((order(Entry::Faults(0)), Report::default()));
        }
        if run.status.phase == Phase::Finished {
            return format!(
                "{} at {second} with {} struck: {}",
                run.status.verdict,
                strikes.len() - 1,
                run.status.message
            );
        }
    }
    panic!("the run outlived its probes");
}

#[test]
fn every_run_ends_with_the_verdict_that_its_events_deserve() {
    let strict = json!({ "http": { "url": "web" } });
    let share = json!({ "http": { "url": "web", "succeeds": "75%" } });
    let gap = json!({ "http": { "url": "web", "longestGap": "30s" } });
    let aborts = json!({ "dns": { "name": "web", "succeeds": "0%" } });
    let recovers = json!({ "recovers": { "workload": "sts/db", "within": "20s" } });
    let failing = |failing| Events { failing, ..Events::default() };
    for (expect, events, outcome) in [
        (&strict, Events::default(), "OK at 27"),
        (&strict, failing(0..1), "UNDECIDED at 1 with 0 struck: web fails before"),
        (&strict, failing(12..13), "VIOLATED at 27"),
        (&share, failing(10..17), "OK"),
        (&share, failing(10..18), "VIOLATED"),
        (&gap, failing(10..40), "OK at 41"),
        (&gap, failing(10..999), "VIOLATED at 42"),
        (&aborts, failing(10..999), "VIOLATED at 15 with 1 struck: aborted"),
        (&recovers, failing(10..40), "OK at 41"),
        (&recovers, failing(10..999), "VIOLATED at 42"),
        (
            &strict,
            Events { hits_nothing: true, ..Events::default() },
            "UNDECIDED at 27 with 1 struck: pause struck nothing",
        ),
        (&strict, Events { is_node_silent: true, ..Events::default() }, "UNDECIDED"),
        (&strict, Events { controller_down: 12..60, ..Events::default() }, "OK at 67 with 1"),
        (
            &strict,
            Events { controller_down: 5..25, ..Events::default() },
            "UNDECIDED at 26 with 0 struck: the control plane",
        ),
    ] {
        let played = play(expect, &events);
        assert!(played.starts_with(outcome), "{expect}: expected {outcome}, got {played}");
    }
}

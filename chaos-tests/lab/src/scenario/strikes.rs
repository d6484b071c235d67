//! Faults on time: the schedule, step by step, at whatever a scenario runs on.
//!
//! Every fault that began is recorded once, when it ends; one that found nobody to strike is recorded as left out.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use balsa_chaos_engine::history::{FaultRecord, Record, Recorder};
use rand::SeedableRng;
use rand::rngs::StdRng;

use super::FaultPlan;
use super::finish::incident;
use super::run::{INTERRUPTED, Options};
use super::schedule::{Step, steps_of};
use crate::faults::{self, Arena, Fault};

/// Between two looks at the clock.
const TICK: Duration = Duration::from_millis(20);
const LINE_EVERY: Duration = Duration::from_secs(1);

/// A fault that has begun.
struct Active {
    fault: Fault,
    /// To undo it by.
    struck: u64,
    /// Of the schedule.
    number: usize,
    record: FaultRecord,
}

pub struct Strikes {
    recorder: Recorder,
    random: StdRng,
    active: Vec<Active>,
}

impl Strikes {
    /// The same seed gives the same schedule and, as far as the clusters do alike, the same victims.
    pub fn new(recorder: Recorder, seed: u64) -> Self {
        Self { recorder, random: StdRng::seed_from_u64(seed), active: Vec::new() }
    }

    /// The whole schedule of `length`, or up to an interruption. `look` is called at every tick.
    pub(crate) fn play<A: Arena>(
        &mut self,
        arena: &mut A,
        plans: &[FaultPlan],
        length: Duration,
        options: &Options,
        mut look: impl FnMut(&A),
    ) -> Result<()> {
        let mut steps = steps_of(plans, length, &mut self.random).into_iter().peekable();
        let started = Instant::now();
        let mut next_line = LINE_EVERY;
        while started.elapsed() < length && !INTERRUPTED.load(Ordering::Relaxed) {
            while let Some(step) = steps.next_if(|step| step.at <= started.elapsed()) {
                self.step(arena, plans, step)?;
            }
            self.notice_deaths(arena);
            look(arena);
            if started.elapsed() >= next_line {
                (options.progress)(&self.line(started.elapsed(), length));
                next_line += LINE_EVERY;
            }
            std::thread::sleep(TICK);
        }
        if !INTERRUPTED.load(Ordering::Relaxed) {
            // Earlier faults took longer to strike or to undo than the schedule has it.
            for step in steps.filter(|step| step.begins) {
                let verb = plans[step.plan].verb.name();
                let record = self.unstruck(verb, step.plan);
                self.leave_out(record, "the run ended before its turn");
            }
        }
        Ok(())
    }

    /// Ends what still goes on.
    pub fn heal(&mut self, arena: &mut dyn Arena) -> Result<()> {
        let mut result = Ok(());
        for number in self.active.iter().map(|active| active.number).collect::<Vec<_>>() {
            result = result.and(self.end(arena, number));
        }
        // One that failed halfway is no active fault.
        result.and(faults::heal(arena))
    }

    fn step(&mut self, arena: &mut dyn Arena, plans: &[FaultPlan], step: Step) -> Result<()> {
        if !step.begins {
            return self.end(arena, step.fault);
        }
        let verb = &plans[step.plan].verb;
        let mut record = self.unstruck(verb.name(), step.plan);
        match verb.aim(arena, &mut self.random) {
            Ok(fault) => {
                record.what = fault.what(arena);
                record.members = fault.victims(arena);
                match faults::strike(arena, fault.clone()).with_context(|| record.what.clone()) {
                    Ok(struck) => self.active.push(Active { fault, struck, number: step.fault, record }),
                    // Other faults may have cost the majority that it needs, and it leaves nothing to undo.
                    Err(error) if !fault.lasts() && self.active.iter().any(|other| other.fault.lasts()) => {
                        self.leave_out(record, &format!("{error:#}"));
                    }
                    Err(error) => return Err(error),
                }
            }
            // Faults overlap, so that there may be nobody left to strike; the report says so.
            Err(error) => self.leave_out(record, &format!("{error:#}")),
        }
        Ok(())
    }

    /// Of a fault that is about to begin.
    fn unstruck(&self, verb: &str, plan: usize) -> FaultRecord {
        let now = self.recorder.now_us();
        FaultRecord {
            verb: verb.to_owned(),
            what: String::new(),
            members: Vec::new(),
            from_us: now,
            until_us: now,
            plan: Some(plan),
            left_out: false,
        }
    }

    fn leave_out(&self, record: FaultRecord, why: &str) {
        let what = format!("{} left out: {why}", record.verb);
        self.recorder.record_blocking(Record::Fault(FaultRecord { what, left_out: true, ..record }));
    }

    /// Nothing to do for a fault that never began.
    fn end(&mut self, arena: &mut dyn Arena, number: usize) -> Result<()> {
        // The end of a part belongs to the fault that it ended of, and only what is known to have ended is started again.
        self.notice_deaths(arena);
        let Some(position) = self.active.iter().position(|active| active.number == number) else {
            return Ok(());
        };
        let mut active = self.active.remove(position);
        faults::undo(arena, active.struck).with_context(|| format!("undo: {}", active.record.what))?;
        active.record.until_us = self.recorder.now_us();
        self.recorder.record_blocking(Record::Fault(active.record));
        Ok(())
    }

    /// A part that ends itself is an incident, unless a fault gave it good reason to.
    fn notice_deaths(&mut self, arena: &mut dyn Arena) {
        for (part, text) in arena.deaths() {
            match self.active.iter_mut().find(|active| active.fault.may_end(part)) {
                Some(active) => active.record.what.push_str("; it ended itself"),
                None => incident(&self.recorder, arena, part, text),
            }
        }
    }

    fn line(&self, elapsed: Duration, length: Duration) -> String {
        let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let counters = self.recorder.counters();
        let faults: Vec<_> = self.active.iter().map(|active| active.record.what.as_str()).collect();
        format!(
            "{:>3} of {} s · {} ok, {} failed, {} unknown, {} watch records · {}",
            elapsed.as_secs(),
            length.as_secs(),
            count(&counters.ok),
            count(&counters.failed),
            count(&counters.unknown),
            count(&counters.events),
            if faults.is_empty() { "no fault".to_owned() } else { faults.join("; ") }
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Target;
    use crate::faults::faults_test::Told;
    use crate::scenario::StoreScenario;
    use balsa_chaos_engine::properties::faults_struck;

    /// Otherwise a run in which the faults before it took too long says OK.
    #[test]
    fn a_fault_whose_turn_never_comes_is_told() {
        let text = "
name: s
about: s
duration: 20ms
workloads: [{kind: register}]
faults: [{at: 19ms, for: 1ms, verb: kill}]
";
        let StoreScenario { faults, duration, .. } = StoreScenario::parse(text).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let (recorder, collected) = Recorder::start(folder.path().join("history.jsonl")).unwrap();
        let options = Options {
            target: Target::Balsa,
            older: None,
            seed: 1,
            duration: None,
            folder: folder.path().to_owned(),
            progress: |_| {},
        };
        // The second look at the clock is after the end.
        assert!(TICK >= duration);
        Strikes::new(recorder, 1).play(&mut Told::new(), &faults, duration, &options, |_| {}).unwrap();
        let history = collected.finish().unwrap();
        assert_eq!(
            faults_struck::check(&history).undecided,
            ["fault 1 of the scenario struck nothing: kill left out: the run ended before its turn"]
        );
    }

    #[test]
    fn a_failed_move_of_leadership_ends_the_run_unless_another_fault_explains_it() {
        let text = "
name: s
about: s
duration: 9s
workloads: [{kind: register}]
faults: [{at: 1s, for: 3s, verb: kill, target: m1}, {at: 2s, for: 1s, verb: move_leader, target: m2}]
";
        let plans = StoreScenario::parse(text).unwrap().faults;
        let begin = |plan| Step { at: Duration::ZERO, begins: true, plan, fault: plan };
        let folder = tempfile::tempdir().unwrap();
        let (recorder, collected) = Recorder::start(folder.path().join("history.jsonl")).unwrap();
        // No member of this arena answers a call.
        let (mut strikes, mut arena) = (Strikes::new(recorder, 1), Told::new());
        assert!(strikes.step(&mut arena, &plans, begin(1)).is_err());
        strikes.step(&mut arena, &plans, begin(0)).unwrap();
        strikes.step(&mut arena, &plans, begin(1)).unwrap();
        drop(strikes);
        let recorded = collected.finish().unwrap().faults;
        let recorded: Vec<_> = recorded.iter().map(|fault| (fault.plan, fault.left_out)).collect();
        assert_eq!(recorded, [(Some(1), true)]);
    }
}

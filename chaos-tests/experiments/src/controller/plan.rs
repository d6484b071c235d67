//! Advances the status of a run from the nodes' reports and the time, without I/O.
//!
//! ```text
//!  Pending ─► Checking ─all expectations held─► Running ─faults ended, expectations settled─► Ending ─last reports─► Finished
//!                └──────────── stopped, aborted, or an expectation cannot be judged ────────────┘
//! ```

use jiff::Timestamp;

use crate::api::expectation::{Expectation, Subject};
use crate::api::experiment::{FaultStatus, Observed, Phase, Spec, Status, unix_ms};
use crate::api::fault::Fault;
use crate::api::strike::{Entry, Order, Report, Stage, Task};
use crate::judge;
use crate::limits::{LATENESS, PATIENCE, REMARK_CHARS, REMARKS_PER_FAULT, REPORT_INTERVAL};

pub struct Run<'a> {
    pub now: Timestamp,
    pub spec: &'a Spec,
    pub status: Status,
}

impl Run<'_> {
    pub fn begin(&mut self, seed: u32) {
        self.status.seed = seed;
        self.status.faults = self
            .spec
            .faults
            .iter()
            .map(|fault| FaultStatus { what: fault.verb.clone(), ..FaultStatus::default() })
            .collect();
        self.status.expect =
            vec![Observed { heard: self.now, ..Observed::default() }; self.spec.expect.len()];
        self.enter(Phase::Checking);
    }

    pub fn interrupt(&mut self, reason: &str) {
        if self.status.interruption.is_empty() {
            self.status.interruption = format!("{reason:.REMARK_CHARS$}");
        }
        self.enter(Phase::Ending);
    }

    /// Returns the faults that are due. They are marked as started.
    pub fn advance(&mut self, strikes: &[(Order, Report)]) -> Vec<usize> {
        self.gather_faults(strikes);
        self.gather_probes(strikes);
        if let Some(reason) = self.obstacle() {
            self.interrupt(&reason);
        }
        let Status { phase, since, expect, faults, .. } = &self.status;
        match phase {
            Phase::Checking if expect.iter().all(|observed| observed.series.ok > 0) => {
                self.status.start_time = Some(self.now);
                self.enter(Phase::Running);
            }
            Phase::Running if self.has_settled() => self.enter(Phase::Ending),
            Phase::Ending
                if faults.iter().all(|fault| fault.start_time.is_none() || fault.end_time.is_some()) =>
            {
                if strikes.iter().all(|(_, report)| report.phase == Stage::Ended) {
                    self.finish();
                } else if self.now > *since + self.spec.patience() {
                    self.interrupt("a node did not send its last report");
                    self.finish();
                }
            }
            _ => {}
        }
        if self.status.phase == Phase::Running { self.start_due() } else { Vec::new() }
    }

    /// Whether a strike must end now. A client is held until its pods are dead.
    pub fn must_stop(&self, entry: Entry, strikes: &[(Order, Report)]) -> bool {
        let fault = if let Entry::Faults(index) = entry { self.status.faults.get(index) } else { None };
        let is_done = |(order, report): &&(Order, Report)| {
            order.entry == entry && (order.task != Task::Kill {} || report.phase == Stage::Ended)
        };
        self.status.phase == Phase::Ending
            || fault.is_some_and(|fault| {
                fault.end_time.is_some()
                    || (fault.triggered && strikes.iter().filter(is_done).count() >= fault.strikes)
            })
    }

    fn enter(&mut self, phase: Phase) {
        if self.status.phase != phase {
            (self.status.phase, self.status.since) = (phase, self.now);
        }
    }

    fn gather_faults(&mut self, strikes: &[(Order, Report)]) {
        let stopped = (self.status.phase == Phase::Ending).then_some(self.status.since);
        for (index, (fault, status)) in self.spec.faults.iter().zip(&mut self.status.faults).enumerate() {
            let Some(started) = status.start_time.filter(|_| status.end_time.is_none()) else { continue };
            let own = Vec::from_iter(strikes.iter().filter(|(order, _)| order.entry == Entry::Faults(index)));
            let all_reached =
                |stage| own.iter().filter(|(_, report)| report.phase >= stage).count() >= status.strikes;
            let remarks = |field: fn(&Report) -> &String| {
                let given =
                    own.iter().filter(|(_, report)| !field(report).is_empty()).take(REMARKS_PER_FAULT);
                given
                    .map(|(order, report)| format!("{}: {:.REMARK_CHARS$}", order.pod, field(report)))
                    .collect()
            };
            (status.notes, status.problems) =
                (remarks(|report| &report.note), remarks(|report| &report.problem));
            let counted = own.iter().filter(|(order, _)| !status.triggered || order.task == Task::Kill {});
            status.evidence.count =
                counted.clone().fold(0, |sum, (_, report)| report.evidence.count.saturating_add(sum));
            status.evidence.unit =
                counted.map(|(_, report)| report.evidence.unit.clone()).max().unwrap_or_default();
            if all_reached(Stage::Ended) {
                status.problems.extend(
                    awaits_kill(fault, status).then(|| "it ended before the client was killed".to_owned()),
                );
                status.end_time = Some(self.now);
            } else if self.now > stopped.unwrap_or(started + fault.length) + self.spec.patience() {
                status.problems.push(
                    "a node did not report; if it struck, it ends the fault by itself on time".to_owned(),
                );
                status.end_time = Some(self.now);
            }
            status.in_force = all_reached(Stage::Active) && status.end_time.is_none();
        }
    }

    fn gather_probes(&mut self, strikes: &[(Order, Report)]) {
        let patience = self.spec.patience();
        let is_ending = self.status.phase == Phase::Ending;
        for (index, (expectation, observed)) in
            self.spec.expect.iter().zip(&mut self.status.expect).enumerate()
        {
            if let Some((order, report)) =
                strikes.iter().find(|(order, _)| order.entry == Entry::Expect(index))
            {
                if observed.series != report.series {
                    (observed.series, observed.heard) = (report.series.clone(), self.now);
                }
                observed.findings = report.findings.clone();
                if !report.note.is_empty() {
                    observed.note = format!("{}: {:.REMARK_CHARS$}", order.pod, report.note);
                }
                if !report.problem.is_empty() {
                    observed.problem = format!("{}: {:.REMARK_CHARS$}", order.pod, report.problem);
                }
            }
            if !is_ending && observed.problem.is_empty() && self.now > observed.heard + patience {
                let source = if matches!(expectation.subject, Subject::Probe(_)) {
                    "the probing pod's node"
                } else {
                    "the control plane"
                };
                observed.problem = format!("{source} gave no results for {patience:?}");
            }
        }
    }

    fn obstacle(&self) -> Option<String> {
        let of_expectation = |(expectation, observed): (&Expectation, &Observed)| {
            let title = expectation.title().1;
            match observed.series.gaps.first() {
                _ if !observed.problem.is_empty() => {
                    Some(format!("{title:.100} cannot be judged: {}", observed.problem))
                }
                Some(gap) if self.status.phase == Phase::Checking => Some(format!(
                    "{title:.100} fails before the first fault, so nothing was struck: {}",
                    gap.error
                )),
                _ => None,
            }
        };
        self.spec
            .expect
            .iter()
            .zip(&self.status.expect)
            .find_map(of_expectation)
            .or_else(|| judge::abort_reason(self.spec, &self.status))
    }

    /// An expectation that still fails gets the rest of its time.
    fn has_settled(&self) -> bool {
        let Some(settled) = self.status.healed().map(|healed| healed + self.spec.settle) else {
            return false;
        };
        self.spec.expect.iter().zip(&self.status.expect).all(
            |(expectation, Observed { series, heard, .. })| {
                let has_time = match (expectation.recovers_within(), expectation.terms.longest_gap) {
                    (Some(within), _) => judge::recovery_time(series, &self.status) <= Some(within),
                    (None, Some(limit)) => series.gaps.last().is_some_and(|gap| {
                        gap.length() <= limit.0 && gap.from_ms <= unix_ms(settled + PATIENCE)
                    }),
                    (None, None) => false,
                };
                *heard > settled && !(series.is_failing && has_time)
            },
        )
    }

    /// Faults of machines take the control plane away on purpose. So a fault waits for those that should have ended before it,
    /// and the rest of the run moves back with it. Returns true while it waits.
    fn postpone(&mut self) -> bool {
        let mut faults = self.spec.faults.iter().zip(&self.status.faults);
        let Some(next) =
            faults.clone().filter(|(_, status)| status.start_time.is_none()).map(|(fault, _)| fault.at).min()
        else {
            return false;
        };
        let due = self.status.since + next;
        // An end must be stored first, since the step that starts a fault may be abandoned.
        if faults.any(|(fault, status)| {
            fault.machines.is_some()
                && fault.ends_before(next)
                && status.end_time.is_none_or(|end| end == self.now)
        }) {
            return due <= self.now;
        }
        if (due + REPORT_INTERVAL..due + self.spec.patience()).contains(&self.now) {
            self.status.since = self.now - next;
        }
        false
    }

    fn start_due(&mut self) -> Vec<usize> {
        if self.spec.needs_machines() && self.postpone() {
            return Vec::new();
        }
        let due_at = |index: usize| self.status.since + self.spec.faults[index].at;
        let waiting = (0..self.spec.faults.len())
            .zip(&self.status.faults)
            .filter(|(_, fault)| fault.start_time.is_none());
        let mut due =
            Vec::from_iter(waiting.map(|(index, _)| index).filter(|index| due_at(*index) <= self.now));
        if due.iter().any(|index| self.now > due_at(*index) + LATENESS) {
            self.interrupt("the control plane was unavailable when a fault was due");
            return Vec::new();
        }
        due.iter().for_each(|index| self.status.faults[*index].start_time = Some(self.now));
        for (index, (fault, status)) in self.spec.faults.iter().zip(&mut self.status.faults).enumerate() {
            if awaits_kill(fault, status) {
                status.triggered = true;
                due.push(index);
            }
        }
        due
    }

    fn finish(&mut self) {
        let verdict = judge::verdict(self.spec, &self.status);
        let violations =
            verdict.checks.values().flat_map(|check| &check.violations).map(|violation| &violation.text);
        let mut reasons = violations.chain(verdict.checks.values().flat_map(|check| &check.undecided));
        (self.status.verdict, self.status.message) =
            (verdict.ending.word().to_owned(), reasons.next().cloned().unwrap_or_default());
        self.enter(Phase::Finished);
    }
}

fn awaits_kill(fault: &Fault, status: &FaultStatus) -> bool {
    fault.api.is_some()
        && fault.strikes_pods()
        && status.evidence.count > 0
        && !status.triggered
        && status.end_time.is_none()
}

#[cfg(test)]
#[path = "plan_test.rs"]
mod tests;

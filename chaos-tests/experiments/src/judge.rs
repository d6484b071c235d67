//! Turns the status of a run into a verdict. The controller and `balsa chaos run` both call it.

use std::collections::BTreeMap;
use std::time::Duration;

use balsa_chaos_engine::history::History;
use balsa_chaos_engine::history::series::Series;
use balsa_chaos_engine::properties::{Check, Property};
use balsa_chaos_engine::report::Verdict;
use balsa_chaos_engine::report::verdict::Counts;

use crate::api::expectation::{Expectation, Subject, Terms};
use crate::api::experiment::{FaultStatus, Observed, Spec, Status, unix_ms};

pub fn verdict(spec: &Spec, status: &Status) -> Verdict {
    let (mut checks, mut operations) = (BTreeMap::<_, Check>::new(), Counts::default());
    if let Some(reason) = abort_reason(spec, status) {
        checks.entry("completes").or_insert(Check::looked_at(1)).violated(reason, Vec::new());
    } else if !status.interruption.is_empty() {
        checks.entry("completes").or_insert(Check::looked_at(1)).undecided.push(status.interruption.clone());
    }
    for fault in status.faults.iter().filter(|fault| fault.start_time.is_some()) {
        struck(fault, checks.entry("faults_struck").or_default());
    }
    for (expectation, Observed { series, findings, note, .. }) in judged(spec, status) {
        let (kind, title) = expectation.title();
        let check = checks.entry(kind).or_default();
        check.looked_at = check.looked_at.saturating_add(series.count() as usize);
        operations.ok = operations.ok.saturating_add(series.ok as usize);
        operations.failed = operations.failed.saturating_add(series.failed as usize);
        match expectation.recovers_within() {
            Some(within) => recovered(&title, series, (status, within), check),
            None => available(&title, series, &expectation.terms, check),
        }
        check.notes.extend((!note.is_empty()).then(|| note.clone()));
        check.undecided.extend(
            (matches!(expectation.subject, Subject::Store) && findings.is_empty())
                .then(|| "the history was not judged".to_owned()),
        );
        for (name, finding) in findings {
            let Ok(property) = Property::try_from(name.clone()) else { continue };
            let check = checks.entry(property.name()).or_insert(Check {
                undecided: finding.undecided.clone(),
                ..Check::looked_at(finding.looked_at)
            });
            finding.violations.iter().for_each(|text| check.violated(text.clone(), Vec::new()));
        }
    }
    Verdict { operations, ..Verdict::of(&History::default(), checks) }
}

pub fn abort_reason(spec: &Spec, status: &Status) -> Option<String> {
    let limit = spec.abort_gap?;
    judged(spec, status).filter(|(one, _)| one.recovers_within().is_none()).find_map(|(one, observed)| {
        let gap = observed.series.longest_gap().filter(|gap| gap.length() > limit)?;
        Some(format!("aborted, since {} failed for more than {limit:?}: {}", one.title().1, gap.error))
    })
}

/// How long a workload was still seen unready after the last fault.
pub fn recovery_time(series: &Series, status: &Status) -> Option<Duration> {
    let (healed, until) = (unix_ms(status.healed()?), series.gaps.last().map_or(0, |gap| gap.until_ms));
    Some(Duration::from_millis(until.saturating_sub(healed)))
}

/// A series with a problem has interrupted the run, and its failures may be the probe's own.
fn judged<'a>(spec: &'a Spec, status: &'a Status) -> impl Iterator<Item = (&'a Expectation, &'a Observed)> {
    spec.expect
        .iter()
        .zip(&status.expect)
        .filter(|(_, observed)| status.start_time.is_some() && observed.problem.is_empty())
}

fn struck(FaultStatus { what, evidence, notes, problems, .. }: &FaultStatus, check: &mut Check) {
    check.looked_at += 1;
    check.undecided.extend(problems.iter().map(|problem| format!("{what}: {problem}")));
    if evidence.count > 0 {
        check.notes.push(format!("{what}: {} {}", evidence.count, evidence.unit));
    } else if problems.is_empty() {
        check.undecided.push(format!("{what} struck nothing: 0 {}", evidence.unit));
    }
    check.notes.extend_from_slice(notes);
}

fn available(title: &str, series: &Series, terms: &Terms, check: &mut Check) {
    let (ok, all) = (series.ok, series.count());
    let Some(gap) = series.longest_gap() else {
        return check.notes.push(format!("{title}: all {all} succeeded"));
    };
    let (length, error) = (gap.length(), &gap.error);
    check.notes.push(format!("{title}: {ok} of {all} succeeded, and the longest gap was {length:.1?}"));
    let needed =
        terms.succeeds.map_or(if terms.longest_gap.is_some() { 0 } else { all }, |share| share.of(all));
    if ok < needed {
        check.violated(
            format!("{title} succeeded {ok} times of {all}, and had to {needed} times: {error}"),
            Vec::new(),
        );
    }
    if let Some(limit) = terms.longest_gap.filter(|limit| length > limit.0) {
        check.violated(
            format!("{title} failed for {length:.1?}, which is more than {:?}: {error}", limit.0),
            Vec::new(),
        );
    }
}

fn recovered(title: &str, series: &Series, (status, within): (&Status, Duration), check: &mut Check) {
    match recovery_time(series, status) {
        Some(time) if time > within => {
            check.violated(format!("{title} was not ready within {within:?} of the last fault"), Vec::new())
        }
        Some(time) if !series.is_failing => {
            check.notes.push(format!("{title} was ready {:.1}s after the last fault", time.as_secs_f64()))
        }
        _ => check.undecided.push(format!("the run ended before {title} could recover")),
    }
}

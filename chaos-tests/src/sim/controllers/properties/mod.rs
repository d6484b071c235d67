//! Checks the writes of a run, one property per file. None of them uses the controllers' code.

mod addresses_unique;
mod completions_exact;
pub(super) mod desired_state;
mod one_job_of_a_time;
mod one_pod_of_an_ordinal;
mod owned_objects_kept;
pub(super) mod quiet_at_fixpoint;
mod volumes_bound_once;

use balsa_chaos_engine::properties::Check;
use balsa_chaos_engine::report::verdict::{Counts, Ending, Verdict};

use super::history::History;

type Judge = fn(&History, &mut Check);

pub const PROPERTIES: &[(&str, Judge)] = &[
    ("addresses_unique", addresses_unique::check),
    ("completions_exact", completions_exact::check),
    ("desired_state", desired_state::check),
    ("one_job_of_a_time", one_job_of_a_time::check),
    ("one_pod_of_an_ordinal", one_pod_of_an_ordinal::check),
    ("owned_objects_kept", owned_objects_kept::check),
    ("quiet_at_fixpoint", quiet_at_fixpoint::check),
    ("volumes_bound_once", volumes_bound_once::check),
];

pub fn judge(history: &History) -> Verdict {
    let operations = Counts { ok: history.answered, failed: history.refused, unknown: history.lost };
    let mut verdict =
        Verdict { ending: Ending::Ok, operations, checks: Default::default(), gaps: Vec::new() };
    for (name, judge) in PROPERTIES {
        let mut check = Check::default();
        judge(history, &mut check);
        if check.looked_at > 0 {
            verdict.add(name, check);
        }
    }
    let mut survives = Check::looked_at(history.writes.len());
    history.incidents.iter().for_each(|incident| survives.violated(incident.clone(), Vec::new()));
    verdict.add("survives", survives);
    verdict
}

fn require(check: &mut Check, holds: bool, otherwise: impl FnOnce() -> String) {
    check.looked_at += 1;
    if !holds {
        check.violated(otherwise(), Vec::new());
    }
}

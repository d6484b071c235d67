//! Decides whether the store keeps its majority under faults.

use std::time::Duration;

use balsa_faults::Effect;

use super::Voter;
use crate::api::experiment::Cut;

/// Beyond these, a round trip often exceeds the default election timeout of 1 s.
const BEARABLE_DELAY: Duration = Duration::from_millis(300);
const BEARABLE_LOSS: f64 = 0.2;

pub fn breaks_link(effect: &Effect) -> bool {
    match effect {
        Effect::Drop { share } => *share > BEARABLE_LOSS,
        Effect::Delay { latency, jitter } => *latency + *jitter > BEARABLE_DELAY,
        Effect::Refuse {} | Effect::Limit { .. } | Effect::FailDns { .. } => true,
    }
}

/// Whether a member that serves clients is in touch with a majority, in both directions.
pub fn remains(voters: &[Voter], cuts: &[Cut]) -> bool {
    let is_cut =
        |one: &Voter, other: &Voter| cuts.iter().any(|(from, to)| *from == one.name && *to == other.name);
    let up = Vec::from_iter(voters.iter().filter(|voter| voter.is_up && !is_cut(voter, voter)));
    let reached = |one| up.iter().filter(|other| !is_cut(one, other) && !is_cut(other, one)).count();
    up.iter().any(|one| one.url.is_some() && reached(one) > voters.len() / 2)
}

//! Decides what is kept of a key, and since when.

use balsa_wire::archive::{ConfigureRequest, Keep, Moment, Policy, Rule};
use prost::Message;

use super::{ArchiveError, record};
use crate::backend::{BackendError, Column, View};
use crate::error::Error;
use crate::key_range::{KeyRange, prefix_end};
use crate::limits::{ARCHIVE_DEFAULT_AGE, ARCHIVE_DEFAULT_BYTES, ARCHIVE_POLICY_BYTES};
use crate::mvcc::read::corrupt;

/// The policy has no rules until the archive is configured.
pub fn load(view: &dyn View) -> Result<Policy, BackendError> {
    let bytes = view.get(Column::Meta, record::POLICY)?.unwrap_or_default();
    Policy::decode(bytes).map_err(|_| corrupt(Column::Meta, record::POLICY))
}

pub fn horizon(policy: &Policy) -> Moment {
    policy.horizon.unwrap_or_default()
}

/// Returns what is kept of the key's changes after the moment.
pub fn kept(policy: &Policy, key: &[u8]) -> (Keep, Moment) {
    // Rules are sorted, so the last match is the longest.
    let rule = policy.rules.iter().rfind(|rule| key.starts_with(&rule.prefix));
    let since = rule.and_then(|rule| rule.since).filter(|since| since.revision > horizon(policy).revision);
    (rule.map_or(Keep::Nothing, Rule::keep), since.unwrap_or(horizon(policy)))
}

/// Checks that the archive can restore every key of the range, so that no list is silently incomplete.
pub fn check_versions(policy: &Policy, range: &KeyRange, revision: i64) -> Result<(), ArchiveError> {
    let edges = policy.rules.iter().flat_map(|rule| [rule.prefix.to_vec(), prefix_end(&rule.prefix)]);
    for key in edges.filter(|edge| range.contains(edge)).chain([range.start().to_vec()]) {
        match kept(policy, &key) {
            (Keep::Nothing | Keep::Origins, _) => return Err(ArchiveError::NotKept),
            (Keep::Versions, since) if revision < since.revision => {
                return Err(ArchiveError::TooOld(since.revision));
            }
            (Keep::Versions, _) => {}
        }
    }
    Ok(())
}

pub fn configured(old: &Policy, request: &ConfigureRequest, now: Moment) -> Result<Policy, Error> {
    let limit = |given, old, default| [given, old].into_iter().find(|limit| *limit > 0).unwrap_or(default);
    let mut policy = Policy {
        rules: old.rules.clone(),
        max_age_seconds: limit(request.max_age_seconds, old.max_age_seconds, ARCHIVE_DEFAULT_AGE.as_secs()),
        max_bytes: limit(request.max_bytes, old.max_bytes, ARCHIVE_DEFAULT_BYTES),
        horizon: old.horizon.or(Some(now)),
        elections: Vec::new(),
    };
    for given in &request.rules {
        let (keep, since) = kept(old, &given.prefix);
        let since = Some(if keep == given.keep() { since } else { now });
        // The copy lets go of the raft entry.
        let rule = Rule { prefix: given.prefix.to_vec().into(), keep: given.keep, since };
        match policy.rules.binary_search_by(|known| known.prefix.cmp(&rule.prefix)) {
            Ok(_) if request.as_defaults => {}
            Ok(index) => policy.rules[index] = rule,
            Err(index) => policy.rules.insert(index, rule),
        }
        if policy.encoded_len() > ARCHIVE_POLICY_BYTES {
            return Err(Error::RequestTooLarge);
        }
    }
    // They do not count against the size of the rules.
    Ok(Policy { elections: old.elections.clone(), ..policy })
}

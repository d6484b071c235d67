//! A living CronJob creates at most one Job for each scheduled time, even after that Job was deleted.

use std::collections::BTreeMap;

use balsa_chaos_engine::properties::Check;
use balsa_kinds::meta::is_deleting;

use super::require;
use crate::sim::controllers::history::{History, owners, uid};

pub fn check(history: &History, check: &mut Check) {
    let mut jobs = BTreeMap::new();
    history.replay(|write, before| {
        let job = &write.object;
        let time = job["metadata"]["annotations"]["batch.kubernetes.io/cronjob-scheduled-timestamp"].as_str();
        let Some((owner, time)) = owners(job).first().zip(time) else { return };
        if before.referred(owner).is_none_or(is_deleting) {
            return;
        }
        let last = jobs.insert((owner["uid"].as_str(), time), uid(job));
        require(check, last.is_none_or(|last| last == uid(job)), || {
            format!("{write}, a second Job for {time}")
        });
    });
}

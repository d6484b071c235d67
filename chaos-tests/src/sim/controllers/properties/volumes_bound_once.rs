//! A volume is given to one claim only, ever: its data stays when the claim goes. The claim never loses it.

use std::collections::BTreeMap;

use balsa_chaos_engine::properties::Check;

use super::require;
use crate::sim::controllers::history::{History, phase, uid};

pub fn check(history: &History, check: &mut Check) {
    let mut claims = BTreeMap::new();
    for write in history.writes.iter().filter(|write| write.kind() == "PersistentVolumeClaim") {
        let claim = &write.object;
        let Some(volume) = claim["spec"]["volumeName"].as_str() else { continue };
        let first = *claims.entry(volume).or_insert(uid(claim));
        require(check, first == uid(claim), || format!("{write} with {volume}, which was given to {first}"));
        require(check, phase(claim) != "Lost", || format!("{write} as lost, but {volume} exists"));
    }
}

//! The settings of eviction beyond `evictionHard`.

use std::collections::BTreeMap;
use std::time::Duration;

use balsa_base::flags::duration;

use crate::host::signals::{NAMED, Signal};
use crate::host::thresholds::Thresholds;

#[derive(Debug, Clone)]
pub struct Settings {
    pub soft: Thresholds,
    /// A soft threshold must be missed this long.
    pub soft_grace: BTreeMap<Signal, Duration>,
    /// Negative: the pod's own grace period holds.
    pub max_pod_grace_seconds: i32,
    pub minimum_reclaim: Thresholds,
    pub enforces_storage_limits: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            soft: Thresholds::NONE,
            soft_grace: BTreeMap::new(),
            max_pod_grace_seconds: 0,
            minimum_reclaim: Thresholds::NONE,
            enforces_storage_limits: true,
        }
    }
}

impl Settings {
    pub fn set_soft_grace(&mut self, periods: &BTreeMap<String, String>) -> Result<(), String> {
        self.soft_grace.clear();
        for (name, period) in periods {
            let known = NAMED.iter().find(|(known, _)| known == name);
            let (_, signal) =
                known.ok_or_else(|| format!("the signal {name} is not watched by this node agent"))?;
            self.soft_grace.insert(*signal, duration::parse(period)?);
        }
        Ok(())
    }

    pub fn check(&self) -> Result<(), String> {
        let lacks_grace =
            |signal: &Signal| signal.threshold(&self.soft).is_some() && !self.soft_grace.contains_key(signal);
        match NAMED.iter().find(|(_, signal)| lacks_grace(signal)) {
            Some((name, _)) => {
                Err(format!("the soft threshold {name} needs an entry in evictionSoftGracePeriod"))
            }
            None => Ok(()),
        }
    }
}

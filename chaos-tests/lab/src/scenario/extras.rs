//! Settings of a scenario file that the released types cannot hold, because all their fields are public.

use anyhow::{Context, Result};
use serde::Deserialize;

use super::notation::Entry;
use crate::faults::{Arena, Fault};

/// Read from the same text as the scenario, whose parser rejects unknown words.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Extras {
    #[serde(default)]
    faults: Vec<Entry>,
}

impl Extras {
    pub fn parse(text: &str) -> Result<Self> {
        serde_saphyr::from_str(text).context("the scenario is not understood")
    }

    /// Completes a fault that comes from the scenario's plan with this index.
    pub(super) fn apply(&self, plan: usize, fault: Fault, arena: &dyn Arena) -> Fault {
        let Some(entry) = self.faults.get(plan) else { return fault };
        fault
            .with_shape(entry.shape.as_deref(), arena)
            .degraded(entry.degrade.as_ref())
            .with_disk_loss(entry.disk_loss)
    }

    pub(super) fn verb(&self, plan: usize) -> Option<&str> {
        Some(&self.faults.get(plan)?.verb)
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand::rngs::StdRng;

    use super::*;
    use crate::faults::faults_test::Told;
    use crate::scenario::{Scenario, find};

    #[test]
    fn the_port_shapes_close_only_the_peer_port() {
        let text = find("leader-port-closed").unwrap().replace("target: leader", "target: m1");
        let (plans, extras) = (Scenario::parse(&text).unwrap().faults, Extras::parse(&text).unwrap());
        let arena = Told::new();
        let what = |plan: usize| {
            let fault = plans[plan].verb.aim(&arena, &mut StdRng::seed_from_u64(1)).unwrap();
            extras.apply(plan, fault, &arena).what(&arena)
        };
        assert_eq!(what(0), "the peer port of m1 refuses connections");
        assert_eq!(what(1), "packets to the peer port of m1 are dropped");
    }
}

//! The parts of a scenario's faults that the released types cannot hold.

use anyhow::{Context, Result};
use balsa_faults::shape::Shape;
use serde::Deserialize;

use super::scenario::Plan;
use super::verb::Verb;
use crate::faults::spec::FaultSpec;
use crate::scenario::FaultPlan;

/// Read from the same text as the scenario, whose parser rejects unknown words.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Extras {
    #[serde(default, deserialize_with = "crate::scenario::notation::plans")]
    faults: Vec<FaultPlan>,
}

impl Extras {
    pub fn parse(text: &str) -> Result<Self> {
        balsa_base::yaml::from_str(text).context("the scenario is not understood")
    }

    pub(super) fn complete(&self, plans: &[Plan]) -> Vec<FaultPlan> {
        let complete = |(index, plan): (usize, &Plan)| match self.faults.get(index) {
            Some(written) => {
                FaultPlan { verb: merge(&plan.verb, written.verb.clone()), ..plan.clone().into() }
            }
            None => plan.clone().into(),
        };
        plans.iter().enumerate().map(complete).collect()
    }
}

/// A program may have changed the verb since it was parsed, and its changes win.
fn merge(verb: &Verb, mut written: FaultSpec) -> FaultSpec {
    match (verb, &mut written) {
        (
            Verb::Partition { target: new_target, shape: new_shape },
            FaultSpec::Partition { target, shape }
            | FaultSpec::Loss { target, shape, .. }
            | FaultSpec::Delay { target, shape, .. },
        ) => {
            target.clone_from(new_target);
            if Shape::from(*shape) != *new_shape {
                *shape = (*new_shape).into();
            }
        }
        (
            Verb::Corrupt { target: new_target },
            FaultSpec::DiskRollback { target } | FaultSpec::DiskWipe { target },
        ) => {
            target.clone_from(new_target);
        }
        _ => return verb.clone().into(),
    }
    written
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::ClusterScenario;
    use crate::scenario::{Scenario, library};

    #[test]
    fn a_released_scenario_and_its_extras_give_the_faults_of_the_file() {
        for entry in std::fs::read_dir(library()).unwrap() {
            let text = std::fs::read_to_string(entry.unwrap().path()).unwrap();
            let plans = match ClusterScenario::is_one(&text) {
                true => ClusterScenario::parse(&text).unwrap().faults,
                false => Scenario::parse(&text).unwrap().faults,
            };
            let extras = Extras::parse(&text).unwrap();
            assert_eq!(format!("{:?}", extras.complete(&plans)), format!("{:?}", extras.faults));
        }
    }
}

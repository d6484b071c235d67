//! Each fault of the scenario struck something at least once; a run whose faults found no target proves nothing about them.
//!
//! Single strikes may be left out, since faults overlap: the machine may be down already, or the store without a leader.

use std::collections::BTreeMap;

use super::Check;
use crate::history::{FaultRecord, History};

pub fn check(history: &History) -> Check {
    let mut plans: BTreeMap<usize, Vec<&FaultRecord>> = BTreeMap::new();
    for fault in &history.faults {
        if let Some(plan) = fault.plan {
            plans.entry(plan).or_default().push(fault);
        }
    }
    let mut check = Check::looked_at(plans.len());
    for (plan, faults) in plans {
        if let Some(last) = faults.last().filter(|_| faults.iter().all(|fault| fault.left_out)) {
            check.undecided.push(format!("fault {} of the scenario struck nothing: {}", plan + 1, last.what));
        }
    }
    check
}

#[cfg(test)]
mod tests {
    use super::*;

    fn judge(faults: &[(usize, bool)]) -> Vec<String> {
        let record = |&(plan, left_out): &(usize, bool)| FaultRecord {
            verb: "kill".to_owned(),
            what: "kill".to_owned(),
            members: Vec::new(),
            from_us: 0,
            until_us: 1,
            plan: Some(plan),
            left_out,
        };
        let history = History { faults: faults.iter().map(record).collect(), ..History::default() };
        check(&history).undecided
    }

    #[test]
    fn one_strike_of_each_fault_is_enough() {
        assert_eq!(judge(&[(0, true), (0, false), (1, false)]), Vec::<String>::new());
        assert_eq!(
            judge(&[(0, false), (1, true), (1, true)]),
            ["fault 2 of the scenario struck nothing: kill"]
        );
    }
}

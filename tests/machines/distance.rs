//! Three control planes in different regions.

use std::time::Duration;

use anyhow::Result;
use balsa_lab::grid::Distance;

use crate::harness::{self, until};
use crate::upgrade::{build, runs, under_writes};

#[test]
fn a_rollout_and_an_upgrade_succeed_at_a_round_trip_of_150_ms() -> Result<()> {
    harness::run(|site| {
        let old = &build(site, "old")?;
        let new = &build(site, "newer")?;
        let all @ [m1, m2, m3] = &[site.machine("m1")?, site.machine("m2")?, site.machine("m3")?];
        all.iter().for_each(|machine| machine.set_program(old));
        let hosts = all.each_ref().map(|machine| (machine.namespace(), machine.address()));
        let _distance = Distance::between(&hosts, Duration::from_millis(150))?;
        m1.start("up")?;
        for machine in [m2, m3] {
            machine.start(&m1.join_line("--control-plane")?)?;
        }
        m1.run_hello()?;

        under_writes(&[m1, m2, m3], || {
            m2.kubectl("rollout restart deployment/hello")?;
            until("the rollout", || m3.kubectl("rollout status deployment/hello --timeout=10s"))?;
            // Sending the program over a lossy link would take most of the test's time.
            for machine in all {
                machine.set_program(new);
                machine.balsa("upgrade")?;
                runs(machine, new)?;
            }
            m1.balsa("upgrade --all --finish").map(drop)
        })
    })
}

//! One machine grows into two control planes, a witness and a worker. The checks of addresses, tokens and rights share
//! this cluster.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::harness::{self, Machine, timed, until};
use crate::{address, tokens, worker_rights};

#[test]
fn one_machine_grows_into_two_with_a_witness_and_a_worker() -> Result<()> {
    harness::run(|site| {
        let m1 = site.up("m1", "")?;
        address::change(&m1, &m1).context("the only machine moves")?;

        let containers = m1.containers()?;
        let (m2, used) = (site.machine("m2")?, m1.join_line("--control-plane")?);
        m2.start(&used)?;
        ensure!(m2.log().contains("no majority") && m2.log().contains("--witness"), "m2 gave no warning");
        let witness = site.join("witness", &m1, "--witness")?;
        let w1 = site.join("w1", &m2, "")?;
        ensure!(
            !containers.is_empty() && m1.containers()? == containers,
            "growth touched the containers of m1"
        );
        ensure!(!witness.data_dir().join("pki/ca.key").exists(), "the witness has the key of the CA");

        tokens::check_refusals(site, &m1, &used)?;
        worker_rights::check(&w1, &m1)?;
        address::change(&w1, &m1).context("a worker moves")?;
        address::change(&m2, &m1).context("a control plane moves")?;

        survive_the_loss_of(&m1, &m2)?;
        m1.power_on()?;
        m1.start("up")?;
        survive_the_loss_of(&m2, &m1)
    })
}

/// With the witness's vote, the other machine keeps the last write and takes new ones.
fn survive_the_loss_of(lost: &Machine, other: &Machine) -> Result<()> {
    let name = lost.name();
    lost.write(&format!("last-of-{name}"))?;
    let started = Instant::now();
    lost.power_off()?;
    other.write(&format!("without-{name}"))?;
    timed(&format!("the first write without {name}"), started.elapsed(), Duration::from_secs(5))?;
    until("the last write is kept", || other.kubectl(&format!("get configmap last-of-{name}"))).map(drop)
}

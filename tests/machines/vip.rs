//! The API's floating address moves between control planes, and never to a restored copy of their cluster.

use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use balsa_lab::Network;

use crate::harness::{self, Machine, Site, says, timed, until};

const HOST: u8 = 99;

#[test]
fn the_address_follows_a_healthy_control_plane() -> Result<()> {
    harness::run(|site| {
        let vip = Network::address(HOST);
        let m1 = site.machine("m1")?;
        for (address, refusal) in
            [(site.clients().address(), "is in use by"), (Network::address(255), "subnet")]
        {
            says(&m1.balsa_fails(&format!("up --control-plane-vip {address}"))?, refusal)?;
        }
        m1.start(&format!("up --control-plane-vip {vip}"))?;
        says(&m1.kubectl("config view --minify")?, &format!("server: https://{vip}:6443"))?;
        says(&m1.join_line("")?, &format!("join {vip}:6443"))?;
        let m2 = site.join("m2", &m1, "--control-plane")?;
        site.join("witness", &m1, "--witness")?;
        let both = [&m1, &m2];

        fail_over(site, both, "kill -9", Machine::kill)?.start("up")?;
        let isolated = fail_over(site, both, "a partition", |holder| {
            // No frame leaves, but the link stays up.
            holder.sh("tc qdisc add dev eth0 root pfifo limit 0").map(drop)
        })?;
        isolated.sh("tc qdisc del dev eth0 root")?;
        let lost = fail_over(site, both, "power loss", Machine::power_off)?;

        let survivor = if lost.name() == "m1" { &m2 } else { &m1 };
        a_copy_gets_the_address_only_when_it_is_free(site, survivor)
    })
}

/// Returns the former holder.
fn fail_over<'a>(
    site: &Site,
    [m1, m2]: [&'a Machine; 2],
    what: &str,
    fault: impl FnOnce(&Machine) -> Result<()>,
) -> Result<&'a Machine> {
    for machine in [m1, m2] {
        machine.kubectl_says("--server=https://127.0.0.1:6443 get --raw=/readyz", "ok")?;
    }
    let (old, new) = until("one machine has the address", || {
        connect(site)?;
        [(m1, m2), (m2, m1)].into_iter().find(|(one, _)| holds(one)).context("none has it")
    })?;
    let started = Instant::now();
    fault(old)?;
    until("the address moves", || holds(new).then_some(()).context("it has not"))?;
    ensure!(!holds(old), "two machines hold the address after {what}");
    until("a client follows", || connect(site))?;
    timed(&format!("the address moves after {what}"), started.elapsed(), Duration::from_secs(3))?;
    new.kubectl_says("get --raw=/readyz", "ok")?;
    Ok(old)
}

fn a_copy_gets_the_address_only_when_it_is_free(site: &Site, live: &Machine) -> Result<()> {
    let (vip, folder) = (Network::address(HOST), site.scratch().join("backups"));
    live.balsa(&format!("backup --backup-dir={}", folder.display()))?;
    let file = live.sh(&format!("ls {}/*", folder.display()))?;
    let spare = site.machine("spare")?;
    says(&spare.balsa_fails(&format!("restore {file} --no-start --take-over"))?, "is in use by")?;
    spare.balsa(&format!("restore {file} --no-start"))?;
    says(&spare.balsa_fails("up --no-start --take-over")?, "is in use by")?;

    live.balsa("down")?;
    ensure!(!holds(live), "balsa down left the address");
    // A candidate is not up before the address answers.
    spare.start(&format!("up --control-plane-vip {vip}"))?;
    ensure!(!holds(&spare), "a spare took the address");
    spare.restart("up --take-over")?;
    until("the copy takes over", || connect(site))?;

    let (used, next) = (site.clients().address(), Network::address(HOST + 1));
    says(&spare.balsa_fails(&format!("config set control-plane-vip={used}"))?, "is in use by")?;
    spare.balsa(&format!("config set control-plane-vip={next}"))?;
    spare.kubectl_says(&format!("--server=https://{next}:6443 get --raw=/readyz"), "ok")?;
    ensure!(!holds(&spare), "the former address is left");
    Ok(())
}

fn holds(machine: &Machine) -> bool {
    machine.addresses().expect("ip lists addresses").contains(&format!("{}/32", Network::address(HOST)))
}

fn connect(site: &Site) -> Result<()> {
    let server = (Network::address(HOST), 6443).into();
    site.clients().run_inside(|| TcpStream::connect_timeout(&server, Duration::from_millis(200)))??;
    Ok(())
}

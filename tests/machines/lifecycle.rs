//! Boots without a network, joins as the systemd unit makes them, and wipes of store members.

use anyhow::{Context, Result, ensure};
use balsa_lab::Network;

use crate::harness::{self, API_ONLY, Machine, says, until};

#[test]
fn a_boot_without_an_address_cuts_no_worker_off() -> Result<()> {
    harness::run(|site| {
        let (m1, w1) = (&site.machine("m1")?, &site.machine("w1")?);
        let unplug = || m1.sh("ip -4 address flush dev eth0");
        let url = &format!("https://{}:6443", m1.address());
        unplug()?;
        m1.start(API_ONLY).context("a machine that never had an address")?;
        m1.set_address(m1.address())?;
        m1.restart(API_ONLY)?;
        w1.start(&format!("{} --only keeper", m1.join_line("")?))?;

        m1.kubectl("delete configmap -n kube-public cluster-info")?;
        m1.stop()?;
        unplug()?;
        m1.start(&format!("{API_ONLY} --node-ip 127.0.0.1"))?;
        says(
            &until("it is published", || m1.kubectl("get configmap -n kube-public cluster-info -o yaml"))?,
            url,
        )?;

        m1.stop()?;
        m1.spawn(API_ONLY)?;
        m1.wait_for_log("waiting for an address")?;
        m1.set_address(m1.address())?;
        m1.wait_for_log(" is up after ")?;

        m1.restart(&format!("{API_ONLY} --node-ip {} --tls-san {}", Network::address(99), m1.address()))?;
        w1.wait_for_log("keeping the known ones")?;
        says(&w1.sh("cat /var/lib/balsa/machine.json")?, url)
    })
}

#[test]
fn members_join_and_are_wiped_beside_another_cluster() -> Result<()> {
    harness::run(|site| {
        let [m1, s1, other] = &[site.machine("m1")?, site.machine("s1")?, site.machine("other")?];
        other.spawn(API_ONLY)?;
        m1.start(API_ONLY)?;
        other.wait_for_log(" is up after ")?;
        let foreign = other.join_line("--store-only")?;
        let traces = || other.kubectl("get secrets,configmaps -n kube-system -o name");
        let before = traces()?;

        let line = m1.join_line("--store-only")?;
        s1.killed_at_every_step(&format!("{line} --no-start --store-arg quota-backend-bytes=123456789"))?;
        says(&s1.balsa_fails("up --no-start --store-arg election-timeout=1")?, "election")?;
        configure_join(s1, &foreign)?;
        s1.start("up")?;
        says(&until("s1 is well", || s1.balsa("status -o json"))?, "123456789")?;
        s1.restart(&line)?;
        let (shown, secret) =
            (s1.sh("cat /proc/$(cat /var/lib/balsa/balsa.pid)/cmdline")?, line.rsplit('.').nth(2));
        ensure!(
            shown.contains("--token") && !shown.contains(secret.context("no token")?),
            "ps shows {shown}"
        );

        s1.stop()?;
        says(&s1.balsa_fails("down --wipe")?, "could not leave the store")?;
        s1.start("up")?;
        s1.killed_at_every_step("down --wipe")?;
        ensure!(!s1.is_running() && s1.sh("ls -A /var/lib/balsa")?.is_empty(), "something is left");
        m1.write("without-s1")?;
        ensure!(traces()? == before, "the other cluster has changed");

        // The token works only once, so this also shows that nothing has used it.
        s1.start("up")?;
        says(&s1.log(), "s1 has joined the cluster as store")?;
        other.power_off()?;
        says(&s1.balsa("down --wipe --force")?, "emptied")?;
        says(&m1.balsa("down --wipe")?, "emptied")
    })
}

fn configure_join(machine: &Machine, line: &str) -> Result<()> {
    machine.configure(&line.replace("join ", "server: ").replace(" --token ", "\ntoken: "))
}

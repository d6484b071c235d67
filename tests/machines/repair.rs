//! A machine whose store member has lost data repairs it without being asked.

use anyhow::Result;

use crate::harness::{self, API_ONLY, says, until};

#[test]
fn the_first_member_and_a_witness_repair_themselves() -> Result<()> {
    harness::run(|site| {
        let m1 = site.machine("m1")?;
        m1.start(API_ONLY)?;
        let s1 = site.join("s1", &m1, "--store-only")?;
        let witness = site.join("x1", &m1, "--witness")?;
        witness.stop()?;
        witness.sh("cp -a /var/lib/balsa/store /var/lib/balsa/copy")?;
        witness.start("up")?;
        m1.write("before")?;

        witness.kill()?;
        witness.sh("cd /var/lib/balsa && rm -r store && mv copy store")?;
        witness.start("up")?;
        says(&witness.log(), "joins its cluster again")?;

        m1.kill()?;
        m1.sh("rm -r /var/lib/balsa/store")?;
        m1.start(API_ONLY)?;
        m1.kubectl("get configmap before")?;
        s1.power_off()?;
        m1.write("with-the-two-repaired-members")
    })
}

#[test]
fn status_names_the_tight_disk_of_a_witness_and_of_a_stopped_member() -> Result<()> {
    harness::run(|site| {
        let m1 = site.machine("m1")?;
        m1.start(API_ONLY)?;
        let _s1 = site.join("s1", &m1, "--store-only")?;
        let witness = site.join("x1", &m1, "--witness")?;
        witness.stop()?;
        witness.sh("cd /var/lib/balsa && mv store copy && mkdir store && mount -t tmpfs -o size=200m none store && cp -a copy/. store")?;
        witness.start("up")?;
        for machine in [&m1, &witness] {
            until("the warning", || says(&machine.balsa("status")?, "the disk of the member x1 has only"))?;
        }
        witness.stop()?;
        witness.sh("! cat /dev/zero > /var/lib/balsa/store/other")?;
        says(&witness.balsa_fails("status")?, "has only 0 MiB free, which may have stopped the store")
    })
}

//! Which binary runs: the machine's own, for every subcommand, until `balsa upgrade` selects another.

use anyhow::{Context, Result, ensure};

use crate::harness::{self, says, until};
use crate::upgrade::{build, runs};

const HANDED_OVER: &str = "using this machine's binary";

#[test]
fn only_an_upgrade_changes_the_binary() -> Result<()> {
    harness::run(|site| {
        let (old, new, m1) =
            (&crate::upgrade_older::older(site)?, &build(site, "newer")?, &site.machine("m1")?);
        m1.set_program("/usr/bin/env");
        m1.start(&format!("BALSA_KEEP_BINARY=1 {} up", old.display()))?;
        m1.set_program(new);
        if std::env::var_os("BALSA_OLDER").is_some() {
            m1.balsa("upgrade --keep-running")?;
        }
        until("the binary is kept", || m1.sh("test -e /var/lib/balsa/programs/selection.json"))?;
        m1.restart("up")?;
        runs(m1, old)?;
        for line in ["node drain nobody", "status --newer-flag", "newer-subcommand"] {
            says(&m1.balsa_fails(line)?, HANDED_OVER)?;
        }
        m1.write("before")?;
        m1.balsa("backup")?;

        m1.configure("apiserver-arg: {audit-policy-file: /no/such}")?;
        says(&m1.balsa_fails("upgrade")?, "audit policy file")?;
        says(&m1.balsa_fails("check")?, "audit policy file")?;
        m1.configure("")?;
        says(&m1.balsa("check")?, "this machine would start")?;
        says(&m1.balsa_fails("upgrade --offline")?, "for a stopped machine")?;
        m1.balsa("upgrade")?;

        m1.stop()?;
        m1.balsa(&format!("restore --no-start {}", m1.sh("ls /var/lib/balsa/backups/*")?))?;
        m1.killed_at_every_step("upgrade --back").context("the restore keeps the way back")?;
        m1.start("up")?;
        runs(m1, old)?;
        m1.kubectl("get configmap before")?;

        m1.stop()?;
        m1.killed_at_every_step("upgrade --offline")?;
        m1.killed_at_every_step("upgrade --offline --finish")?;
        ensure!(m1.sh("tail -qc5 /var/lib/balsa/programs/*/balsa")? == "newer", "other binaries are kept");

        // Without a selection, the process has the file name newer-balsa.
        m1.sh("rm /var/lib/balsa/programs/selection.json")?;
        m1.start("up --only store")?;
        m1.set_program(harness::program()?);
        m1.balsa("down --wipe")?;
        ensure!(!m1.is_running(), "the renamed binary still runs");
        Ok(())
    })
}

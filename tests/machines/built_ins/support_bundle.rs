//! A bundle is useful without quorum and without a running Balsa, and has none of the machine's secrets.

use std::fs;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::harness::{Machine, says};

const BUNDLE: &str = "/var/lib/balsa/bundle.tar.gz";

/// The cluster has lost its quorum, and its pods have `hunter2` in their specs.
pub fn check(machine: &Machine, join_line: &str) -> Result<()> {
    let read = |name: &str| fs::read_to_string(machine.data_dir().join(name));
    let token = join_line.split(' ').skip_while(|word| *word != "--token").nth(1).context("no token")?;
    let (state, key) = (serde_json::from_str::<Value>(&read("machine.json")?)?, read("pki/ca.key")?);
    let secret = state["secret"].as_str().context("no secret")?;
    let secrets = ["hunter2", &token[7..23], secret, key.lines().nth(1).context("no key")?];
    let config = machine.etc_dir().join("config.yaml");
    fs::write(&config, format!("token: {token}\ntls-san: [kept.example] # hunter2\n"))?;
    fs::write(machine.etc_dir().join("environment"), "AWS_SECRET_ACCESS_KEY=hunter2-s3\n")?;
    machine.sh(&format!(
        "echo 'planted {token} {secret} hunter2-s3 {key}' >> /var/lib/balsa/node/runtime/containerd/containerd.log"
    ))?;

    let take = |flags: &str, wanted: &[&str]| {
        machine.balsa(&format!("support-bundle -o {BUNDLE} {flags}"))?;
        says(&machine.balsa_fails(&format!("support-bundle -o {BUNDLE} {flags}"))?, "exists")?;
        let text =
            machine.sh(&format!("test $(stat -c %a {BUNDLE}) = 600; tar -xzOf {BUNDLE}; rm {BUNDLE}"))?;
        let leak = text.lines().find(|line| secrets.iter().any(|secret| line.contains(secret)));
        ensure!(leak.is_none(), "the bundle has a secret: {leak:?}");
        let missing = wanted.iter().find(|wanted| !text.contains(**wanted));
        ensure!(missing.is_none(), "the bundle lacks {missing:?}");
        Ok(())
    };
    take(
        "",
        &["planted", "kept.example", "is_healthy", "containerStatuses", "hook prerouting", "runc version"],
    )?;
    machine.kill()?;
    fs::write(&config, "token: \"hunter2")?;
    take(
        "--data-dir /var/lib/balsa --timeout 5s",
        &["planted", "balsa does not run", "not valid YAML", "cluster/: "],
    )
}

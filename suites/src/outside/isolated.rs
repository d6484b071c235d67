//! Runs a program in network and process namespaces of its own, so that its ports are free and no server outlives it.

use std::fs::File;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result};

/// The default route leads nowhere. kube-apiserver does not start without one.
const ENTER: &str = r#"ip link set lo up; ip link add out type veth peer name end; ip address add 192.0.2.1/24 dev out
    ip link set out up; ip link set end up; ip route add default via 192.0.2.2; "$@"; exit"#;

pub fn isolated(program: &Path, home: &Path, log: &Path) -> Result<Command> {
    let file = File::create(log).with_context(|| format!("create {}", log.display()))?;
    let mut command = Command::new("unshare");
    command.args(["--net", "--pid", "--kill-child", "--mount-proc", "sh", "-ec", ENTER, "sh"]).arg(program);
    // The user's variables could name a cluster or a proxy.
    command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
    command.env("HOME", home).env("TMPDIR", home).stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file);
    Ok(command)
}

//! The packages, made of the programs under test. `packaging/check` installs and runs them.

use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use balsa_lab::binary;

use super::output::stdout_of;

pub fn packages_install_and_run() -> Result<()> {
    build_and_check(&[], &[("tarball", 1), ("deb", 2), ("script", 2)])
}

pub fn the_tarball_runs() -> Result<()> {
    build_and_check(&["--tarball-only"], &[("tarball", 1)])
}

/// Each check comes with the number of times that it starts a server.
fn build_and_check(flags: &[&str], checks: &[(&str, usize)]) -> Result<()> {
    let folder = tempfile::tempdir_in("/tmp")?;
    let mut build = script("build");
    build.args(["--fast", "--programs"]).arg(binary("balsa")?.parent().context("the programs' folder")?);
    stdout_of(build.args(flags).arg("--output").arg(folder.path()))?;

    let socket = folder.path().join("notify");
    let systemd = UnixDatagram::bind(&socket)?;
    systemd.set_nonblocking(true)?;
    for &(package, starts) in checks {
        stdout_of(script("check").arg(package).arg(folder.path()).env("NOTIFY_SOCKET", &socket))?;
        let (mut buffer, mut messages) = ([0; 256], Vec::new());
        while let Ok(length) = systemd.recv(&mut buffer) {
            messages.push(String::from_utf8_lossy(&buffer[..length]).into_owned());
        }
        ensure!(messages == vec!["READY=1"; starts], "{package}: {starts} starts told systemd {messages:?}");
    }
    Ok(())
}

fn script(name: &str) -> Command {
    Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("packaging").join(name))
}

//! `./dev up` as root. `tests/sandbox/dev_up.rs` runs the same script without root.

use std::process::Command;

use anyhow::Result;
use balsa_lab::{Host, binary, process};

pub fn examples_run() -> Result<()> {
    let host = Host::create()?;
    let folder = tempfile::tempdir_in("/tmp")?;
    let mut copy = Command::new("cp");
    copy.current_dir(env!("CARGO_MANIFEST_DIR")).args(["-r", "dev", "dev.d", "examples"]);
    process::run(copy.arg(folder.path()))?;
    let mut bash = host.command("bash");
    bash.arg("-c").arg([include_str!("../assertions.sh"), include_str!("../dev_up.sh")].concat());
    bash.current_dir(folder.path()).env("HOME", folder.path()).env("no_proxy", "*");
    bash.env("BALSA_BIN_DIR", binary("balsa")?.with_file_name(""));
    process::run(bash.env("INTRO", "the cluster is up").env("WORKLOAD", "hello from balsa, pod hello-"))
}

//! `./dev up` without root. `tests/e2e/dev_up.rs` runs the same script as root.

use std::process::Command;

use anyhow::Result;
use balsa_lab::{binary, process};

use crate::user::User;

#[test]
fn dev_up_simulates_nodes_and_its_examples_run() -> Result<()> {
    let user = User::new()?;
    let mut copy = Command::new("cp");
    copy.current_dir(env!("CARGO_MANIFEST_DIR")).args([
        "-r",
        "--no-preserve=ownership",
        "dev",
        "dev.d",
        "examples",
    ]);
    process::run(copy.arg(binary("balsactl")?).arg(user.path("")))?;
    std::fs::write(
        user.path("script"),
        [include_str!("../assertions.sh"), include_str!("../dev_up.sh")].concat(),
    )?;
    user.run("BALSA_BIN_DIR=$PWD INTRO='containers need root.*3 simulated nodes' WORKLOAD='Running.*sim-' bash script").map(drop)
}

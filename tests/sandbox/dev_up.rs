//! `./dev up` without root. `tests/e2e/dev_up.rs` runs the same script as root.

use std::process::Command;

use anyhow::Result;
use balsa_lab::{binary, process};

use crate::user::User;

#[test]
fn dev_up_simulates_nodes_and_its_examples_run() -> Result<()> {
    let user = user_with_checkout(include_str!("../dev_up.sh"))?;
    process::run(Command::new("cp").arg(binary("balsactl")?).arg(user.path("")))?;
    user.run("BALSA_BIN_DIR=$PWD INTRO='containers need root.*3 simulated nodes' WORKLOAD='Running.*sim-' bash script").map(drop)
}

#[test]
fn a_missing_or_outdated_tool_is_noticed() -> Result<()> {
    user_with_checkout(include_str!("dev_tools.sh"))?.run("bash script").map(drop)
}

fn user_with_checkout(script: &str) -> Result<User> {
    let user = User::new()?;
    let mut copy = Command::new("cp");
    copy.current_dir(env!("CARGO_MANIFEST_DIR")).args(["-r", "--no-preserve=ownership"]);
    process::run(copy.args(["dev", "dev.d", "examples", "packaging"]).arg(user.path("")))?;
    std::fs::write(user.path("script"), [include_str!("../assertions.sh"), script].concat())?;
    Ok(user)
}

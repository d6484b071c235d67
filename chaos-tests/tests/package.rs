//! Installs the package balsa-chaos where the checkout cannot be seen, and runs the lab and the simulator from it.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use balsa_lab::binary;
use balsa_lab::process::expect_success;

#[test]
fn the_lab_and_the_simulator_run_from_their_package() -> Result<()> {
    let (scripts, packages) =
        (Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("packaging"), tempfile::tempdir()?);
    let mut build = Command::new(scripts.join("build"));
    build
        .args(["--fast", "--output"])
        .arg(packages.path())
        .arg("--programs")
        .arg(binary("balsa")?.with_file_name(""));
    expect_success(
        "packaging/build",
        &build.arg("--lab").arg(Path::new(env!("CARGO_BIN_EXE_chaos")).with_file_name("")).output()?,
    )?;
    expect_success(
        "packaging/check",
        &Command::new(scripts.join("check")).arg("chaos").arg(packages.path()).output()?,
    )
    .map(drop)
}

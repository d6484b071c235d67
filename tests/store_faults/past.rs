//! balsactl on a store with an archive.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use balsa_lab::process;

use crate::alone::Place;

#[test]
fn balsactl_reaches_past_compactions_and_says_who_wrote() -> Result<()> {
    let place = Place::new()?;
    let _member = place.start_serving(&mut place.member(&["--log-level=info", "--bcrypt-cost=4"]))?;
    let programs = Path::new(env!("CARGO_BIN_EXE_balsactl")).parent().context("a folder")?;
    let mut bash = Command::new("bash");
    bash.args(["-c", concat!(include_str!("../assertions.sh"), include_str!("past.sh"))])
        .current_dir(place.path(""));
    bash.env("PATH", format!("{}:/usr/bin:/bin", programs.display()))
        .env("ETCDCTL_ENDPOINTS", place.endpoint());
    process::run(&mut bash)
}

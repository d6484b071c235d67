//! Runs the scripts of `suites/addons`, each on two new lab machines.
//!
//! A script's `build` fills folders, which are packed as images for both machines. Its `check` then starts Balsa and uses
//! the add-on. `addons/lib/run` describes what a script can use.

use std::path::Path;
use std::process::Command;
use std::sync::atomic::Ordering;

use anyhow::{Context, Result, ensure};
use balsa_lab::cluster::init::BALSA_DIR;
use balsa_lab::cluster::machine::Machine;
use balsa_lab::scenario::run::{INTERRUPTED, watch_for_interruption};
use balsa_lab::single_node::make_busybox_image;
use balsa_lab::{Network, binary, sweep};

use crate::conformance::images;

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/addons");

/// Returns whether all passed. No names mean all add-ons.
pub fn run_all(folder: &Path, names: &[String]) -> Result<bool> {
    let known = known()?;
    for name in names {
        ensure!(known.contains(name), "there is no add-on {name}: choose from {}", known.join(", "));
    }
    let names = if names.is_empty() { &known[..] } else { names };
    let folder = std::path::absolute(folder)?;
    watch_for_interruption("removing the machines; Ctrl-C again to leave at once")?;
    sweep::sweep()?;
    let mut passed = 0;
    for name in names.iter().take_while(|_| !INTERRUPTED.load(Ordering::Relaxed)) {
        match run(&folder, name) {
            Ok(()) => {
                passed += 1;
                println!("{name}: passed");
            }
            Err(error) => println!("{name}: FAILED: {error:#}; logs are in {}/logs/{name}", folder.display()),
        }
    }
    println!("{passed} passed, {} failed", names.len() - passed);
    Ok(passed == names.len())
}

fn known() -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(SCRIPTS).with_context(|| format!("list {SCRIPTS}"))? {
        names.extend(entry?.file_name().to_string_lossy().strip_suffix(".sh").map(str::to_owned));
    }
    names.sort();
    Ok(names)
}

fn run(folder: &Path, name: &str) -> Result<()> {
    let (scratch, balsa) = (sweep::temp_dir().context("make a data directory")?, binary("balsa")?);
    let script = |step: &str| {
        let mut command = Command::new(Path::new(SCRIPTS).join("lib/run"));
        command.args([name, step]).env("WORK", folder).env("SCRATCH", scratch.path()).env("BALSA", &balsa);
        command
    };
    ensure!(script("build").status()?.success(), "it was not built");
    let archives = images::pack_folders(&scratch.path().join("images"))?;
    let network = Network::create()?;
    let (mut check, mut machines) = (script("check"), Vec::new());
    for (number, name) in [(1, "m1"), (2, "w1")] {
        let data = scratch.path().join(name);
        let imported = data.join(BALSA_DIR).join("node/runtime/images");
        make_busybox_image(&imported)?;
        for (index, archive) in archives.iter().enumerate() {
            std::fs::hard_link(archive, imported.join(format!("{index}.tar"))).context("add an image")?;
        }
        let mut machine = Machine::new(name.to_owned(), network.host(name, number)?, None, None);
        machine.switch_on(&data)?;
        let init = machine.power().context("the machine has no power")?.init.pid();
        check.env(format!("INIT_{name}"), init.to_string());
        machines.push(machine);
    }
    ensure!(check.status()?.success(), "a check failed");
    Ok(())
}

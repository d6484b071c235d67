//! Runs the scripts of `suites/addons`, each on new lab machines.
//!
//! A script's `build` fills folders, which are packed as images for all machines. Its `check` then starts Balsa and uses
//! the add-on. It switches machines on and off with requests on its standard input, which is a socket.
//! `addons/lib/run` describes what a script can use.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::Ordering;

use anyhow::{Context, Result, bail, ensure};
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
    let mut lab =
        Lab { machines: BTreeMap::new(), network: Network::create()?, data: scratch.path(), archives };
    let (ours, theirs) = UnixStream::pair().context("make a socket for the script")?;
    let mut check = script("check").stdin(OwnedFd::from(theirs)).spawn()?;
    std::thread::scope(|scope| {
        let server = scope.spawn(|| {
            let served = lab.serve(&ours);
            // After an error, the script must not wait for an answer.
            ours.shutdown(Shutdown::Both)?;
            served
        });
        let status = check.wait();
        // Programs that the script has left running keep its end open.
        ours.shutdown(Shutdown::Both)?;
        server.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        ensure!(status?.success(), "a check failed");
        Ok(())
    })
}

/// The machines of one script.
struct Lab<'a> {
    /// Those that have power. They are dropped before their network.
    machines: BTreeMap<String, Machine>,
    network: Network,
    /// Has a folder for each machine, which outlasts a power cut.
    data: &'a Path,
    archives: Vec<PathBuf>,
}

impl Lab<'_> {
    /// Answers `on NAME NUMBER` with the id of the machine's first process, and `off NAME` with an empty line.
    /// The number is the last byte of the machine's address.
    fn serve(&mut self, mut socket: &UnixStream) -> Result<()> {
        for line in BufReader::new(socket).lines() {
            let line = line.context("read the script's request")?;
            match line.split(' ').collect::<Vec<_>>()[..] {
                ["on", name, number] => writeln!(socket, "{}", self.switch_on(name, number.parse()?)?)?,
                ["off", name] => {
                    self.machines
                        .remove(name)
                        .with_context(|| format!("{name} has no power"))?
                        .power_off()?;
                    writeln!(socket)?;
                }
                _ => bail!("the script made an unknown request: {line}"),
            }
        }
        Ok(())
    }

    /// The network namespace is new each time, because links and rules do not outlast a power cut.
    fn switch_on(&mut self, name: &str, number: u8) -> Result<i32> {
        ensure!(!self.machines.contains_key(name), "{name} has power already");
        let data = self.data.join(name);
        if !data.exists() {
            self.add_images(&data.join(BALSA_DIR).join("node/runtime/images"))?;
        }
        let mut machine = Machine::new(name.to_owned(), self.network.host(name, number)?, None, None);
        machine.switch_on(&data)?;
        let init = machine.power().context("the machine has no power")?.init.pid();
        self.machines.insert(name.to_owned(), machine);
        Ok(init)
    }

    fn add_images(&self, folder: &Path) -> Result<()> {
        make_busybox_image(folder)?;
        for (index, archive) in self.archives.iter().enumerate() {
            std::fs::hard_link(archive, folder.join(format!("{index}.tar"))).context("add an image")?;
        }
        Ok(())
    }
}

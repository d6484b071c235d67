//! The network, the folder and the machines of one test. All of them are removed when it ends.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result};
use balsa_lab::{Host, Network, sweep};
use tempfile::TempDir;

use super::Machine;

/// A failed test prints this many lines of each log.
const TAIL_LINES: usize = 25;

/// Under `cargo test`, a cluster for each thread would starve all of them. `./dev test` gives each test a process, and overlaps them.
static TURN: Mutex<()> = Mutex::new(());

pub struct Site {
    // The fields are dropped in this order.
    machines: Mutex<Vec<Machine>>,
    clients: Host,
    network: Network,
    folder: TempDir,
}

/// Runs `test` on an empty site, and prints the end of every log if it fails.
pub fn run(test: impl FnOnce(&Site) -> Result<()>) -> Result<()> {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let site = Site::create()?;
    let outcome = catch_unwind(AssertUnwindSafe(|| test(&site)));
    if let Ok(Err(error)) = &outcome {
        // CI keeps only the start of a long output.
        eprintln!("failed: {error:#}");
    }
    if !matches!(outcome, Ok(Ok(()))) {
        site.print_logs();
    }
    outcome.unwrap_or_else(|panic| resume_unwind(panic))
}

impl Site {
    fn create() -> Result<Self> {
        sweep::sweep()?;
        let mut folder = TempDir::with_prefix(format!("balsa-{}-n-", std::process::id()))?;
        if std::env::var_os("BALSA_KEEP").is_some() {
            folder.disable_cleanup(true);
            eprintln!("logs and data stay in {}", folder.path().display());
        }
        let network = Network::create()?;
        Ok(Self { machines: Mutex::default(), clients: network.clients_host()?, network, folder })
    }

    /// Boots a machine on which nothing runs yet. The n-th machine has the address `Network::address(n)`.
    pub fn machine(&self, name: &str) -> Result<Machine> {
        let mut machines = self.machines.lock().unwrap_or_else(PoisonError::into_inner);
        let number = u8::try_from(machines.len() + 1)?;
        // The number lets a new machine take the name of an old one.
        let unique = format!("{number}-{name}");
        let host = self.network.host(&unique, number)?;
        let machine =
            Machine::boot(name, host, self.scratch().join(unique)).with_context(|| format!("boot {name}"))?;
        machines.push(machine.clone());
        Ok(machine)
    }

    /// Boots the first machine of a cluster, and waits until `balsa up` with these flags is ready.
    pub fn up(&self, name: &str, flags: &str) -> Result<Machine> {
        let machine = self.machine(name)?;
        machine.start(&format!("up {flags}"))?;
        Ok(machine)
    }

    /// Boots a machine, and runs on it the line that `balsa token create` with these flags prints on `through`.
    pub fn join(&self, name: &str, through: &Machine, token_flags: &str) -> Result<Machine> {
        let machine = self.machine(name)?;
        machine.start(&through.join_line(token_flags)?)?;
        Ok(machine)
    }

    /// A folder that the test and all machines see at the same path.
    pub fn scratch(&self) -> &Path {
        self.folder.path()
    }

    /// A host on the machines' link that belongs to no cluster.
    pub fn clients(&self) -> &Host {
        &self.clients
    }

    fn print_logs(&self) {
        for machine in self.machines.lock().unwrap_or_else(PoisonError::into_inner).iter() {
            for path in machine.log_files() {
                let Ok(text) = std::fs::read_to_string(&path) else { continue };
                let lines: Vec<_> = text.lines().collect();
                let tail = lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n");
                eprintln!("--- {}\n{tail}", path.display());
            }
        }
    }
}

//! A machine of a test: its power, its address, its folders, and its one long-running `balsa` process.

use std::ffi::OsStr;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Context, Result, ensure};
use balsa_lab::Host;
use balsa_lab::cluster::init::{BALSA_DIR, ETC_DIR};
use balsa_lab::cluster::machine::{self as lab, Life};
use balsa_lab::host::ip;
use balsa_lab::single_node::make_busybox_image;
use nix::sys::signal::Signal;

use super::{PATIENCE, program, until};

/// Every role prints this when it is ready.
const READY: &str = " is up after ";
const LOG: &str = "balsa.log";
const BESIDE_LOG: &str = "beside.log";

/// A handle; its clones stand for the same machine.
#[derive(Clone)]
pub struct Machine {
    name: String,
    namespace: String,
    folder: PathBuf,
    state: Arc<Mutex<State>>,
}

struct State {
    machine: lab::Machine,
    address: Ipv4Addr,
    program: PathBuf,
    process: Option<Life>,
    /// The length of the log when the newest process started.
    log_start_bytes: usize,
}

impl Machine {
    pub(super) fn boot(name: &str, host: Host, folder: PathBuf) -> Result<Self> {
        let (namespace, address) = (host.namespace().to_owned(), host.address());
        let state = State {
            machine: lab::Machine::new(name.to_owned(), host, None, None),
            address,
            program: program()?,
            process: None,
            log_start_bytes: 0,
        };
        let machine = Self { name: name.to_owned(), namespace, folder, state: Arc::new(Mutex::new(state)) };
        make_busybox_image(&machine.data_dir().join("node/runtime/images"))?;
        machine.power_on()?;
        machine.configure("")?;
        Ok(machine)
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    pub fn address(&self) -> Ipv4Addr {
        self.state().address
    }

    /// The machine's `/var/lib/balsa`, as the test sees it.
    pub fn data_dir(&self) -> PathBuf {
        self.folder.join(BALSA_DIR)
    }

    /// The machine's `/etc/balsa`, as the test sees it.
    pub fn etc_dir(&self) -> PathBuf {
        self.folder.join(ETC_DIR)
    }

    /// Installs the package's `/etc/balsa/config.yaml`, with these lines at its end.
    pub fn configure(&self, lines: &str) -> Result<()> {
        let packaged = include_str!("../../../packaging/config.yaml");
        Ok(std::fs::write(self.etc_dir().join("config.yaml"), format!("{packaged}{lines}\n"))?)
    }

    /// Later processes and verbs use this program as `balsa`.
    pub fn set_program(&self, program: impl AsRef<Path>) {
        self.state().program = program.as_ref().to_owned();
    }

    /// Starts `balsa LINE` and waits until it is ready.
    pub fn start(&self, line: &str) -> Result<()> {
        self.spawn(line)?;
        self.wait_for_log(READY)
    }

    /// Starts `balsa LINE` without waiting.
    pub fn spawn(&self, line: &str) -> Result<()> {
        ensure!(!self.is_running(), "balsa runs on {} already", self.name);
        let log_start_bytes = self.whole_log().len();
        let process = self.launch(&self.program(), line, LOG)?;
        let mut state = self.state();
        (state.process, state.log_start_bytes) = (Some(process), log_start_bytes);
        Ok(())
    }

    /// Starts another program, which runs until it is killed or the power goes.
    pub fn start_beside(&self, program: impl AsRef<Path>, line: &str) -> Result<Life> {
        self.launch(program.as_ref(), line, BESIDE_LOG)
    }

    /// Fails at once if the process ends without printing `text`.
    pub fn wait_for_log(&self, text: &str) -> Result<()> {
        until(&format!("{} prints {text:?}", self.name), || {
            ensure!(!self.is_running() || self.log().contains(text), "it is not in the log");
            Ok(())
        })?;
        ensure!(self.log().contains(text), "balsa ended on {} before it printed {text:?}", self.name);
        Ok(())
    }

    /// The output of the newest process.
    pub fn log(&self) -> String {
        let start = self.state().log_start_bytes;
        String::from_utf8_lossy(&self.whole_log()[start..]).into_owned()
    }

    pub fn is_running(&self) -> bool {
        self.process().is_ok_and(|process| process.is_alive())
    }

    /// Sends SIGTERM and waits for the end. Containers go on.
    pub fn stop(&self) -> Result<()> {
        let process = self.process()?;
        process.signal(Signal::SIGTERM)?;
        until(&format!("balsa stops on {}", self.name), || {
            ensure!(!process.is_alive(), "it still runs");
            Ok(())
        })?;
        process.reap();
        Ok(())
    }

    /// Stops the process, and starts `balsa LINE` in its place.
    pub fn restart(&self, line: &str) -> Result<()> {
        self.stop()?;
        self.start(line)
    }

    /// Sends SIGKILL and waits for the end. Containers go on.
    pub fn kill(&self) -> Result<()> {
        self.process()?.kill()
    }

    /// Ends all processes and containers. The link goes down first, so that no peer sees a connection close.
    pub fn power_off(&self) -> Result<()> {
        self.ip("link set eth0 down")?;
        self.state().machine.power_off()
    }

    /// Boots the machine on its data, without starting `balsa`.
    pub fn power_on(&self) -> Result<()> {
        self.ip("link set eth0 up")?;
        self.ip("route replace default dev eth0")?;
        self.state().machine.switch_on(&self.folder)
    }

    /// The output of `ip address`. It also works while the power is off.
    pub fn addresses(&self) -> Result<String> {
        ip(&format!("-n {} address", self.namespace))
    }

    /// Gives the machine another address of the same link.
    pub fn set_address(&self, address: Ipv4Addr) -> Result<()> {
        self.ip("-4 address flush dev eth0")?;
        self.ip(&format!("address add {address}/24 dev eth0"))?;
        self.state().address = address;
        self.ip("route replace default dev eth0")
    }

    /// A command that will run on this machine. It is killed if it takes longer than [`PATIENCE`].
    pub fn command(&self, program: impl AsRef<OsStr>) -> Result<Command> {
        self.command_within(PATIENCE, program)
    }

    pub fn command_within(&self, limit: std::time::Duration, program: impl AsRef<OsStr>) -> Result<Command> {
        let state = self.state();
        let mut command = state.machine.command("timeout")?;
        command.args(["--verbose", "--signal=KILL", &limit.as_secs().to_string()]).arg(program);
        command.env("HOME", &self.folder);
        Ok(command)
    }

    pub(super) fn program(&self) -> PathBuf {
        self.state().program.clone()
    }

    pub(super) fn log_files(&self) -> [PathBuf; 2] {
        [LOG, BESIDE_LOG].map(|name| self.folder.join(name))
    }

    fn launch(&self, program: &Path, line: &str, log: &str) -> Result<Life> {
        let mut state = self.state();
        let words: Vec<_> = line.split_whitespace().map(str::to_owned).collect();
        state.machine.start(program, &words, &self.folder.join(log))
    }

    fn process(&self) -> Result<Life> {
        self.state().process.with_context(|| format!("balsa was never started on {}", self.name))
    }

    fn whole_log(&self) -> Vec<u8> {
        std::fs::read(self.folder.join(LOG)).unwrap_or_default()
    }

    fn ip(&self, line: &str) -> Result<()> {
        ip(&format!("-n {} {line}", self.namespace)).map(drop)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

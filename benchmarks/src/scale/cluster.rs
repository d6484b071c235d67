//! Starts Balsa's or upstream's control plane without rate limits, and Balsa's simulated nodes.

use std::process::Command;

use anyhow::Result;
use balsa_lab::{Process, usage};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::requests::PATIENCE;
use crate::servers::{Program, Side, balsa, data_dir};

/// A fifth of the nodes has this prefix, and its own process.
pub const FRAGILE: &str = "fragile";
/// In the log of a simulation whose nodes have joined.
pub const JOINED: &str = "nodes are Ready";

/// Clients are dropped before their servers.
pub struct Cluster {
    pub fragile: Process,
    steady: Process,
    components: [Process; 2],
    pub side: Side,
    _dir: TempDir,
}

impl Cluster {
    pub fn start(program: Program, nodes: usize, runtime: &Runtime) -> Result<Self> {
        let command = |ours, theirs: &str| match &program {
            Program::Balsa => balsa(ours),
            Program::Stock { server, .. } => Ok(Command::new(server.with_file_name(theirs))),
        };
        let (mut controllers, scheduler, dir) = (
            command("controllers", "kube-controller-manager")?,
            command("scheduler", "kube-scheduler")?,
            data_dir()?,
        );
        let elects = matches!(program, Program::Balsa);
        let side = Side::start(program, dir.path(), runtime)?;
        controllers.args(
            balsa_apiserver::pki::Part::Controllers
                .flags(&dir.path().join("pki"))
                .map(|(name, file)| format!("--{name}={file}")),
        );
        controllers.arg("--use-service-account-credentials");
        let mut commands = [(controllers, "kube-controller-manager"), (scheduler, "kube-scheduler")];
        let [first, second] = commands.each_mut().map(|(command, name)| {
            side.connect_component(name, command)?;
            // Only Balsa is disrupted, so only its components need leases.
            Process::start(
                command.arg(format!("--leader-elect={elects}")),
                &dir.path().join(format!("{name}.log")),
            )
        });
        let components = [first?, second?];
        let joined = |name, count, range| {
            let mut process = simulate(&side, name, count, range)?;
            process.wait_for_log(JOINED, PATIENCE).map(|()| process)
        };

        Ok(Self {
            fragile: joined(FRAGILE, nodes / 5, "10.128.0.0/10")?,
            steady: joined("steady", nodes - nodes / 5, "10.192.0.0/10")?,
            components,
            side,
            _dir: dir,
        })
    }

    pub fn lost_leases(&self) -> usize {
        self.components.iter().map(|process| process.log().matches("leadership lost").count()).sum()
    }

    /// Of the control plane.
    pub fn pids(&self) -> impl Iterator<Item = u32> {
        self.side.pids().into_iter().chain(self.components.iter().map(Process::pid))
    }

    pub fn sum(&self, of_process: fn(u32) -> f64) -> f64 {
        self.pids().map(of_process).sum()
    }

    pub fn print_shares(&self) {
        let names =
            ["store", "API server", "controllers", "scheduler", "a fifth of the nodes", "the other nodes"];
        for (name, pid) in names.into_iter().zip(self.pids().chain([self.fragile.pid(), self.steady.pid()])) {
            eprintln!("{name}: {:.0} s of CPU, {:.0} MiB", usage::cpu_seconds(pid), usage::resident_mib(pid));
        }
    }
}

/// Starts `count` nodes whose pods get addresses from `range`.
pub fn simulate(side: &Side, name: &str, count: usize, range: &str) -> Result<Process> {
    let kubeconfig = side.kubeconfig(name, &["system:masters"])?;
    let (profile, mut command) = (kubeconfig.with_extension("yaml"), balsa("simulate-nodes")?);
    std::fs::write(&profile, format!("pools: [{{name: {name}}}]\npodCidr: {range}"))?;
    command.args(["--no-taint", "--keep", "--count", &count.to_string(), "--profile"]).arg(&profile);
    Process::start(command.env("KUBECONFIG", kubeconfig), &profile.with_extension("log"))
}

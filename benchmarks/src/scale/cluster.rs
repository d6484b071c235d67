//! Starts Balsa's or upstream's control plane without rate limits, and Balsa's simulated nodes.

use std::process::Command;

use anyhow::Result;
use balsa_lab::{Process, usage};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::requests::PATIENCE;
use crate::servers::{Program, Side, balsa, data_dir, given_or_built};

/// A fifth of the nodes has this prefix, and its own process.
pub const FRAGILE: &str = "fragile";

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
        let command = |ours, theirs| match program {
            Program::Balsa => balsa(ours),
            Program::Stock { .. } => given_or_built(&None, theirs).map(Command::new),
        };
        let (mut controllers, scheduler, dir) = (
            command("controllers", "kube-controller-manager")?,
            command("scheduler", "kube-scheduler")?,
            data_dir()?,
        );
        let side = Side::start(program, dir.path(), runtime)?;
        controllers.args(
            balsa_apiserver::pki::Part::Controllers
                .flags(&dir.path().join("pki"))
                .map(|(name, file)| format!("--{name}={file}")),
        );
        controllers.arg("--use-service-account-credentials");
        let components = [
            side.start_component("kube-controller-manager", controllers)?,
            side.start_component("kube-scheduler", scheduler)?,
        ];
        let simulate = |name: &str, count: usize, range: &str| -> Result<Process> {
            let (profile, mut command) = (dir.path().join(format!("{name}.yaml")), balsa("simulate-nodes")?);
            std::fs::write(&profile, format!("pools: [{{name: {name}}}]\npodCidr: {range}"))?;
            command.args(["--no-taint", "--keep", "--count", &count.to_string(), "--profile"]).arg(&profile);
            let mut process = Process::start(
                command.env("KUBECONFIG", side.kubeconfig(name, &["system:masters"])?),
                &profile.with_extension("log"),
            )?;
            process.wait_for_log("nodes are Ready", PATIENCE).map(|_| process)
        };
        Ok(Self {
            fragile: simulate(FRAGILE, nodes / 5, "10.128.0.0/10")?,
            steady: simulate("steady", nodes - nodes / 5, "10.192.0.0/10")?,
            components,
            side,
            _dir: dir,
        })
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

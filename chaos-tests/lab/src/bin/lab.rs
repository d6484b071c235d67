//! `./dev lab`: a cluster on machines of namespaces, left running to work on and to break by hand.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};
use balsa_lab::Condition;
use balsa_lab::cluster::{KubeCluster, balancer, init, state};
use balsa_lab::disk::{Metadata, server};
use balsa_lab::faults::spec::FaultSpec;
use balsa_lab::faults::{self, Arena};
use balsa_lab::scenario::Disk;
use balsa_lab::topology::{Kind, Topology};
use clap::{Parser, Subcommand};
use rand::SeedableRng;
use rand::rngs::StdRng;

/// Until everything serves; containers and databases start on a busy machine.
const READY_WITHIN: Duration = Duration::from_secs(120);

#[derive(Parser)]
#[command(name = "lab", about = "Run a multi-node cluster on this machine, and inject faults by hand")]
struct Arguments {
    /// Directory for the cluster's state and logs
    #[arg(long, global = true, default_value = "chaos-runs/lab")]
    folder: PathBuf,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// Start a cluster and leave it running (needs root)
    Up {
        /// How the components are spread over machines
        #[arg(long, value_enum, default_value_t = Kind::Stacked)]
        topology: Kind,
        /// Number of store members: 1, 3 or 5
        #[arg(long, default_value_t = 3)]
        members: u8,
        /// Number of worker nodes [default: 1, or 0 with --topology store]
        #[arg(long)]
        workers: Option<u8>,
        /// The kind of disk for the store's data
        #[arg(long, value_enum, default_value_t = Disk::Plain)]
        disk: Disk,
    },
    /// Show the machines, their components and the active faults
    Status,
    /// Inject a fault into machines or components
    #[command(subcommand)]
    Fault(FaultSpec),
    /// Undo all faults
    Heal,
    /// Stop the cluster and remove its files
    Down,
    /// Run as the init process of a machine
    #[command(hide = true)]
    Machine { data: PathBuf },
    /// Mount a simulated disk and accept fault commands for it
    #[command(hide = true)]
    Disk { place: PathBuf, metadata: Metadata },
    /// Forward TCP connections to the API servers that are ready
    #[command(hide = true)]
    Balancer(balancer::Args),
    /// Delay the packets of one machine
    #[command(hide = true)]
    Hold { job: PathBuf },
}

fn main() -> ExitCode {
    match run(Arguments::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("lab: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(Arguments { folder, verb }: Arguments) -> Result<()> {
    match verb {
        Verb::Up { topology, members, workers, disk } => {
            let workers = workers.unwrap_or(u8::from(topology != Kind::Store));
            state::up(&folder, Topology { kind: topology, members, workers }, disk, READY_WITHIN)?;
            state::with(&folder, |cluster| {
                entrances(cluster);
                Ok(())
            })
        }
        Verb::Status => state::with(&folder, |cluster| {
            status(cluster);
            Ok(())
        }),
        Verb::Fault(fault) => {
            let number = state::with(&folder, |cluster| aim(cluster, &fault))?;
            // Written down by now, so that `heal` undoes also what is interrupted.
            state::with(&folder, |cluster| faults::carry_out(cluster, number))
        }
        Verb::Heal => state::with(&folder, |cluster| {
            cluster.heal()?;
            println!("healed");
            Ok(())
        }),
        Verb::Down => state::down(&folder),
        Verb::Machine { data } => init::run(&data).map(|never| match never {}),
        Verb::Disk { place, metadata } => server::serve(&place, metadata).map(|never| match never {}),
        Verb::Balancer(arguments) => balance(arguments),
        Verb::Hold { job } => balsa_faults::unattended::hold(&job),
    }
}

fn aim(cluster: &mut KubeCluster, spec: &FaultSpec) -> Result<u64> {
    let fault = spec.aim(cluster, &mut StdRng::from_rng(&mut rand::rng()))?;
    println!("{}", fault.what(cluster));
    Ok(faults::note(cluster, fault))
}

/// How to use the cluster.
fn entrances(cluster: &KubeCluster) {
    let folder = &cluster.setup().folder;
    println!("the cluster is up; use it with");
    if cluster.setup().topology.has_kubernetes() {
        println!("  export KUBECONFIG={}", cluster.kubeconfig().display());
    }
    println!("  . {}        # for balsactl and etcdctl", folder.join("balsactl.env").display());
    println!(
        "break it with ./dev lab fault partition m1, look with ./dev lab status, end it with ./dev lab down"
    );
}

fn status(cluster: &KubeCluster) {
    for (number, plan) in cluster.plans().iter().enumerate() {
        let power = if cluster.machines()[number].power().is_some() { "" } else { "  no power" };
        println!("{:<4} {}{power}", plan.name, plan.address());
        for unit in cluster.units().iter().filter(|unit| unit.machine == number) {
            let condition = match unit.condition() {
                Condition::Running => "running",
                Condition::Stopped => "stopped",
                Condition::Paused => "paused",
            };
            let pid = unit.life().map(|life| format!("pid {}", life.pid())).unwrap_or_default();
            println!("     {:<16} {condition:<8} {pid}", unit.name);
        }
    }
    for fault in cluster.struck().faults() {
        println!("struck: {}", fault.what(cluster));
    }
}

fn balance(arguments: balancer::Args) -> Result<()> {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().context("start a runtime")?;
    runtime.block_on(balancer::run(arguments))
}

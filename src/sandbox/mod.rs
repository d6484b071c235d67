//! `balsa sandbox` runs a private control plane for tests, without root and without a real node.
//!
//! The store listens only on sockets in a private [`directory`], and the API server on a free loopback port.
//! [`assets`] and [`envtest`] serve test frameworks that start `etcd` and `kube-apiserver` themselves.

#![expect(clippy::disallowed_methods, reason = "file calls run on the main thread, which serves no request")]

mod apply;
mod assets;
pub mod at;
mod backup;
mod command;
mod controllers;
mod directory;
pub mod envtest;
mod nodes;
mod servers;
pub mod simulate_nodes;

use std::ffi::OsString;
use std::io::{IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Context, Result};
use balsa_nodeagent::simulation::Profile;

use crate::backup::IdentityFile;
use crate::host::layout::Layout;
use crate::machine::up::parts::Parts;
use command::Signals;
use directory::Directory;

#[derive(clap::Args)]
#[group(id = "SandboxArgs")]
#[command(args_conflicts_with_subcommands = true, subcommand_value_name = "SUBCOMMAND")]
#[command(mut_arg("identity", |identity| identity.requires("from")))]
pub struct Args {
    #[command(subcommand)]
    verb: Option<Verb>,

    /// Comma-separated controllers to run, such as garbage-collector,namespace. `*` is kube-controller-manager's default set. Default: none
    #[arg(long, env = controllers::VARIABLE, value_name = "NAMES", value_parser = controllers::parse, allow_hyphen_values = true)]
    controllers: Vec<String>,

    /// Number of simulated nodes. It turns on the scheduler, the Metrics API, and all controllers that --controllers does not exclude
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    nodes: Option<u32>,

    /// YAML file with the nodes' sizes and zones, and with delays and failure rates
    #[arg(long, value_name = "FILE", requires = "nodes", alias = "profile")]
    node_profile: Option<PathBuf>,

    /// Apply a manifest file, or those in a directory and below it. Can be repeated
    #[arg(long, value_name = "PATH")]
    apply: Vec<PathBuf>,

    /// Start with the objects of a backup or a plain etcd snapshot: a path or s3://BUCKET/KEY
    #[arg(long, value_name = "BACKUP")]
    from: Option<String>,

    #[command(flatten)]
    identity: IdentityFile,

    /// Extra flag for the API server. Can be repeated
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true)]
    apiserver_arg: Vec<String>,

    /// Directory in which the sandbox creates its own
    #[arg(long, env = "BALSA_SANDBOX_TMPDIR", value_name = "DIR", default_value = "/dev/shm")]
    temp_dir: PathBuf,

    /// Lowest level that the servers log
    #[arg(long, default_value = "error", value_parser = ["debug", "info", "warn", "error"])]
    log_level: String,

    #[arg(skip)]
    is_read_only: bool,

    /// Run this with KUBECONFIG set, then exit with its code. Without it, print the kubeconfig's path and run until Ctrl-C
    #[arg(last = true)]
    command: Vec<OsString>,
}

#[derive(clap::Subcommand)]
enum Verb {
    /// Print a directory for KUBEBUILDER_ASSETS, in which etcd and kube-apiserver are this binary.
    Assets {
        /// A new or empty directory. Default: one in ~/.cache/balsa/assets
        dir: Option<PathBuf>,
    },
}

pub async fn run(args: Args) -> Result<ExitCode> {
    if let Some(Verb::Assets { dir }) = args.verb {
        print_path(&assets::ensure(dir)?)?;
        return Ok(ExitCode::SUCCESS);
    }
    crate::cli::logging::init_for_people(&args.log_level);
    let mut signals = Signals::listen()?;
    let directory = Directory::create(&args.temp_dir)?;
    let layout = Layout { data_dir: directory.path().to_owned() };
    let mut parts = Parts::new(Instant::now())?;
    let outcome = serve(&args, &layout, &mut parts, &mut signals).await;
    parts.stop().await;
    outcome
}

async fn serve(args: &Args, layout: &Layout, parts: &mut Parts, signals: &mut Signals) -> Result<ExitCode> {
    tokio::select! {
        started = start(args, layout, parts) => started?,
        signal = signals.next() => return Ok(command::killed_by(signal as i32)),
    }
    let kubeconfig = layout.kubeconfig();
    if args.is_read_only {
        std::fs::write(&kubeconfig, balsa_history::frozen_kubeconfig(&kubeconfig).await?)
            .context("write a kubeconfig")?;
    }
    let work = async {
        if let Some((program, arguments)) = args.command.split_first() {
            return command::run(program, arguments, &kubeconfig, signals).await;
        }
        if std::io::stdout().is_terminal() {
            eprintln!("the sandbox is ready, and Ctrl-C deletes it; set KUBECONFIG to");
        }
        print_path(&kubeconfig)?;
        signals.next().await;
        Ok(ExitCode::SUCCESS)
    };
    tokio::select! {
        outcome = work => outcome,
        error = parts.first_failure() => Err(error),
    }
}

async fn start(args: &Args, layout: &Layout, parts: &mut Parts) -> Result<()> {
    let profile = Profile::read(args.node_profile.as_deref()).await?;
    let manifests = apply::read(&args.apply)?;
    let mut flags = match &args.from {
        Some(file) => backup::restore(file, &args.identity, layout).await?,
        None => Vec::new(),
    };
    flags.extend(args.apiserver_arg.iter().map(|flag| flag.trim_start_matches('-').to_owned()));
    let mut lists = args.controllers.clone();
    if args.nodes.is_some() {
        lists.retain(|list| !list.is_empty());
        lists.push("*".to_owned());
    }
    servers::start(layout, &flags, args.nodes.is_some(), parts).await?;
    if let Some(config) = controllers::config(&lists, layout, &flags)? {
        controllers::start(config, parts).await?;
    }
    if let Some(count) = args.nodes {
        nodes::start(count, profile, layout, &flags, parts).await?;
    }
    apply::all(manifests, &layout.kubeconfig()).await
}

fn print_path(path: &Path) -> Result<()> {
    std::io::stdout()
        .write_all(&[path.as_os_str().as_encoded_bytes(), b"\n"].concat())
        .context("print the path")
}

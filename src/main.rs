//! The one binary of Balsa: each verb reads its flags and calls `run(config)` of a crate.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod backup;
mod cli;
mod cluster;
mod components;
mod host;
mod machine;
mod sandbox;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Result;
use balsa_base::flags::complaints;
use balsa_base::flags::spelling::with_dashes;
use balsa_nodeagent::image_archive::ImageArchiveArgs;
use balsa_store::flags::environment;
use clap::{CommandFactory, Parser, Subcommand};
use tokio_util::sync::CancellationToken;

use backup::restore;
use cli::{alias, logging, manual};
use cluster::{certs, machines, node, reconfigure, settings, status, token, upgrade};
use host::systemd::when_ready;
use host::{environment_file, runtime, shutdown, systemd};
use machine::{down, image, join, support_bundle, up};

/// One allocator for Rust and for RocksDB's C++.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// A Kubernetes control plane and node agent, built on its own Raft-replicated etcd.
#[derive(Parser)]
#[command(name = "balsa", version = concat!(env!("CARGO_PKG_VERSION"), " (", env!("BALSA_BUILD"), ")"), about, propagate_version = true)]
struct Cli {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// Start this machine. The first start creates a cluster; later starts resume the machine's role.
    Up(Box<settings::Args>),
    /// Add this machine to a cluster and start it. `balsa token create` prints the full command.
    Join(Box<join::Args>),
    /// Say whether `balsa up` would start with these flags and the present files, without changing anything. Exits with 1 if it finds an error.
    Check(Box<settings::Args>),
    /// Show store members, machines, certificates and backups, and how to fix each problem. Exits with 1 if it finds an error.
    Status(status::Args),
    /// Write this machine's status, logs, versions and network rules into one archive, without Secrets, keys or tokens.
    SupportBundle(support_bundle::Args),
    /// List, drain and remove machines.
    #[command(subcommand)]
    Node(node::Verb),
    /// Import, list and remove the images of this node.
    Image(image::Args),
    /// Upgrade this machine, or all machines one by one, to this binary. Containers keep running.
    Upgrade(upgrade::Args),
    /// Create, list and delete join tokens.
    Token(token::Args),
    /// Stop Balsa and its containers on this machine, and remove their network.
    Down(down::Args),
    /// Take a backup of the cluster now, or list and check backups.
    Backup(backup::Args),
    /// Restore a cluster from a backup and run it, with this machine as its only control plane. Containers keep running.
    Restore(Box<restore::Args>),
    /// Continue the cluster from this machine's store member when most members are lost for good. Containers keep running.
    Recover(Box<restore::recover::Args>),
    /// List the certificates of all machines, renew them, or replace the CAs.
    Certs(certs::Args),
    /// Show and change the settings that all machines share.
    Config(reconfigure::config::Args),
    /// Encrypt Secrets in the store, and rotate their key.
    SecretsEncrypt(reconfigure::secrets_encrypt::Args),
    #[command(flatten)]
    History(balsa_history::Command),
    /// Run kubectl or another client against the cluster as it was, or against a backup. It is read-only.
    At(sandbox::at::Args),
    /// Open a web page that shows the cluster and its past, with the rights of your kubeconfig.
    Console(balsa_console::Args),
    /// Inject faults into the pods, machines or operators of a cluster, and judge what happens.
    #[command(subcommand)]
    Chaos(balsa_experiments::commands::Command),
    /// Run a private control plane for tests, without root and without a real node.
    Sandbox(sandbox::Args),
    /// Add nodes to any cluster whose pods start, complete and fail without running anything.
    SimulateNodes(sandbox::simulate_nodes::Args),
    /// Run a member of the etcd-compatible store, with etcd's flags.
    Store(Box<balsa_store::args::Flags>),
    /// Run the API server on a Balsa store or etcd, with kube-apiserver's flags.
    Apiserver(Box<balsa_apiserver::StandaloneArgs>),
    /// Run the controllers, with kube-controller-manager's flags.
    // Beside its longest flag, the help would have room for one word a line.
    #[command(next_line_help = true)]
    Controllers(Box<balsa_controllers::ControllersArgs>),
    /// Run the controllers for load balancer addresses, nodes and routes, with cloud-controller-manager's flags.
    CloudControllers(Box<balsa_controllers::args::cloud::CloudArgs>),
    /// Run the scheduler, with kube-scheduler's flags.
    Scheduler(Box<balsa_scheduler::SchedulerArgs>),
    /// Run the node agent, with the kubelet's flags.
    Nodeagent {
        #[command(flatten)]
        args: Box<components::node::Args>,
        #[command(flatten)]
        supervision: up::node_process::Supervision,
    },
    /// Run the ingress controller, which routes HTTP and HTTPS for Ingresses and Gateways.
    Ingress(Box<balsa_ingress::Args>),
    /// Build a container image archive from a static binary.
    #[command(hide = true)]
    ImageTar(ImageArchiveArgs),
    /// Print a shell completion script.
    Completion {
        /// Shell that the script is for
        shell: clap_complete::Shell,
    },
    /// Write the man pages of balsa and balsactl.
    #[command(hide = true)]
    ManPages { folder: PathBuf },
}

fn main() -> ExitCode {
    if host::init::is_needed() {
        return host::init::run().unwrap_or_else(|error| fail(&error));
    }
    if let [_, verb, job] = &Vec::from_iter(std::env::args_os())[..]
        && let Some(outcome) = balsa_experiments::executor::run_child(&verb.to_string_lossy(), job.as_ref())
    {
        return outcome.map_or_else(|error| fail(&error), |()| ExitCode::SUCCESS);
    }
    if alias::is_called(alias::ETCDCTL) {
        return balsactl::main_with(|value| balsa_schema::protobuf::to_value(value).ok());
    }
    if let Some(version) = alias::requested_version() {
        println!("{version}");
        return ExitCode::SUCCESS;
    }
    if alias::component().is_some() {
        sandbox::envtest::exit_with_parent();
    }
    // Both TLS and tests may have chosen the provider already; the first choice stands.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let cli = match parse() {
        Ok(cli) => cli,
        Err(error) => return fail(&error),
    };
    up::preflight::raise_open_files();
    let runtime = match runtime::builder().build() {
        Ok(runtime) => runtime,
        Err(error) => return fail(&anyhow::Error::new(error).context("start the async runtime")),
    };
    runtime.block_on(run(cli.verb)).unwrap_or_else(|error| fail(&error))
}

fn command() -> clap::Command {
    // As in Go, the last value of a flag counts.
    up::config::declare(Cli::command().args_override_self(true))
}

/// Exits with a message that has all that is wrong with the command line. An error is one of the configuration file.
fn parse() -> Result<Cli> {
    let words = balsa_store::args::with_two_dashes(alias::command_line().into_iter());
    let mut words = if takes_underscores(&words) { with_dashes(words.into_iter()) } else { words };
    let without_overruled = |store| environment::without_overruled(store, words.iter().cloned());
    let command = command().mut_subcommand("store", without_overruled);
    environment_file::load(&command)?;
    if let Some(data_dir) =
        up::config::line::machine_of(&command, &words, Path::new(up::config::DEFAULT_FILE))
    {
        upgrade::launch::hand_over(data_dir, &words)?;
    }
    if is_trial() {
        words.pop();
    }
    let words = up::config::expand(&command, words, Path::new(up::config::DEFAULT_FILE))?;
    Ok(complaints::parse(command, words).unwrap_or_else(|error| error.exit()))
}

/// Whether an upgrade or a change of settings asks if this program could start with the line.
fn is_trial() -> bool {
    let words = Vec::from_iter(std::env::args_os());
    std::env::var_os(upgrade::TRIAL).is_some()
        && matches!(&words[..], [_, verb, .., last] if (verb == "up" || verb == "join") && last == "--help")
}

/// As the stock components of Kubernetes do.
fn takes_underscores(words: &[OsString]) -> bool {
    let parts = ["apiserver", "controllers", "cloud-controllers", "scheduler", "nodeagent"];
    words.get(1).is_some_and(|verb| parts.iter().any(|part| verb == part))
}

fn fail(error: &anyhow::Error) -> ExitCode {
    eprintln!("balsa: {error:#}");
    if error.is::<machines::state::Removed>() {
        ExitCode::from(systemd::NO_RESTART)
    } else {
        ExitCode::FAILURE
    }
}

async fn run(verb: Verb) -> Result<ExitCode> {
    let shutdown = CancellationToken::new();
    match &verb {
        _ if is_trial() => {}
        Verb::Up(args) => upgrade::launch::selected_program(args)?,
        Verb::Join(args) => upgrade::launch::selected_program(&args.up)?,
        _ => {}
    }
    let outcome = match verb {
        Verb::Up(args) if is_trial() => up::trial::run(*args).await,
        Verb::Join(args) if is_trial() => up::trial::run(args.up).await,
        Verb::Check(args) => up::check::run(*args).await,
        Verb::Up(args) => {
            logging::init_machine(&args.log_level, args.log_format);
            shutdown::on_signal(&shutdown)?;
            up::run(*args, shutdown).await
        }
        Verb::Join(args) => {
            logging::init_machine(&args.up.log_level, args.up.log_format);
            shutdown::on_signal(&shutdown)?;
            join::run(*args, shutdown).await
        }
        Verb::Sandbox(args) => return sandbox::run(args).await,
        Verb::At(args) => return sandbox::at::run(args).await,
        Verb::Chaos(command) => return Ok(balsa_experiments::commands::run(command).await),
        Verb::SimulateNodes(args) => sandbox::simulate_nodes::run(args).await,
        Verb::Console(args) => balsa_console::run(args).await,
        Verb::History(command) => balsa_history::run(command).await,
        Verb::Status(args) => status::run(&args).await,
        Verb::SupportBundle(args) => support_bundle::run(&args).await,
        Verb::Node(verb) => node::run(verb).await,
        Verb::Image(args) => image::run(args).await,
        Verb::Upgrade(args) => upgrade::run(args).await,
        Verb::Token(args) => {
            logging::init_for_people("warn");
            token::run(args).await
        }
        Verb::Down(args) => down::run(&args).await,
        Verb::Certs(args) => certs::run(args).await,
        Verb::Config(args) => reconfigure::config::run(args).await,
        Verb::SecretsEncrypt(args) => reconfigure::secrets_encrypt::run(args).await,
        Verb::ImageTar(args) => balsa_nodeagent::image_archive::run(args).map_err(Into::into),
        Verb::Completion { shell } => manual::print_completion(command(), shell),
        Verb::ManPages { folder } => manual::write_man_pages(command(), &folder),
        Verb::Backup(args) => {
            logging::init_for_people("warn");
            backup::run(args).await
        }
        Verb::Restore(args) => {
            logging::init_machine(&args.up.log_level, args.up.log_format);
            restore::run(*args).await
        }
        Verb::Recover(args) => {
            // While the copy of the member replays its log, raft reports harmless refusals of outdated membership changes.
            let level = format!("{},openraft::raft::api::management=off", args.up.log_level);
            logging::init_machine(&level, args.up.log_format);
            restore::recover::run(*args).await
        }
        Verb::Store(args) => components::store::run(*args, when_ready(), shutdown).await,
        Verb::Apiserver(args) => {
            logging::init_kubernetes(&args.common.log);
            shutdown::on_signal(&shutdown)?;
            let (config, standalone) = args.load()?;
            if alias::component().is_some() {
                sandbox::envtest::run_apiserver(config, standalone, shutdown).await
            } else {
                balsa_apiserver::run_apiserver(config, standalone, when_ready(), shutdown)
                    .await
                    .map_err(Into::into)
            }
        }
        Verb::Controllers(args) => {
            logging::init_kubernetes(&args.log);
            shutdown::on_signal(&shutdown)?;
            balsa_controllers::manager::run_controllers(args.load()?, when_ready(), shutdown)
                .await
                .map_err(Into::into)
        }
        Verb::CloudControllers(args) => {
            logging::init_kubernetes(&args.log);
            shutdown::on_signal(&shutdown)?;
            balsa_controllers::manager::run_controllers(args.load()?, when_ready(), shutdown)
                .await
                .map_err(Into::into)
        }
        Verb::Ingress(args) => {
            logging::init_kubernetes(&args.log);
            shutdown::on_signal(&shutdown)?;
            balsa_ingress::run(*args, when_ready(), shutdown).await.map_err(Into::into)
        }
        Verb::Scheduler(args) => {
            logging::init_kubernetes(&args.log);
            shutdown::on_signal(&shutdown)?;
            balsa_scheduler::run_scheduler(args.into_config()?, when_ready(), shutdown)
                .await
                .map_err(Into::into)
        }
        Verb::Nodeagent { args, supervision } if supervision.is_on() => {
            shutdown::on_signal(&shutdown)?;
            supervision.run(*args, shutdown).await
        }
        Verb::Nodeagent { args, .. } => {
            logging::init_json("info");
            shutdown::on_signal(&shutdown)?;
            balsa_nodeagent::run::run_node(components::node::config(*args)?, when_ready(), shutdown)
                .await
                .map_err(Into::into)
        }
    };
    outcome.map(|()| ExitCode::SUCCESS)
}

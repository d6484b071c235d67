//! The child's side: `balsa nodeagent` as `balsa up` starts it.

use std::ffi::OsString;
use std::fs::File;
use std::os::fd::AsFd;
use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::ValueEnum;
use nix::sys::prctl;
use nix::sys::signal::Signal;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::{READY, STARTED};
use crate::cli::logging::{self, Format};
use crate::cluster::settings::Settings;
use crate::components::node;
use crate::host::lock::lock_with_pid;

// The hidden flags with which `balsa up` starts its node agent.
#[derive(Debug, clap::Args)]
pub struct Supervision {
    #[arg(long, hide = true)]
    supervised_pid_file: Option<PathBuf>,
    #[arg(long, hide = true, requires = "supervised_pid_file")]
    supervised_log_level: Option<String>,
    #[arg(long, hide = true, requires = "supervised_pid_file")]
    supervised_log_format: Option<Format>,
    #[arg(long, hide = true, requires = "supervised_pid_file")]
    supervised_metrics_address: Option<std::net::IpAddr>,
}

impl Supervision {
    pub(super) fn words(Settings { layout, args, state }: &Settings) -> Vec<OsString> {
        let mut pid_file = OsString::from("--supervised-pid-file=");
        pid_file.push(layout.nodeagent_pid_file());
        let format = args.log_format.to_possible_value().expect("no format is skipped");
        let level = format!("--supervised-log-level={}", args.log_level);
        let mut words =
            vec![pid_file, level.into(), format!("--supervised-log-format={}", format.get_name()).into()];
        if state.cluster.exposes_metrics {
            words.push(format!("--supervised-metrics-address={}", state.place.address).into());
        }
        words
    }

    pub fn is_on(&self) -> bool {
        self.supervised_pid_file.is_some()
    }

    /// An error goes to the parent, which prints it.
    pub async fn run(self, args: node::Args, shutdown: CancellationToken) -> Result<()> {
        let reports = attach().context("report to balsa up, which alone may give --supervised-pid-file")?;
        let level = self.supervised_log_level.as_deref().unwrap_or("info");
        logging::init_machine(level, self.supervised_log_format.unwrap_or(Format::Auto));
        if let Err(error) = self.serve(args, &reports, shutdown).await {
            reports.send(format!("{error:#}").as_bytes()).map_err(|_| error)?;
        }
        // Dropping the runtime would wait for threads that a volume has blocked.
        std::process::exit(0)
    }

    async fn serve(self, args: node::Args, reports: &UnixDatagram, stop: CancellationToken) -> Result<()> {
        let path = self.supervised_pid_file.unwrap_or_default();
        let lock =
            lock_with_pid(&path)?.with_context(|| format!("another node agent holds {}", path.display()))?;
        // The kernel releases it with the ports, when the process has ended.
        std::mem::forget(lock);
        if let Some(address) = self.supervised_metrics_address {
            balsa_base::task::spawn(balsa_network::metrics_port::serve(address));
        }
        let (ready, is_ready) = oneshot::channel();
        let report = async {
            if is_ready.await.is_ok() {
                reports.send(READY.as_bytes()).context("report to balsa up")?;
            }
            anyhow::Ok(())
        };
        let run = async {
            anyhow::Ok(
                balsa_nodeagent::run::run_node(node::config(args)?.with_graceful_shutdown(), ready, stop)
                    .await?,
            )
        };
        tokio::try_join!(run, report).map(drop)
    }
}

/// Ties this process's life to its parent's, and moves the socket away from standard input, which children would inherit.
#[expect(clippy::disallowed_methods, reason = "/dev/null does not wait for a disk")]
fn attach() -> Result<UnixDatagram> {
    prctl::set_pdeathsig(Signal::SIGKILL)?;
    // The name that `top` shows would be "exe".
    prctl::set_name(c"balsa-nodeagent")?;
    let reports = UnixDatagram::from(std::io::stdin().as_fd().try_clone_to_owned()?);
    nix::unistd::dup2_stdin(File::open("/dev/null")?)?;
    // This fails if the parent died before the signal was set.
    reports.send(STARTED.as_bytes())?;
    Ok(reports)
}

//! `balsa upgrade` moves machines to a new binary, or back.
//! See `docs/adr/0036-upgrades.md`.
//!
//! ```text
//!  one ──────────────────────────┐                                  ┌─► duty: restarts the process
//!  all ──signed order──► duty ───┴─► steps ──► programs (selection) ┴─► launch: each subcommand runs the selected program
//! ```
//! [`plan`] decides which machine may restart, and [`crate::cluster::operation_lock`] keeps two commands apart.

mod all;
pub mod duty;
mod earlier;
pub mod launch;
mod one;
mod plan;
mod programs;
mod steps;
pub mod transfer;
mod way_back;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};

pub use programs::Programs;
pub use steps::TRIAL;

use crate::cluster::machines::digest::Digest;
use crate::cluster::machines::upgrade_order::Progress;
use crate::cluster::machines::{Admin, State};
use crate::cluster::status::facts::Facts;
use crate::cluster::status::{parse_timeout, survey};
use crate::host::layout::Layout;
use crate::host::process::Process;
use plan::Goal;

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// This path still opens the running program after a package has replaced its file.
const OWN_PROGRAM: &str = "/proc/self/exe";
/// A fault that passes within this time, such as an election, does not stop an upgrade.
const GRACE: Duration = Duration::from_secs(30);

#[derive(Debug, clap::Args)]
pub struct Args {
    /// Data directory of this machine, as given to `balsa up` or `balsa join`.
    #[arg(long, default_value = "/var/lib/balsa")]
    data_dir: PathBuf,

    /// Act on all machines, one by one. Run it on a control plane, from which the others download the binary.
    #[arg(long)]
    all: bool,

    /// Roll back an unfinished upgrade to the previous binary.
    #[arg(long, conflicts_with = "finish")]
    back: bool,

    /// Make the upgrade permanent: delete the previous binary, and let the store use new formats.
    #[arg(long)]
    finish: bool,

    /// Act on this machine while it is stopped, without checking the cluster or the settings.
    #[arg(long, conflicts_with_all = ["all", "back"])]
    offline: bool,

    /// Upgrade nothing, but keep the binary that runs now. The installers use it, because 0.1 does not keep itself.
    #[arg(long, hide = true, conflicts_with_all = ["all", "back", "finish", "offline"])]
    keep_running: bool,

    /// How long each machine may take to download the binary, or to restart and catch up.
    #[arg(long, default_value = "5m", value_parser = parse_timeout)]
    timeout: Duration,
}

/// One run of the command.
struct Upgrade {
    layout: Layout,
    state: State,
    programs: Programs,
    goal: Goal,
    timeout: Duration,
}

pub async fn run(args: Args) -> Result<()> {
    let goal = match args {
        Args { back: true, .. } => Goal::Back,
        Args { finish: true, .. } => Goal::Finish,
        Args { .. } => Goal::Forward,
    };
    let layout = Layout::under(&args.data_dir)?;
    if args.keep_running {
        return keep_running(&layout).await;
    }
    let upgrade = &Upgrade {
        state: State::load(&layout)?,
        programs: Programs::of(&layout),
        layout,
        goal,
        timeout: args.timeout,
    };
    if args.offline {
        return one::run_offline(upgrade).await;
    }
    if goal == Goal::Forward || upgrade.programs.selection()?.has_gone_back {
        // An interrupted command may have left the process in the middle of its restart.
        drop(
            crate::host::retry::retry(survey::PATIENCE, async || {
                Process::find(&upgrade.layout)?.context("stopped")
            })
            .await,
        );
    }
    let process = Process::find(&upgrade.layout)?;
    match process {
        Some(process) if earlier::is_run_by(&process).await? => earlier::leave(upgrade, &process).await?,
        _ if goal == Goal::Back && upgrade.programs.selection()?.has_earlier_previous() => {
            earlier::go_back(upgrade, process.as_ref()).await?;
        }
        _ if args.all => all::run(upgrade, &Admin::open(&args.data_dir)?).await?,
        _ => one::run(upgrade, process.as_ref()).await?,
    }
    if goal == Goal::Forward && upgrade.programs.selection()?.previous.is_some() {
        let command = if args.all { "balsa upgrade --all" } else { "balsa upgrade" };
        println!("to go back: {command} --back; once all is well: {command} --finish");
    }
    if goal == Goal::Back {
        eprintln!(
            "warning: features of the newer release that have no setting have ended too, such as further classes and annotations: see its changelog"
        );
    }
    Ok(())
}

async fn keep_running(layout: &Layout) -> Result<()> {
    // A machine that runs with --only takes no part in upgrades.
    let Ok(Some(process)) = Process::find(layout) else { return Ok(()) };
    if earlier::is_run_by(&process).await? {
        return Ok(());
    }
    let programs = Programs::of(layout);
    let _files = programs.lock_patiently(GRACE).await?;
    steps::keep_first(&programs, &process).await
}

impl Upgrade {
    /// Returns facts that pass `check`.
    async fn require(&self, check: impl Fn(&Facts) -> Result<()>) -> Result<Facts> {
        self.survey_until(GRACE.min(self.timeout), check)
            .await
            .context("the upgrade stops here (see balsa status)")
    }

    /// Waits until a machine that was in the state `before` runs `program`, serves, and has caught up.
    async fn await_restart(&self, name: &str, before: &Progress, program: &Digest) -> Result<()> {
        let is_back = |facts: &Facts| plan::check_restarted(facts, name, before, program);
        self.survey_until(self.timeout, is_back).await.with_context(|| {
            format!("the upgrade stops at {name} (read its log; balsa upgrade --back works there even if balsa does not run)")
        })?;
        println!("{name} runs {program:.8} and has caught up");
        Ok(())
    }

    async fn survey_until(&self, timeout: Duration, check: impl Fn(&Facts) -> Result<()>) -> Result<Facts> {
        crate::host::retry::retry(timeout, async || {
            let facts = survey::collect(&self.layout, survey::PATIENCE).await?;
            check(&facts).map(|()| facts)
        })
        .await
    }
}

//! The duty that puts a new version of the cluster's settings into effect, and reports the version that runs.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_base::backoff::Backoff;
use balsa_base::blocking::in_place;

use super::{flags, trial};
use crate::cluster::duty::DutyContext;
use crate::cluster::machines::shared_config::{Action, Applied, ROUTE, Request, SharedConfig};
use crate::cluster::machines::{State, certificates, protocol};
use crate::cluster::settings::Settings;
use crate::host::part::Part;

/// An attempt may run `balsa check`, so the pause grows.
const RETRY: Backoff = Backoff { first: Duration::from_secs(2), longest: Duration::from_secs(15) };
/// The operator may edit an encryption configuration while the API server runs.
const LOOK_INTERVAL: Duration = Duration::from_secs(60);

pub async fn run(context: DutyContext) -> Result<()> {
    let (mut view, mut is_up) = (context.view.clone(), context.is_up.clone());
    let mut running = context.settings.args.shared.version;
    let mut retry = Duration::ZERO;
    loop {
        let ordered = view.borrow_and_update().orders.config;
        let mut problem = None;
        if ordered > running {
            match adopt(&context, ordered).await {
                Ok(version) => running = version,
                Err(error) => problem = Some(format!("{error:#}")),
            }
        }
        retry = if problem.is_some() { RETRY.after(retry) } else { Duration::ZERO };
        let pause = if problem.is_some() { retry } else { LOOK_INTERVAL };
        context.set_problem(ROUTE, problem);
        let version = is_up.borrow_and_update().then_some(running);
        let applied = Applied { version, terms: context.settings.terms() };
        context.change_report(|report| report.config = Some(applied));
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            Ok(()) = view.changed() => {}
            Ok(()) = is_up.changed() => {}
        }
    }
}

/// Fails if a part of this machine would not start with the cluster's settings in `settings`. Blocks.
pub fn check(settings: &Settings) -> Result<()> {
    tokio::runtime::Handle::current().block_on(trial::try_settings(&settings.args.shared))
}

/// Returns the version that runs now. Does not return if the process restarts.
async fn adopt(context: &DutyContext, ordered: u64) -> Result<u64> {
    let layout = &context.settings.layout;
    if SharedConfig::load(layout)?.version < ordered {
        let request = Request::new(&State::load(layout)?.cluster, Action::Read);
        let fetched = protocol::call::<SharedConfig>(&context.service, ROUTE, &request).await;
        fetched.context("the cluster's settings cannot be fetched")?.install(layout)?;
    }
    let next = context.settings.with_shared(SharedConfig::load(layout)?)?;
    let shared = &next.args.shared;
    ensure!(
        shared.version >= ordered,
        "it lacks the cluster's newest settings: repeat the last balsa config command"
    );
    if in_place(|| needs_restart(&context.settings, &next)) {
        ensure!(
            next.args.only.is_empty(),
            "the cluster's settings have changed: restart all processes of balsa up --only"
        );
        trial::try_settings(shared).await.context("it does not restart with the cluster's new settings")?;
        println!("restarting the components with the cluster's new settings; containers keep running");
        context.restart.cancel();
        return std::future::pending().await;
    }
    State::change(layout, |state| {
        // `with_shared` has read the same fields.
        if let Ok(cluster) = shared.applied_to(&state.cluster) {
            state.cluster = cluster;
        }
    })?;
    certificates::write_kubeconfigs(layout)?;
    Ok(shared.version)
}

fn needs_restart(running: &Settings, next: &Settings) -> bool {
    let is_changed =
        |part: Part| running.has(part) && flags::words(running, part) != flags::words(next, part);
    Part::ALL.into_iter().any(is_changed)
        || running.args.shared.keyring != next.args.shared.keyring
        || (running.state.identity.role.is_control_plane() && running.state.cluster != next.state.cluster)
}

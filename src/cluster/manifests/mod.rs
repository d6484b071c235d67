//! Applies a control plane's folder of manifests, keeps it applied, and prunes the objects of removed files.
//!
//! An object is changed only if it has a [`claim`]. It is deleted only if it is also in this machine's [`ledger`], no
//! other control plane holds it, and the whole folder was applied without an error.

mod claim;
mod cluster;
pub mod folder;
mod ledger;
mod limits;
pub mod manifest;
mod round;

use anyhow::Result;
use tokio::time::{Instant, sleep, timeout_at};

use crate::cluster::duty::DutyContext;
use crate::cluster::machines::folder_watch::FolderWatch;
use round::{Outcome, Reconciler};

pub async fn run(context: DutyContext) -> Result<()> {
    let (layout, state) = (&context.settings.layout, &context.settings.state);
    if !state.identity.role.is_control_plane() || !state.cluster.applies_manifests {
        return Ok(());
    }
    // A folder that was in use is not created again, because it would look as if its files had been removed.
    if matches!(crate::host::presence::exists(&layout.applied_file()), Ok(false))
        && let Err(error) =
            tokio::fs::DirBuilder::new().recursive(true).mode(0o700).create(layout.apply_dir()).await
    {
        tracing::warn!(%error, "cannot create {}", layout.apply_dir().display());
    }
    let mut reconciler = Reconciler::new(context.settings.clone());
    let (mut pause, mut reported) = (limits::RETRY.first, Vec::new());
    loop {
        let outcome =
            reconciler.round().await.unwrap_or_else(|error| Outcome::Failed(vec![format!("{error:#}")]));
        let (next, errors) = match outcome {
            Outcome::Unsettled => {
                pause = limits::RETRY.first;
                sleep(limits::SETTLE).await;
                continue;
            }
            Outcome::PruneAt(time) => (time, Vec::new()),
            Outcome::Done => (Instant::now() + limits::RESYNC, Vec::new()),
            Outcome::Failed(errors) => (Instant::now() + pause, errors),
        };
        // One failure is normal: a custom resource must wait until its CRD is served.
        let is_first_failure = !errors.is_empty() && pause == limits::RETRY.first;
        pause = if errors.is_empty() { limits::RETRY.first } else { limits::RETRY.after(pause) };
        if !is_first_failure && errors != reported {
            report(&context, &errors);
            reported = errors;
        }
        if wait_for_change(&context, &mut reconciler, next).await? {
            pause = limits::RETRY.first;
            sleep(limits::SETTLE).await;
        }
    }
}

/// Returns false at the deadline.
async fn wait_for_change(
    context: &DutyContext,
    reconciler: &mut Reconciler,
    deadline: Instant,
) -> Result<bool> {
    let layout = &context.settings.layout;
    // The watch of the parent notices that the folder itself is moved or replaced.
    let mut folders = vec![layout.data_dir.clone(), layout.apply_dir()];
    folders.extend_from_slice(&reconciler.listing.subfolders);
    let mut watch = FolderWatch::new(folders);
    while !reconciler.has_changed().await? {
        if timeout_at(deadline, watch.changed()).await.is_err() {
            return Ok(false);
        }
    }
    Ok(true)
}

fn report(context: &DutyContext, errors: &[String]) {
    let folder = context.settings.layout.apply_dir();
    let mut problem = format!("{} has errors, and pruning waits until they are fixed:", folder.display());
    for (position, error) in errors.iter().enumerate() {
        tracing::warn!(folder = %folder.display(), error, "cannot apply a manifest");
        if position < limits::REPORTED_ERRORS {
            problem += &format!("\n    {:.*}", limits::REPORTED_CHARS, error.replace(char::is_control, " "));
        }
    }
    if errors.len() > limits::REPORTED_ERRORS {
        problem += &format!("\n    the log has {} more", errors.len() - limits::REPORTED_ERRORS);
    }
    context.set_problem("manifests", (!errors.is_empty()).then_some(problem));
}

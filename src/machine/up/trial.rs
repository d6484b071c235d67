//! The trial run of an upgrade: checks that this program could start with the settings of a running machine.
//!
//! The components read their certificates, and this release may add some. So the trial prepares a copy of `pki/`.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use super::flags;
use crate::cluster::machines::certificates;
use crate::cluster::settings::{Args, Settings};
use crate::cluster::upgrade::Programs;
use crate::host::layout::Layout;
use crate::host::part::Part;
use crate::host::presence::if_found;

/// The upgrade that asks holds the lock of `programs/`.
pub fn run(args: Args) -> Result<()> {
    let mut settings = Settings::resolve(args)?;
    let scratch = Layout { data_dir: Programs::of(&settings.layout).trial_dir() };
    let real = std::mem::replace(&mut settings.layout, scratch);
    let clear = || if_found(fs::remove_dir_all(&settings.layout.data_dir));
    clear()?;
    let outcome = check(&settings, &real);
    clear()?;
    outcome
}

fn check(settings: &Settings, real: &Layout) -> Result<()> {
    let Settings { layout, state, .. } = settings;
    // Without its parents: only an upgrade makes `programs/`, which keeps other users away from the keys.
    fs::create_dir(&layout.data_dir).with_context(|| format!("create {}", layout.data_dir.display()))?;
    let lock = crate::host::lock::FilesLock::acquire(real)?;
    copy_tree(&real.pki_dir(), &layout.pki_dir()).context("copy the certificates")?;
    drop(lock);
    state.save(layout)?;
    settings.args.shared.prepare_start(layout)?;
    if state.identity.role.is_control_plane() {
        certificates::sign_own(layout)?;
    }
    certificates::write_kubeconfigs(layout)?;
    Part::ALL.into_iter().try_for_each(|part| flags::check_fully(settings, part))
}

fn copy_tree(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if from.is_dir() {
            copy_tree(&from, &to)?;
        } else if from.is_file() {
            fs::copy(from, to)?;
        }
    }
    Ok(())
}

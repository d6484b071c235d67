//! A directory of links to this binary under upstream's names, as `KUBEBUILDER_ASSETS` expects it.

use std::fs::{self, File};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use sha2::{Digest, Sha256};

use crate::cli::alias;
use crate::host::presence::{exists, if_found};

/// Proves that the directory is ours. It is also the `kubectl` of a machine that has none,
/// because setup-envtest would download upstream's binaries if the directory lacked that name.
pub const MARKER: &str = ".balsa-assets";
const NO_KUBECTL: &str =
    "#!/bin/sh\necho 'kubectl is missing: install it, and run balsa sandbox assets again' >&2\nexit 127\n";

/// Returns the absolute path. Several callers can run at once, also while tests use the directory.
pub fn ensure(dir: Option<PathBuf>) -> Result<PathBuf> {
    let balsa = std::env::current_exe().context("find this binary")?;
    let dir = std::path::absolute(dir.map_or_else(|| default_dir(&balsa), Ok)?)?;
    fill(&dir, &balsa).with_context(|| {
        format!("cannot use {} (balsa sandbox assets DIR chooses another)", dir.display())
    })?;
    Ok(dir)
}

/// Each installed binary has its own.
fn default_dir(balsa: &Path) -> Result<PathBuf> {
    let cache = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let cache = cache.or_else(|| Some(std::env::home_dir()?.join(".cache")));
    let cache = cache.context("this user has no home directory: run balsa sandbox assets DIR")?;
    let digest = format!("{:x}", Sha256::digest(balsa.as_os_str().as_encoded_bytes()));
    Ok(cache.join("balsa/assets").join(&digest[..12]))
}

fn fill(dir: &Path, balsa: &Path) -> Result<()> {
    fs::create_dir_all(dir)?;
    let lock = File::open(dir)?;
    lock.lock()?;
    let marker = dir.join(MARKER);
    if !exists(&marker)? {
        ensure!(dir.read_dir()?.next().is_none(), "it is not empty");
        fs::write(&marker, NO_KUBECTL)?;
        fs::set_permissions(&marker, fs::Permissions::from_mode(0o755))?;
    }
    for name in alias::COMPONENTS.map(|(name, _)| name).into_iter().chain([alias::ETCDCTL]) {
        link(&dir.join(name), balsa)?;
    }
    link(&dir.join("kubectl"), &installed_kubectl().unwrap_or(marker))
}

fn link(path: &Path, target: &Path) -> Result<()> {
    let old = if_found(path.read_link()).with_context(|| format!("{} is not a link", path.display()))?;
    if old.as_deref() != Some(target) {
        let new = path.with_file_name(".new-link");
        if_found(fs::remove_file(&new))?;
        symlink(target, &new)?;
        fs::rename(new, path)?;
    }
    Ok(())
}

fn installed_kubectl() -> Option<PathBuf> {
    std::env::split_paths(&std::env::var_os("PATH")?)
        .filter(|dir| dir.is_absolute() && !dir.join(MARKER).exists())
        .map(|dir| dir.join("kubectl"))
        .find(|path| path.is_file())
}

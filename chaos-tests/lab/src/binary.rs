//! Finds the binaries under test.

use std::path::PathBuf;

use anyhow::{Context, Result};

/// A binary of this project: from `BALSA_BIN_DIR`, or beside the running test.
pub fn binary(name: &str) -> Result<PathBuf> {
    if let Some(dir) = std::env::var_os("BALSA_BIN_DIR") {
        let path = PathBuf::from(dir).join(name);
        if path.exists() {
            return Ok(path);
        }
        // The directory may hold a release, which ships without the lab.
        anyhow::ensure!(name == "lab", "{} is not there: build it with cargo build --bins", path.display());
    }
    let own = std::env::current_exe().context("find the running test's own path")?;
    // target/debug/deps/<test> or target/debug/<bin>
    let found = own.ancestors().skip(1).take(2).map(|dir| dir.join(name)).find(|path| path.exists());
    found
        .with_context(|| format!("{name} is not built: cargo build --workspace --bins, or set BALSA_BIN_DIR"))
}

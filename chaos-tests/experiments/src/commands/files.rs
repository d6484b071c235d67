//! The input and output that the subcommands share.

use std::fs::File;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use balsa_history::output::harmless;
use serde_json::Value;
use tokio::signal::unix::{SignalKind, signal};

/// A history is judged in memory.
const INPUT_BYTES: u64 = 512 << 20;

#[derive(clap::Args)]
pub struct Reports {
    /// Directory in which each run gets a subdirectory with report.html and junit.xml
    #[arg(long, value_name = "DIR", default_value = "chaos-runs")]
    pub out: PathBuf,
}

/// `-` means standard input.
pub fn read(path: &Path) -> Result<String> {
    let (mut text, failed) = (String::new(), || format!("read {}", path.display()));
    let input: Box<dyn Read> = if path == "-" {
        Box::new(std::io::stdin())
    } else {
        Box::new(File::open(path).with_context(failed)?)
    };
    input.take(INPUT_BYTES).read_to_string(&mut text).with_context(failed)?;
    ensure!(
        (text.len() as u64) < INPUT_BYTES,
        "{} is too large: the limit is {} MiB",
        path.display(),
        INPUT_BYTES >> 20
    );
    Ok(text)
}

/// Prints text from the cluster without its control characters. A closed pipe does not end the run.
pub fn say(text: &str) {
    text.lines().try_for_each(|line| writeln!(std::io::stdout(), "{}", harmless(line))).ok();
}

/// Reads YAML or JSON, without its empty documents.
pub fn documents(path: &Path) -> Result<Vec<Value>> {
    let documents: Vec<Value> = balsa_base::yaml::documents(read(path)?.as_bytes())?;
    Ok(documents.into_iter().filter(|document| !document.is_null()).collect())
}

/// Each call of the result waits for a SIGINT or SIGTERM.
pub fn signals() -> Result<impl AsyncFnMut()> {
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    Ok(async move || tokio::select! { _ = interrupt.recv() => {}, _ = terminate.recv() => {} })
}

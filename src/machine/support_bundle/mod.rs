//! `balsa support-bundle` writes this machine's status, logs, versions and network rules into one archive.
//!
//! The bundle is built from what is known to be safe: listed commands, listed [`fields`], and the listed [`phrases`] of messages.
//! All of it then passes through [`redact`]. A source that fails or hangs is noted in `missing.txt`, so the command also works
//! while the cluster is down.

#![expect(clippy::disallowed_methods, reason = "a command: no server shares its threads")]

mod fields;
mod host;
mod logs;
mod objects;
mod phrases;
mod redact;
mod settings;
mod status;

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::Timestamp;

use crate::host::layout::Layout;
use redact::Redactor;

#[derive(Debug, clap::Args)]
#[group(id = "support-bundle")]
pub struct Args {
    /// Data directory of this machine, as given to `balsa up` or `balsa join`.
    #[arg(long, default_value = "/var/lib/balsa")]
    pub data_dir: PathBuf,

    /// Archive to create. It must not exist [default: balsa-support-TIME.tar.gz]
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,

    /// File with Balsa's log, or - for standard input. Default: the file that the running Balsa logs to, or else the journal.
    #[arg(long, value_name = "FILE")]
    log: Option<PathBuf>,

    /// Give up on a command or an API request after this time.
    #[arg(long, default_value = "15s", value_parser = crate::cluster::status::parse_timeout)]
    timeout: Duration,

    /// The value of `--config`, which `up::config` declares.
    #[arg(from_global)]
    machine_config: Option<PathBuf>,
}

/// A path in the archive, and its text or the reason why there is none.
type Entry = (String, Result<String>);

pub async fn run(args: &Args) -> Result<()> {
    let layout = Layout::under(&args.data_dir)?;
    let stem = format!("balsa-support-{}", Timestamp::now().strftime("%Y%m%dT%H%M%SZ"));
    let path = std::path::absolute(args.output.clone().unwrap_or_else(|| format!("{stem}.tar.gz").into()))?;
    ensure!(path.symlink_metadata().is_err(), "{} exists: name a new file with --output", path.display());
    let unwritable = || format!("cannot write {}: choose another place with --output", path.display());
    let folder = path.parent().unwrap_or(Path::new("/"));
    // Fails early, and leaves nothing behind if the collection is interrupted.
    tempfile::tempfile_in(folder).with_context(unwritable)?;
    if let Err(error) = crate::cluster::machines::State::load(&layout) {
        eprintln!("balsa: warning: {error:#}");
    }

    let redactor = Redactor::new(settings::known_secrets(&layout));
    let (mut entries, objects) = tokio::join!(
        host::collect(&layout, args.log.as_deref(), args.timeout),
        objects::collect(&layout, args.timeout)
    );
    entries.extend(objects);
    let config_file =
        args.machine_config.as_deref().unwrap_or(Path::new(crate::machine::up::config::DEFAULT_FILE));
    entries.extend(settings::collect(&layout, config_file));

    let file = tempfile::NamedTempFile::with_prefix_in(".balsa-support-", folder).with_context(unwritable)?;
    write(file.as_file(), &stem, &entries, &redactor).with_context(unwritable)?;
    file.persist_noclobber(&path).with_context(unwritable)?;
    let missing = entries.iter().filter(|(_, text)| text.is_err()).count();
    println!("wrote {}", path.display());
    println!("{} items were collected; missing.txt explains the other {missing}", entries.len() - missing);
    if let Some((_, Err(error))) = entries.iter().find(|(name, _)| name == host::OWN_LOG) {
        eprintln!("balsa: warning: the bundle lacks Balsa's log: {error:#}");
    }
    println!(
        "It has no Secrets, ConfigMaps, key files, or commands and environments of pods. Messages are cut down to known phrases."
    );
    println!("It has names, labels, addresses, paths and firewall rules: read it before you share it.");
    Ok(())
}

fn write(file: &File, stem: &str, entries: &[Entry], redactor: &Redactor) -> Result<()> {
    let mut tar = tar::Builder::new(GzEncoder::new(file, Compression::default()));
    let mut append = |name: &str, text: &str| {
        let text = redactor.clean(text);
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(Timestamp::now().as_second().unsigned_abs());
        tar.append_data(&mut header, format!("{stem}/{name}"), text.as_bytes())
    };
    let mut missing = String::new();
    for (name, text) in entries {
        match text {
            Ok(text) => append(name, text)?,
            Err(error) => missing += &format!("{name}: {error:#}\n"),
        }
    }
    append("missing.txt", &missing)?;
    Ok(tar.into_inner()?.finish()?.sync_all()?)
}

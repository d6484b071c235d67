//! `snapshot save`: streams a snapshot of one server into a file, and checks its hash on the way.
//!
//! The file appears under its name only when it is whole and synced.

use std::fs::File;
use std::io::{IsTerminal, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use balsa_base::atomic_file;
use balsa_store::snapshot_file::history;
use balsa_store::snapshot_file::seal::SEAL_BYTES;
use balsa_wire::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use balsa_wire::etcd::etcdserverpb::{SnapshotRequest, SnapshotResponse};
use sha2::{Digest, Sha256};
use tonic::Streaming;

use crate::failure::{BAD_ARGS, ERROR, Failure, IO};
use crate::flags::Flags;
use crate::{connect, say};

#[derive(Debug, clap::Args)]
pub struct Args {
    /// Path of the snapshot file
    filename: Vec<PathBuf>,
    /// Include the archive. `snapshot restore` brings it back, and etcd ignores it
    #[arg(long)]
    with_archive: bool,
}

pub async fn run(flags: &Flags, args: Args) -> Result<(), Failure> {
    let [path] = &args.filename[..] else {
        return Err(Failure::bad_args("snapshot save expects one argument <filename>"));
    };
    let [endpoint] = &flags.endpoints[..] else {
        let text = format!(
            "snapshot must be requested to one selected node, not multiple [{}]",
            flags.endpoints.join(" ")
        );
        return Err(Failure::new(BAD_ARGS, text));
    };
    atomic_file::check_replaceable(path)
        .map_err(|error| Failure::error(format!("could not save to {}: {error}", path.display())))?;
    // Its target may be an earlier backup, or on a disk that is not mounted.
    if path.is_symlink() {
        return Err(Failure::error(format!("{} is a link: name the file itself", path.display())));
    }
    let partial = path.with_added_extension("part");
    let mut file = create_anew(&partial)
        .map_err(|error| io_failure(&format!("could not open {}", partial.display()), &error))?;
    let mut unfinished = Unfinished(Some(&partial));
    let version = fetch(flags, endpoint, &args, &mut file).await?;
    unfinished.0.take();
    atomic_file::commit(&partial, path).map_err(|error| {
        io_failure(&format!("could not rename {} to {}", partial.display(), path.display()), &error)
    })?;
    say(format!("Snapshot saved at {}\n", path.display()))?;
    if version.is_empty() { Ok(()) } else { say(format!("Server version {version}\n")) }
}

/// Replaces what a killed run has left, and does not follow a link.
fn create_anew(partial: &Path) -> std::io::Result<File> {
    atomic_file::check_replaceable(partial)?;
    match std::fs::remove_file(partial) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
        _ => File::options().write(true).create_new(true).mode(0o600).open(partial),
    }
}

/// Removes the file if its download fails or is cancelled.
struct Unfinished<'a>(Option<&'a Path>);

impl Drop for Unfinished<'_> {
    fn drop(&mut self) {
        // If it stays, the next snapshot of this name replaces it.
        let _ = self.0.map(std::fs::remove_file);
    }
}

fn io_failure(what: &str, error: &std::io::Error) -> Failure {
    Failure::new(IO, format!("{what} ({error})"))
}

/// The server's storage version; empty of a server older than 3.6.
async fn fetch(flags: &Flags, endpoint: &str, args: &Args, file: &mut File) -> Result<String, Failure> {
    let mut client =
        MaintenanceClient::new(connect::one(flags, endpoint).await?).max_decoding_message_size(usize::MAX);
    let mut request = tonic::Request::new(SnapshotRequest {});
    if args.with_archive {
        request.metadata_mut().insert(history::METADATA, 1.into());
    }
    let (metadata, chunks, _) = client.snapshot(request).await?.into_parts();
    if args.with_archive && !metadata.contains_key(history::METADATA) {
        return Err(Failure::error(
            "this server is an etcd or an older Balsa, and has no archive: leave out --with-archive",
        ));
    }
    let version = receive(chunks, file).await?;
    file.sync_all().map_err(|error| io_failure("could not sync the snapshot", &error))?;
    Ok(version)
}

/// Writes what comes. The last message is the hash of all others, and is checked.
async fn receive(mut chunks: Streaming<SnapshotResponse>, file: &mut File) -> Result<String, Failure> {
    let mut progress = Progress::default();
    let mut hash = Sha256::new();
    let mut held: Option<SnapshotResponse> = None;
    let mut version = String::new();
    while let Some(chunk) = chunks.message().await.map_err(Failure::from)? {
        file.write_all(&chunk.blob).map_err(|error| io_failure("could not write the snapshot", &error))?;
        progress.show(&chunk);
        if let Some(before) = held.replace(chunk) {
            hash.update(&before.blob);
            version = before.version;
        }
    }
    progress.end();
    let seal = held.map(|last| last.blob).unwrap_or_default();
    if seal.len() as u64 != SEAL_BYTES || seal[..] != hash.finalize()[..] {
        return Err(Failure::new(ERROR, "the snapshot came without its sha256, or damaged: ask again"));
    }
    Ok(version)
}

/// Bytes so far, on a terminal only.
#[derive(Default)]
struct Progress {
    received_bytes: u64,
    shown_percent: Option<u64>,
}

impl Progress {
    fn show(&mut self, chunk: &SnapshotResponse) {
        self.received_bytes += chunk.blob.len() as u64;
        let total = self.received_bytes + chunk.remaining_bytes;
        let percent = self.received_bytes * 100 / total.max(1);
        if std::io::stderr().is_terminal() && self.shown_percent != Some(percent) {
            self.shown_percent = Some(percent);
            eprint!("\r{percent:>3} % of {total} bytes");
        }
    }

    fn end(&self) {
        if self.shown_percent.is_some() {
            eprintln!();
        }
    }
}

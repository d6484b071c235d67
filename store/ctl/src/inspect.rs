//! `inspect` summarizes a data directory without a server, and changes no file.
//!
//! The state reaches the disk long after the log, so the entries that it lacks are replayed in memory first.

mod overlay;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use self::overlay::Overlay;
use super::failure::{BAD_ARGS, Failure};
use super::flags::{Flags, Format};
use super::say;
use balsa_base::causes::with_causes;
use balsa_store::apply::{Applier, ApplyOptions, applier};
use balsa_store::backend::{Backend, BackendError, Column, RocksBackend};
use balsa_store::consensus::wal::look::{self, EntryLook, Look};
use balsa_store::data_dir;
use balsa_store::mvcc::load::{self, Loaded};
use balsa_wire::archive::StatusResponse;

/// The shortest lease changes no figure that is printed.
const REPLAY_OPTIONS: ApplyOptions = ApplyOptions { min_lease_ttl_seconds: 1 };

#[derive(Debug, clap::Args)]
pub struct Args {
    /// The store's `--data-dir`
    #[arg(value_name = "DATA_DIR")]
    data_dir: PathBuf,
    /// Print up to this many of the newest Raft log entries
    #[arg(long, default_value_t = 10)]
    entries: usize,
}

/// What the state says of itself.
struct State {
    /// Of the state on disk. The fields below include the replayed entries.
    applied_index: u64,
    replayed_entries: u64,
    revision: i64,
    compact_revision: i64,
    keys: usize,
    leases: usize,
    level: u32,
    archive: StatusResponse,
    quarantine: Option<String>,
    members: Vec<(u64, String)>,
}

pub fn run(flags: &Flags, args: &Args) -> Result<(), Failure> {
    data_dir::check(&args.data_dir).map_err(|error| unreadable(&args.data_dir, &error))?;
    let member = args.data_dir.join("member");
    let quarantine =
        balsa_store::repair::quarantine_cause(&args.data_dir).map_err(|error| unreadable(&member, &error))?;
    let log = look::look(&member.join("wal")).map_err(|error| unreadable(&member, &error))?;
    let state =
        state(&member.join("state"), &log, quarantine).map_err(|error| unreadable(&member, &error))?;
    let entries = log.last(args.entries);
    match flags.format() {
        Format::Json => say(json(&log, &state, &entries))?,
        _ => say(text(&log, &state, &entries))?,
    }
    // A running member may have been writing at that place.
    let is_lasting = |damage: &String| {
        look::look(&member.join("wal")).is_ok_and(|again| again.damage().as_ref() == Some(damage))
    };
    match log.damage().filter(is_lasting) {
        Some(damage) => Err(Failure::error(format!(
            "the raft log is damaged: {damage}; the figures above lack what follows"
        ))),
        None => Ok(()),
    }
}

fn unreadable(member: &Path, error: &dyn std::error::Error) -> Failure {
    Failure::new(BAD_ARGS, format!("{} does not read: {}", member.display(), with_causes(error)))
}

/// Applies the log to its end: the commit index on disk lags, so stopping there would miss acknowledged writes.
fn replay(backend: &Arc<dyn Backend>, log: &Look) -> Result<(), Box<dyn std::error::Error>> {
    let (mut applier, ..) = Applier::open(backend.clone(), REPLAY_OPTIONS)?;
    // The state counts from 1 and the log from 0, so this is the first entry that the state lacks.
    for batch in log.entries_from(applier.applied_index()) {
        applier.apply_entries(&[batch?])?;
    }
    Ok(())
}

fn state(dir: &Path, log: &Look, quarantine: Option<String>) -> Result<State, BackendError> {
    let backend: Arc<dyn Backend> = Arc::new(Overlay::new(Arc::new(RocksBackend::open_read_only(dir)?)));
    let applied_index = applier::applied_index(&*backend)?;
    if let Err(error) = replay(&backend, log) {
        eprintln!("the log is not replayed to its end: {error}");
    }
    let Loaded { version, .. } = load::load(&backend)?;
    let leases = backend.read(|view| {
        let mut cursor = view.cursor(Column::Lease, &[], &[]);
        cursor.seek(&[])?;
        let mut leases = 0;
        while cursor.item().is_some() {
            leases += 1;
            cursor.next()?;
        }
        Ok(leases)
    })?;
    Ok(State {
        applied_index,
        replayed_entries: applier::applied_index(&*backend)? - applied_index,
        revision: version.revision,
        compact_revision: version.compact_revision,
        keys: version.index.len(),
        leases,
        level: version.members.level(),
        archive: backend.read(balsa_store::archive::status)?,
        quarantine,
        members: version.members.iter().map(|member| (member.member_id, member.name.clone())).collect(),
    })
}

fn text(log: &Look, state: &State, entries: &[EntryLook]) -> String {
    let (cluster, member) = log.identity;
    let position = |id: &Option<balsa_store::consensus::types::LogId>| match id {
        Some(id) => format!("{} (term {})", id.index, id.leader_id.term),
        None => "none".into(),
    };
    let vote = match &log.meta.vote {
        Some(vote) => format!("term {} for {:x}", vote.leader_id.term, vote.leader_id.node_id),
        None => "none".into(),
    };
    let range = match log.range() {
        Some(range) => format!("{} to {}", range.start(), range.end()),
        None => "none".into(),
    };
    let mut out = format!(
        "cluster id        {cluster:x}\nmember id         {member:x}\nvote              {vote}\nentries           {range}\n\
         purged up to      {}\ncommitted         {}\napplied           {}\nrevision          {}\ncompact revision  {}\n\
         keys              {}\nleases            {}\nreplayed entries  {}\n",
        position(&log.meta.purged),
        position(&log.meta.committed),
        state.applied_index,
        state.revision,
        state.compact_revision,
        state.keys,
        state.leases,
        state.replayed_entries,
    );
    out.push_str(&format!("cluster version   {}\narchive bytes     {}\n", state.level, state.archive.bytes));
    if let Some(cause) = &state.quarantine {
        out.push_str(&format!("quarantined       {cause}\n"));
    }
    for (id, name) in &state.members {
        out.push_str(&format!("member            {id:x} {name}\n"));
    }
    for EntryLook { index, term, leader, bytes, what } in entries {
        out.push_str(&format!("entry {index}  term {term}  leader {leader:x}  {bytes} bytes  {what}\n"));
    }
    out
}

fn json(log: &Look, state: &State, entries: &[EntryLook]) -> String {
    let (cluster_id, member_id) = log.identity;
    let index = |id: &Option<balsa_store::consensus::types::LogId>| id.as_ref().map(|id| id.index);
    let entries: Vec<_> = entries
        .iter()
        .map(|entry| {
            serde_json::json!({"index": entry.index, "term": entry.term, "leader": entry.leader,
                               "bytes": entry.bytes, "what": entry.what})
        })
        .collect();
    serde_json::json!({
        "cluster_id": cluster_id,
        "member_id": member_id,
        "vote_term": log.meta.vote.as_ref().map(|vote| vote.leader_id.term),
        "first_index": log.range().map(|range| *range.start()),
        "last_index": log.range().map(|range| *range.end()),
        "purged_index": index(&log.meta.purged),
        "committed_index": index(&log.meta.committed),
        "applied_index": state.applied_index,
        "replayed_entries": state.replayed_entries,
        "revision": state.revision,
        "compact_revision": state.compact_revision,
        "keys": state.keys,
        "leases": state.leases,
        "cluster_level": state.level,
        "archive": crate::archive::status::json(&state.archive),
        "quarantine": state.quarantine,
        "entries": entries,
    })
    .to_string()
        + "\n"
}

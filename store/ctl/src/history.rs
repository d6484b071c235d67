//! `history` shows the retained and the archived versions of a key, with their times and writers.
//! On a terminal each version is shown as its difference from the one before.
//!
//! Where the archive has no record, the time comes from `balsa.store.v1.History`, which etcd lacks, and the [`writer`] is inferred.

mod retained;

use std::collections::BTreeMap;

use balsa_wire::archive::ChangesRequest;
use balsa_wire::archive::change::Kind;
use balsa_wire::etcd::mvccpb::KeyValue;
use balsa_wire::store::CommitTimesRequest;
use balsa_wire::store::history_client::HistoryClient;
use base64::Engine;
use bytes::Bytes;
use tonic::Code;

use super::connect::{self, Connection};
use super::failure::{BAD_FEATURE, Failure};
use super::flags::{Flags, Format};
use super::past::{self, Past};
use super::readable::{Readable, ValueFlags, printable};
use super::{raw_word, say, writer};

/// Revisions per question for times.
const TIMES_PER_REQUEST: usize = 1_000;

#[derive(Debug, clap::Args)]
pub struct Args {
    /// The key
    #[arg(value_name = "KEY", value_parser = raw_word::parser())]
    name: String,
    /// Show only this many of the newest versions; 0 shows all
    #[arg(long, default_value_t = 0)]
    limit: usize,
    /// Omit the values
    #[arg(long)]
    keys_only: bool,
    #[command(flatten)]
    values: ValueFlags,
}

/// One version of the key.
#[derive(Debug, Clone, PartialEq)]
struct Change {
    deleted: bool,
    /// False if the archive kept only the writer of a put. `kv` then has only the revision.
    is_complete: bool,
    kv: KeyValue,
    unix_ms: Option<i64>,
    writer: Option<String>,
}

impl Change {
    fn put(kv: KeyValue) -> Change {
        Change { deleted: false, is_complete: true, kv, unix_ms: None, writer: None }
    }

    fn value(&self) -> Option<&[u8]> {
        (self.is_complete && !self.deleted).then_some(&self.kv.value)
    }
}

pub async fn run(flags: &Flags, args: Args) -> Result<(), Failure> {
    let format = flags.format();
    if !matches!(format, Format::Simple | Format::Json) {
        return Err(Failure::new(BAD_FEATURE, "history is printed as simple or json"));
    }
    let connection = connect::any(flags).await?;
    let key = Bytes::from(raw_word::bytes(&args.name));
    let limit = if args.limit == 0 { usize::MAX } else { args.limit };
    let retained = retained::changes(flags, &connection, key.clone()).await?;
    let mut all = retained.into_iter().map(|change| (change.kv.mod_revision, change)).collect();
    add_archived(&mut Past::new(flags, connection.clone()), key, limit, &mut all).await?;
    let mut all: Vec<Change> = all.into_values().rev().collect();
    let shown = limit.min(all.len());
    let mut untimed: Vec<_> = all[..shown].iter_mut().filter(|change| change.unix_ms.is_none()).collect();
    let revisions: Vec<i64> = untimed.iter().map(|change| change.kv.mod_revision).collect();
    match times(flags, connection, &revisions).await? {
        Some(times) => {
            untimed.iter_mut().for_each(|change| change.unix_ms = times.get(&change.kv.mod_revision).copied())
        }
        None => eprintln!("the times are not known: this server keeps none (a stock etcd does not)"),
    }
    if all.is_empty() {
        eprintln!(
            "no version is known: compacted ones are only in the archive; see `balsactl archive status`"
        );
    }
    match format {
        Format::Json => say(json(&all[..shown])),
        _ if args.values.is_pretty(flags) => {
            let readable = args.values.readable(flags);
            (0..shown).try_for_each(|at| say(pretty(&all[at..], args.keys_only, readable)))
        }
        _ => all[..shown].iter().try_for_each(|change| say(simple(change, args.keys_only))),
    }
}

/// Adds the archive's versions, times and writers. It reads one more than `limit`, for the difference from that.
async fn add_archived(
    past: &mut Past<'_>,
    key: Bytes,
    limit: usize,
    all: &mut BTreeMap<i64, Change>,
) -> Result<(), Failure> {
    let mut request = ChangesRequest { key, with_values: true, ..ChangesRequest::default() };
    let mut read = 0;
    while let Some(page) = past.changes(request.clone()).await? {
        read += page.changes.len();
        for archived in page.changes {
            let revision = archived.position.unwrap_or_default().revision;
            let without_value = Change {
                deleted: archived.kind() == Kind::Deleted,
                is_complete: archived.kind() == Kind::Deleted,
                ..Change::put(KeyValue { mod_revision: revision, ..KeyValue::default() })
            };
            let change =
                all.entry(revision).or_insert(archived.after.clone().map_or(without_value, Change::put));
            change.unix_ms = Some(archived.unix_ms);
            change.writer = past::writer(&archived);
            if let Some(before) = archived.before {
                all.entry(before.mod_revision).or_insert(Change::put(before));
            }
        }
        request.from = page.next;
        if page.next.is_none() || read > limit {
            break;
        }
    }
    Ok(())
}

/// Milliseconds since 1970, by revision; `None` if the server has no such service.
async fn times(
    flags: &Flags,
    connection: Connection,
    revisions: &[i64],
) -> Result<Option<BTreeMap<i64, i64>>, Failure> {
    let mut client = HistoryClient::new(connection);
    let mut times = BTreeMap::new();
    for some in revisions.chunks(TIMES_PER_REQUEST) {
        let request = CommitTimesRequest { revisions: some.to_vec() };
        match tokio::time::timeout(flags.command_timeout, client.commit_times(request)).await {
            Ok(Ok(answer)) => times.extend(some.iter().copied().zip(answer.into_inner().unix_ms)),
            Ok(Err(status)) if status.code() == Code::Unimplemented => return Ok(None),
            Ok(Err(status)) => return Err(status.into()),
            Err(_) => return Err(Failure::deadline()),
        }
    }
    times.retain(|_, unix_ms| *unix_ms > 0);
    Ok(Some(times))
}

fn head(change: &Change, writer: Option<&String>) -> String {
    let Change { deleted, is_complete, kv, unix_ms, .. } = change;
    let time = unix_ms.map_or_else(|| "time not known".into(), past::time_text);
    let what = match (deleted, is_complete, kv.lease) {
        (true, ..) => "DELETE".to_owned(),
        (false, false, _) => "PUT  value not kept".to_owned(),
        (false, true, 0) => format!("PUT  version {}", kv.version),
        (false, true, lease) => format!("PUT  version {}  lease {lease:016x}", kv.version),
    };
    format!("revision {}  {time}  {what}{}\n", kv.mod_revision, past::by(writer))
}

fn simple(change: &Change, keys_only: bool) -> String {
    let head = head(change, change.writer.as_ref());
    match change.value().filter(|_| !keys_only) {
        Some(value) => format!("{head}{}\n", String::from_utf8_lossy(value)),
        None => head,
    }
}

/// The first of `versions`, compared with the older one behind it.
fn pretty(versions: &[Change], keys_only: bool, readable: Readable) -> String {
    let change = &versions[0];
    let before = versions.get(1).and_then(Change::value);
    let inferred = || {
        let old = if change.kv.version == 1 { serde_json::Value::Null } else { readable.decode(before?)? };
        Some(printable(writer::of(&old, &readable.decode(change.value()?)?)?.as_bytes()))
    };
    let head = head(change, change.writer.clone().or_else(inferred).as_ref());
    match change.value().filter(|_| !keys_only) {
        Some(value) => head + &readable.difference(before, Some(value)),
        None => head,
    }
}

fn json(changes: &[Change]) -> String {
    let base64 = |bytes: &[u8]| base64::engine::general_purpose::STANDARD.encode(bytes);
    let rows: Vec<_> = changes
        .iter()
        .map(|Change { deleted, is_complete, kv, unix_ms, writer }| {
            serde_json::json!({
                "mod_revision": kv.mod_revision,
                "type": if *deleted { "DELETE" } else { "PUT" },
                "create_revision": is_complete.then_some(kv.create_revision),
                "version": is_complete.then_some(kv.version),
                "lease": is_complete.then_some(kv.lease),
                "value": is_complete.then(|| base64(&kv.value)),
                "time": unix_ms.map(past::time_text),
                "by": writer,
            })
        })
        .collect();
    serde_json::json!({ "history": rows }).to_string() + "\n"
}

//! `diff` shows the changes between two revisions or times, also inside JSON values.
//!
//! Both revisions are listed by key, in pages and without values; values are read of keys that differ alone.

mod listing;

use balsa_wire::etcd::mvccpb::KeyValue;
use base64::Engine;
use bytes::Bytes;
use serde_json::Value;

use self::listing::{Listing, Reader};
use super::connect;
use super::exact_json;
use super::failure::{BAD_FEATURE, Failure};
use super::flags::{Flags, Format};
use super::json_patch::{self, Step};
use super::past::{self, Moment, Past};
use super::readable::{Readable, ValueFlags, printable};
use super::{raw_word, say};

#[derive(Debug, clap::Args)]
pub struct Args {
    /// The older revision, or a time such as 14:05 or "10m ago"
    from: Moment,
    /// The newer revision or time; 0 means the current revision
    to: Moment,
    /// Compare only keys with this prefix
    #[arg(default_value = "", hide_default_value = true, value_parser = raw_word::parser())]
    prefix: String,
    /// List the changed keys without their values
    #[arg(long)]
    keys_only: bool,
    #[command(flatten)]
    values: ValueFlags,
}

/// A key that is not the same at both revisions.
struct Changed {
    old: Option<KeyValue>,
    new: Option<KeyValue>,
    /// Names the writer of the last change.
    writer: Option<String>,
}

pub async fn run(flags: &Flags, args: Args) -> Result<(), Failure> {
    let format = flags.format();
    if !matches!(format, Format::Simple | Format::Json) {
        return Err(Failure::new(BAD_FEATURE, "a diff is printed as simple or json"));
    }
    let connection = connect::any(flags).await?;
    let mut reader =
        Reader { flags, kv: connect::kv(flags, connection.clone()), past: Past::new(flags, connection) };
    let mut old = Listing::new(&mut reader, &args.prefix, args.from).await?;
    let mut new = Listing::new(&mut reader, &args.prefix, args.to).await?;
    let readable = args.values.is_pretty(flags).then(|| args.values.readable(flags));
    let mut rows = Vec::new();
    loop {
        let (before, after) = match (old.peek(&mut reader).await?, new.peek(&mut reader).await?) {
            (None, None) => break,
            (Some(a), Some(b)) if a.key == b.key => (old.take(), new.take()),
            (Some(a), Some(b)) if a.key < b.key => (old.take(), None),
            (Some(_), None) => (old.take(), None),
            (_, Some(_)) => (None, new.take()),
        };
        if before.as_ref().map(|kv| kv.mod_revision) == after.as_ref().map(|kv| kv.mod_revision) {
            continue;
        }
        let mut changed = Changed { old: before, new: after, writer: None };
        let key = Bytes::copy_from_slice(changed.key());
        let last = reader.past.last_change(key, old.revision.max(new.revision)).await?;
        changed.writer = last.as_ref().and_then(past::writer);
        if !args.keys_only {
            changed.old = old.with_value(&mut reader, changed.old).await?;
            changed.new = new.with_value(&mut reader, changed.new).await?;
        }
        match format {
            Format::Json => rows.push(json(&changed)),
            _ => say(simple(&changed, args.keys_only, readable))?,
        }
    }
    if format == Format::Json { say(Value::Array(rows).to_string() + "\n") } else { Ok(()) }
}

impl Changed {
    fn key(&self) -> &[u8] {
        self.new.as_ref().or(self.old.as_ref()).map_or(&[], |kv| &kv.key)
    }

    fn kind(&self) -> &'static str {
        match (&self.old, &self.new) {
            (None, _) => "added",
            (_, None) => "removed",
            // Deleted in between, and made again.
            (Some(old), Some(new)) if old.create_revision != new.create_revision => "replaced",
            (Some(_), Some(_)) => "changed",
        }
    }

    /// `None` if either value is no JSON.
    fn steps(&self) -> Option<Vec<Step>> {
        let parse = |kv: &Option<KeyValue>| exact_json::parse(&kv.as_ref()?.value);
        Some(json_patch::steps(&parse(&self.old)?, &parse(&self.new)?))
    }
}

fn simple(changed: &Changed, keys_only: bool, readable: Option<Readable>) -> String {
    let key = String::from_utf8_lossy(changed.key());
    let revision = |kv: &Option<KeyValue>| kv.as_ref().map_or("-".into(), |kv| kv.mod_revision.to_string());
    let head = format!(
        "{} {key} ({} -> {}){}\n",
        changed.kind(),
        revision(&changed.old),
        revision(&changed.new),
        past::by(changed.writer.as_ref())
    );
    if keys_only {
        return head;
    }
    if let Some(readable) = readable {
        let [old, new] = [&changed.old, &changed.new].map(|kv| kv.as_ref().map(|kv| &kv.value[..]));
        return printable(head.as_bytes()) + &readable.difference(old, new);
    }
    let body: String = match changed.steps() {
        Some(steps) => steps.iter().map(|step| format!("    {step}\n")).collect(),
        None => lines('-', &changed.old) + &lines('+', &changed.new),
    };
    head + &body
}

fn lines(sign: char, kv: &Option<KeyValue>) -> String {
    let text = kv.as_ref().map(|kv| String::from_utf8_lossy(&kv.value).into_owned()).unwrap_or_default();
    text.lines().map(|line| format!("  {sign} {line}\n")).collect()
}

fn json(changed: &Changed) -> Value {
    let base64 = |bytes: &[u8]| base64::engine::general_purpose::STANDARD.encode(bytes);
    let side = |kv: &Option<KeyValue>| {
        kv.as_ref().map(|kv| serde_json::json!({"mod_revision": kv.mod_revision, "value": base64(&kv.value)}))
    };
    let patch = changed.steps().map(|steps| {
        let one = |step: &Step| match &step.new {
            Some(value) => serde_json::json!({"op": step.op, "path": step.path, "value": value}),
            None => serde_json::json!({"op": step.op, "path": step.path}),
        };
        steps.iter().map(one).collect::<Vec<_>>()
    });
    serde_json::json!({
        "key": base64(changed.key()),
        "change": changed.kind(),
        "old": side(&changed.old),
        "new": side(&changed.new),
        "patch": patch,
        "by": changed.writer,
    })
}

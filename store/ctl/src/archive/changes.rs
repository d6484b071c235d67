//! `archive changes` lists who changed which key, and when.

use balsa_wire::archive::{Change, ChangesRequest};
use base64::prelude::{BASE64_STANDARD, Engine};

use crate::failure::Failure;
use crate::flags::{Flags, Format};
use crate::past::{self, Moment, Past};
use crate::{raw_word, say};

#[derive(Debug, clap::Args)]
pub struct Args {
    /// List only keys with this prefix
    #[arg(default_value = "", hide_default_value = true, value_parser = raw_word::parser())]
    prefix: String,
    /// List only changes after this revision or time, such as 14:05 or "10m ago"
    #[arg(long, value_name = "WHEN")]
    since: Option<Moment>,
    /// List only this many of the newest changes; 0 lists all
    #[arg(long, default_value_t = 0)]
    limit: usize,
}

pub async fn run(flags: &Flags, mut past: Past<'_>, args: Args) -> Result<(), Failure> {
    let mut request =
        ChangesRequest { key_part: raw_word::bytes(&args.prefix).into(), ..ChangesRequest::default() };
    match args.since {
        Some(Moment::Revision(revision)) => request.after_revision = revision,
        Some(Moment::Time(time)) => request.since_unix_ms = time.as_millisecond(),
        None => {}
    }
    let limit = if args.limit == 0 { usize::MAX } else { args.limit };
    let mut listed = 0;
    loop {
        let page = past::ask(flags, past.client.changes(request.clone())).await?;
        let begins = page.since.unwrap_or_default();
        let is_cut = args.since.is_some()
            && request.after_revision < begins.revision
            && request.since_unix_ms < begins.unix_ms;
        if is_cut && request.from.is_none() {
            eprintln!(
                "the archive begins after revision {}, at {}",
                begins.revision,
                past::time_text(begins.unix_ms)
            );
        }
        for change in page
            .changes
            .iter()
            .filter(|change| change.key.starts_with(&request.key_part))
            .take(limit - listed)
        {
            say(line(change, flags.format()))?;
            listed += 1;
        }
        request.from = page.next;
        if page.next.is_none() || listed == limit {
            break;
        }
    }
    if listed == 0 {
        eprintln!("the archive has no such changes; `balsactl archive status` shows what it keeps");
    }
    Ok(())
}

fn line(change: &Change, format: Format) -> String {
    let revision = change.position.unwrap_or_default().revision;
    let time = past::time_text(change.unix_ms);
    let kind = change.kind().as_str_name().to_lowercase();
    let writer = past::writer(change);
    if format == Format::Json {
        let key = BASE64_STANDARD.encode(&change.key);
        return format!(
            "{}\n",
            serde_json::json!({"revision": revision, "time": time, "change": kind, "key": key, "by": writer})
        );
    }
    format!(
        "revision {revision}  {time}  {kind} {}{}\n",
        past::one_line(&change.key),
        past::by(writer.as_ref())
    )
}

//! `archive changes` lists who changed which key, and when.

use balsa_wire::archive::{Change, ChangesRequest, Keep, Policy, Rule, StatusRequest};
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
    let status = past::ask(flags, past.client.status(StatusRequest::default())).await?;
    if request.after_revision > status.revision
        || request.since_unix_ms > jiff::Timestamp::now().as_millisecond()
    {
        return Err(Failure::bad_args(format!(
            "--since is in the future: the newest revision is {}",
            status.revision
        )));
    }
    for gap in gaps(&status.policy.unwrap_or_default(), &request) {
        eprintln!("{gap}");
    }
    let limit = if args.limit == 0 { usize::MAX } else { args.limit };
    let mut listed = 0;
    loop {
        let page = past::ask(flags, past.client.changes(request.clone())).await?;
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

/// Says which of the requested changes the archive cannot list.
fn gaps(policy: &Policy, request: &ChangesRequest) -> Vec<String> {
    let prefix = &request.key_part;
    let horizon = policy.horizon.unwrap_or_default();
    let start = |since: balsa_wire::archive::Moment| {
        let is_late = request.after_revision < since.revision && request.since_unix_ms < since.unix_ms;
        is_late.then(|| format!("after revision {}, at {}", since.revision, past::time_text(since.unix_ms)))
    };
    let own = Rule { prefix: prefix.clone(), ..super::rule_for(policy, prefix) };
    let longer = policy.rules.iter().filter(|rule| rule.prefix.starts_with(prefix) && rule.prefix != prefix);
    let of_rules = std::iter::once(&own).chain(longer).filter_map(|rule| {
        let name = past::one_line(&rule.prefix);
        if rule.keep() == Keep::Nothing && name.is_empty() {
            return Some("only the prefixes in `balsactl archive status` are archived".to_owned());
        }
        if rule.keep() == Keep::Nothing {
            return Some(format!(
                "keys with the prefix \"{name}\" are not archived, unless a longer prefix is kept"
            ));
        }
        let start = start(rule.since.filter(|since| since.revision > horizon.revision)?)?;
        Some(format!("keys with the prefix \"{name}\" are archived only {start}"))
    });
    let has_since = request.after_revision > 0 || request.since_unix_ms > 0;
    // Revision 1 is the empty store.
    let of_all = start(horizon).filter(|_| has_since || horizon.revision > 1);
    of_all.map(|start| format!("the archive begins {start}")).into_iter().chain(of_rules).collect()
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

//! `archive` chooses what the store keeps beyond compactions, and lists, sizes and trims that.

mod changes;
pub(crate) mod status;

use std::time::Duration;

use balsa_base::flags::duration;
use balsa_machinery::quantity::Quantity;
use balsa_store::protocol::TrimArchiveRequest;
use balsa_store::protocol::admin_client::AdminClient;
use balsa_wire::archive::{
    ConfigureRequest, ForgetRequest, Keep, Policy, Rule, StatusRequest, StatusResponse,
};

use super::failure::{BAD_FEATURE, Failure};
use super::flags::{Flags, Format};
use super::past::{Moment, Past, ask};
use super::{connect, raw_word, say};

#[derive(Debug, clap::Subcommand)]
pub enum Verb {
    /// Show the archive's size, its limits, and what it keeps of each prefix
    Status,
    /// Keep the changes of the keys with a prefix, from now on. The longest matching prefix counts
    Keep {
        #[command(flatten)]
        rule: RuleArgs,
        /// Keep only who changed a key and when, without the values
        #[arg(long)]
        no_values: bool,
    },
    /// Keep nothing of the keys with a prefix
    Exclude(RuleArgs),
    /// Set how much is kept. The oldest changes beyond a limit are dropped
    #[command(arg_required_else_help = true)]
    Limit {
        /// Longest time to keep a change, such as 12h or 30d
        #[arg(long, value_name = "DURATION", value_parser = duration::parse, required_unless_present = "max_size")]
        max_age: Option<Duration>,
        /// Largest size, such as 500MB or 2GiB
        #[arg(long, value_name = "SIZE")]
        max_size: Option<String>,
    },
    /// List changes with their times and writers, newest first
    Changes(changes::Args),
    /// Drop all changes up to and including a revision or a time
    Trim {
        /// A revision, or a time such as "2h ago" or now
        until: Moment,
    },
    /// Drop all archived changes of one key
    Forget {
        /// The key
        #[arg(value_name = "KEY", value_parser = raw_word::parser())]
        name: String,
    },
}

#[derive(Debug, clap::Args)]
pub struct RuleArgs {
    /// The prefix; "" stands for all keys
    #[arg(value_parser = raw_word::parser())]
    prefix: String,
    /// Confirm the loss of the prefix's archived changes, if something else was kept of it so far
    #[arg(long)]
    drop_history: bool,
}

pub async fn run(flags: &Flags, verb: Verb) -> Result<(), Failure> {
    if !matches!(flags.format(), Format::Simple | Format::Json) {
        return Err(Failure::new(BAD_FEATURE, "the archive is printed as simple or json"));
    }
    let connection = connect::any(flags).await?;
    let mut past = Past::new(flags, connection.clone());
    let status = match verb {
        Verb::Status => ask(flags, past.client.status(StatusRequest::default())).await?,
        Verb::Keep { rule, no_values } => {
            set_rule(flags, past, &rule, if no_values { Keep::Origins } else { Keep::Versions }).await?
        }
        Verb::Exclude(rule) => set_rule(flags, past, &rule, Keep::Nothing).await?,
        Verb::Limit { max_age, max_size } => {
            ask(flags, past.client.configure(limits(max_age, max_size.as_deref())?)).await?
        }
        Verb::Trim { until } => {
            let policy =
                ask(flags, past.client.status(StatusRequest::default())).await?.policy.unwrap_or_default();
            let revision = match (until, policy.horizon) {
                (Moment::Time(time), Some(horizon)) if time.as_millisecond() < horizon.unix_ms => {
                    horizon.revision
                }
                _ => past.revision(until).await?,
            };
            ask(flags, AdminClient::new(connection).trim_archive(TrimArchiveRequest { revision })).await?
        }
        Verb::Changes(args) => return changes::run(flags, past, args).await,
        Verb::Forget { name } => return forget(flags, past, &name).await,
    };
    say(if flags.format() == Format::Json {
        format!("{}\n", status::json(&status))
    } else {
        status::text(&status)
    })
}

async fn set_rule(
    flags: &Flags,
    mut past: Past<'_>,
    args: &RuleArgs,
    keep: Keep,
) -> Result<StatusResponse, Failure> {
    let prefix = raw_word::bytes(&args.prefix);
    let policy = ask(flags, past.client.status(StatusRequest::default())).await?.policy.unwrap_or_default();
    let kept = rule_for(&policy, &prefix).keep();
    if kept != Keep::Nothing && kept != keep && !args.drop_history {
        let kept = status::kept(kept);
        return Err(Failure::bad_args(format!(
            "the archive keeps the {kept} of this prefix, and would lose them: add --drop-history to confirm"
        )));
    }
    let rules = vec![Rule { prefix: prefix.into(), keep: keep.into(), since: None }];
    ask(flags, past.client.configure(ConfigureRequest { rules, ..ConfigureRequest::default() })).await
}

/// Rules are sorted, so the last match is the longest.
fn rule_for(policy: &Policy, prefix: &[u8]) -> Rule {
    let rule = policy.rules.iter().rfind(|rule| prefix.starts_with(&rule.prefix));
    rule.cloned().unwrap_or(Rule { keep: Keep::Nothing.into(), ..Rule::default() })
}

async fn forget(flags: &Flags, mut past: Past<'_>, name: &str) -> Result<(), Failure> {
    let changes =
        ask(flags, past.client.forget(ForgetRequest { key: raw_word::bytes(name).into() })).await?.changes;
    if flags.format() == Format::Json {
        return say(format!("{}\n", serde_json::json!({ "changes": changes })));
    }
    if changes == 0 {
        return say("the archive has no change of that key; forget takes one whole key, not a prefix\n");
    }
    say(format!(
        "archived changes dropped: {changes}. The key's versions since the last compaction stay until the next one\n"
    ))
}

fn limits(max_age: Option<Duration>, max_size: Option<&str>) -> Result<ConfigureRequest, Failure> {
    // The store takes 0 for "unchanged".
    if max_age.is_some_and(|age| age.as_secs() == 0) {
        return Err(Failure::bad_args("--max-age must be at least 1s"));
    }
    let max_bytes = max_size.map_or(Some(0), parse_size);
    let max_bytes = max_bytes.ok_or_else(|| {
        Failure::bad_args("--max-size needs a positive number and a unit, such as 500MB or 2GiB")
    })?;
    Ok(ConfigureRequest {
        max_age_seconds: max_age.map_or(0, |age| age.as_secs()),
        max_bytes,
        ..ConfigureRequest::default()
    })
}

/// A bare number is refused, because a forgotten unit would drop the whole archive.
fn parse_size(text: &str) -> Option<u64> {
    let text = text.to_uppercase();
    let (number, unit) = text.split_at(text.find(char::is_alphabetic)?);
    let unit = match unit.trim().trim_end_matches('B') {
        "K" => "k".to_owned(),
        other => other.replace('I', "i"),
    };
    let quantity = Quantity::parse(&format!("{}{unit}", number.trim())).ok()?;
    u64::try_from(quantity.value()).ok().filter(|bytes| *bytes > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_read_as_people_write_them() {
        for (text, bytes) in [
            ("2GiB", 2 << 30),
            ("2Gi", 2 << 30),
            ("1.5 gb", 1_500_000_000),
            ("500m", 500_000_000),
            ("1KB", 1000),
            ("7B", 7),
        ] {
            assert_eq!(parse_size(text), Some(bytes), "{text}");
        }
        for text in ["", "500", "0MB", "-1GB", "1,5GB", "GB", "2 cows"] {
            assert_eq!(parse_size(text), None, "{text}");
        }
    }
}

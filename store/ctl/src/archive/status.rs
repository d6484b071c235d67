//! Prints the archive's size, limits and rules.

use std::time::Duration;

use balsa_base::flags::duration;
use balsa_wire::archive::{Keep, Moment, Policy, Rule, StatusResponse};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};

use crate::display::simple::human_size;
use crate::display::table::draw;
use crate::past::{one_line, time_text};

pub fn text(status: &StatusResponse) -> String {
    let Some(policy) = status.policy.as_ref().filter(|policy| !policy.rules.is_empty()) else {
        return "the archive keeps nothing: turn it on with `balsactl archive keep PREFIX`\n".to_owned();
    };
    let row = |rule: &Rule| {
        let since = since(policy, rule);
        vec![
            format!("\"{}\"", one_line(&rule.prefix)),
            kept(rule.keep()).to_owned(),
            since.revision.to_string(),
            time_text(since.unix_ms),
        ]
    };
    format!(
        "{}the archive holds {} of at most {}, and keeps a change for at most {}\n",
        draw(&["PREFIX", "KEEPS", "SINCE REVISION", "SINCE"], policy.rules.iter().map(row).collect()),
        human_size(status.bytes),
        human_size(policy.max_bytes),
        duration::print(Duration::from_secs(policy.max_age_seconds))
    )
}

pub fn json(status: &StatusResponse) -> Value {
    let policy = status.policy.clone().unwrap_or_default();
    let rule = |rule: &Rule| {
        let since = since(&policy, rule);
        json!({
            "prefix": BASE64_STANDARD.encode(&rule.prefix),
            "keeps": kept(rule.keep()),
            "since_revision": since.revision,
            "since": time_text(since.unix_ms),
        })
    };
    json!({
        "bytes": status.bytes,
        "max_bytes": policy.max_bytes,
        "max_age_seconds": policy.max_age_seconds,
        "rules": policy.rules.iter().map(rule).collect::<Vec<_>>(),
    })
}

pub(super) fn kept(keep: Keep) -> &'static str {
    match keep {
        Keep::Nothing => "nothing",
        Keep::Origins => "writers",
        Keep::Versions => "versions",
    }
}

fn since(policy: &Policy, rule: &Rule) -> Moment {
    rule.since.into_iter().chain(policy.horizon).max_by_key(|moment| moment.revision).unwrap_or_default()
}

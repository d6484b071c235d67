//! Words changes for people. Control characters from the cluster never reach the terminal.

use std::io::{ErrorKind, Write};
use std::sync::LazyLock;

use anyhow::Result;
use balsa_machinery::history::{Change, ChangeList, ChangeType, Origin, Subject};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use regex::Regex;
use serde::Serialize;

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Format {
    Text,
    Json,
}

#[derive(Clone, Copy, clap::Args)]
pub struct Output {
    /// Output format
    #[arg(long, short, global = true, default_value = "text")]
    output: Format,
}

impl Output {
    pub fn is_json(self) -> bool {
        self.output == Format::Json
    }

    pub fn print(self, json: &impl Serialize, lines: impl IntoIterator<Item = String>) -> Result<()> {
        let text = match self.output {
            Format::Json => serde_json::to_string_pretty(json)? + "\n",
            Format::Text => lines.into_iter().map(|line| harmless(&line) + "\n").collect(),
        };
        match std::io::stdout().write_all(text.as_bytes()) {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
            result => Ok(result?),
        }
    }
}

pub fn harmless(line: &str) -> String {
    line.chars()
        .map(|c| if c.is_control() { c.escape_default().to_string() } else { c.to_string() })
        .collect()
}

/// Drops colour codes and keeps tabs, which are both common in logs.
pub fn log_text(line: &str) -> String {
    static COLOUR: LazyLock<Regex> =
        LazyLock::new(|| Regex::new("\x1b\\[[0-9;]*m").expect("a valid pattern"));
    COLOUR.replace_all(line, "").split('\t').map(harmless).collect::<Vec<_>>().join("\t")
}

pub fn local(time: Timestamp) -> String {
    time.to_zoned(TimeZone::system()).strftime("%F %T").to_string()
}

/// It names the namespace only if that is not the one in view.
pub fn object(subject: &Subject, namespace: &str) -> String {
    let name = format!("{}/{}", subject.kind.to_lowercase(), subject.name);
    if ["", namespace].contains(&subject.namespace.as_str()) {
        name
    } else {
        format!("{name} in {}", subject.namespace)
    }
}

/// Whether the change asked for the deletion of an object that stays until its finalizers or its node are done.
pub fn begins_deletion(change: &Change) -> bool {
    let is_marked = |version: &serde_json::Value| version["metadata"]["deletionTimestamp"].is_string();
    change.after.as_ref().is_some_and(is_marked)
        && change.before.as_ref().is_some_and(|before| !is_marked(before))
}

pub fn verb(change: &Change) -> &'static str {
    match (change.change_type, change.origin.subresource.as_str()) {
        (_, "eviction") if change.object.kind == "Pod" => "evicted",
        (ChangeType::Created, _) => "created",
        (ChangeType::Deleted, _) => "deleted",
        (ChangeType::Updated, _) if begins_deletion(change) => "marked for deletion",
        (ChangeType::Updated, "scale") => "scaled",
        (ChangeType::Updated, "binding") => "scheduled",
        (ChangeType::Updated, "status") => "status updated",
        (ChangeType::Updated, _) => "updated",
    }
}

pub fn headline(change: &Change, namespace: &str) -> String {
    let verb = verb(change);
    let time = change.time.map(|time| local(time) + "  ").unwrap_or_default();
    format!(
        "{time}rev {}  {} {verb} by {}",
        change.revision,
        object(&change.object, namespace),
        writer(&change.origin)
    )
}

/// The authenticated user always comes first, since any client can claim to be a controller.
pub fn writer(origin: &Origin) -> String {
    let user = match (origin.impersonator.as_str(), origin.user.as_str()) {
        (_, "") => "an unknown user".to_owned(),
        ("", user) => user.to_owned(),
        (impersonator, user) => format!("{impersonator} as {user}"),
    };
    let tool = if origin.actor.is_empty() {
        origin.client.split('/').next().unwrap_or_default()
    } else {
        &origin.actor
    };
    if user.strip_prefix("system:serviceaccount:kube-system:") == Some(tool) {
        return format!("the {tool}");
    }
    if tool.is_empty() { user } else { format!("{user} ({tool})") }
}

pub fn reach(reaches_back_to: Option<Timestamp>) -> String {
    match reaches_back_to {
        Some(time) => format!("History reaches back to {}.", local(time)),
        None => {
            "The store keeps no archive, so history ends at the last compaction and has no times or users."
                .to_owned()
        }
    }
}

pub fn footer(list: &ChangeList) -> String {
    let start = match (list.items.is_empty(), list.continue_token.is_empty()) {
        (true, _) => "No changes found. ",
        (false, false) => "There may be older changes: raise --limit, or give --until. ",
        (false, true) => "",
    };
    format!("{start}{}", reach(list.reaches_back_to))
}

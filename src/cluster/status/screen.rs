//! Prints facts and findings for a person.

use jiff::SignedDuration;

use super::diagnosis::{Finding, Severity};
use super::facts::{Facts, Health, Kind, Machine, Member};
use crate::cli::table;

/// More machines than this do not fit on a screen.
const MACHINE_ROWS: usize = 15;

pub(super) fn render(facts: &Facts, found: &[Finding]) -> String {
    let members = facts.store.iter().flat_map(|store| &store.members);
    let members = table::render(["MEMBER", "ROLE", "STATE", "LAG", "SIZE", "URL"], members.map(member_row));
    let mut shown: Vec<_> = facts.machines.iter().collect();
    shown.sort_by_key(|machine| {
        (machine.role.is_none(), machine.role, machine.node.as_ref().map(|node| node.is_ready))
    });
    let mut listed = machines(facts, shown.iter().copied().take(MACHINE_ROWS));
    if shown.len() > MACHINE_ROWS {
        listed += &format!("and {} more: see balsa node list\n", shown.len() - MACHINE_ROWS);
    }
    let sections = [summary(facts), members, listed, findings(found)];
    printable(&sections.into_iter().filter(|text| !text.is_empty()).collect::<Vec<_>>().join("\n"))
}

pub fn machines<'a>(facts: &Facts, shown: impl Iterator<Item = &'a Machine>) -> String {
    let head = ["MACHINE", "ROLE", "ADDRESS", "NODE", "VERSION", "CERTIFICATES END"];
    printable(&table::render(head, shown.map(|machine| machine_row(facts, machine))))
}

pub(super) fn findings(found: &[Finding]) -> String {
    let lines = |Finding { severity, problem, remedy }: &Finding| {
        let label = match severity {
            Severity::Error => "ERROR",
            Severity::Warning => "warning",
        };
        format!("{label:9}{problem}\n{:9}{remedy}", "").trim_end().to_owned() + "\n"
    };
    if found.is_empty() { "nothing is wrong\n".to_owned() } else { found.iter().map(lines).collect() }
}

fn summary(facts: &Facts) -> String {
    let ready = facts.apiservers.iter().filter(|server| server.error.is_none()).count();
    let mut text =
        format!("seen from {}: {ready} of {} apiservers ready", facts.seen_from, facts.apiservers.len());
    if facts.is_complete {
        let nodes = facts.machines.iter().flat_map(|machine| &machine.node);
        text += &format!(
            ", {} of {} nodes ready",
            nodes.clone().filter(|node| node.is_ready).count(),
            nodes.count()
        );
    } else {
        text += "; other machines are not listed";
    }
    if let Some((machine, backup)) = facts.last_backup() {
        let when = relative(backup.time.duration_since(facts.time));
        text += &format!("\nlast backup {when} by {}: {}", machine.name, backup.location);
    }
    text + "\n"
}

fn member_row(member: &Member) -> [String; 6] {
    let kind = match member.kind {
        Kind::Leader => "leader",
        Kind::Follower if member.health == Health::Down => "-",
        Kind::Follower => "follower",
        Kind::Learner => "learner",
        Kind::Witness => "witness",
    };
    let health = match member.health {
        Health::Up => "up",
        Health::CutOff => "no majority",
        Health::Down => "down",
        Health::Unknown => "unknown",
    };
    let size = (member.size_bytes > 0).then(|| format!("{:.1} MB", member.size_bytes as f64 / 1e6));
    let error = member.error.as_ref().map(|error| format!(" ({error})")).unwrap_or_default();
    [
        member.name.clone(),
        kind.into(),
        health.into(),
        cell(member.lag_entries),
        cell(size),
        cell(member.url.as_ref()) + &error,
    ]
}

fn machine_row(facts: &Facts, machine: &Machine) -> [String; 6] {
    let node = machine.node.as_ref().map(|node| {
        [if node.is_ready { "Ready" } else { "NotReady" }, if node.is_cordoned { ",cordoned" } else { "" }]
            .concat()
    });
    let version = match &machine.upgrade.program {
        Some(digest) => Some(format!("{} ({digest:.8})", machine.version)),
        None => Some(machine.version.clone()).filter(|version| !version.is_empty()),
    };
    let end = machine.certificate.as_ref().map(|first| {
        format!(
            "{} ({})",
            first.not_after.strftime("%F"),
            relative(first.not_after.duration_since(facts.time))
        )
    });
    [machine.name.clone(), cell(machine.role), cell(machine.address), cell(node), cell(version), cell(end)]
}

fn cell(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

fn relative(from_now: SignedDuration) -> String {
    let seconds = from_now.as_secs().abs();
    let units = [(86400, 'd'), (3600, 'h'), (60, 'm')];
    let (length, unit) = units.into_iter().find(|(length, _)| seconds >= 2 * length).unwrap_or((1, 's'));
    let count = seconds / length;
    if from_now.is_positive() { format!("in {count}{unit}") } else { format!("{count}{unit} ago") }
}

/// Reports come from other machines, and must not control the terminal.
fn printable(text: &str) -> String {
    text.replace(|letter: char| letter.is_control() && letter != '\n', "?")
}

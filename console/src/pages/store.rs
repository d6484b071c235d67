//! Shows the store: its members and elections, its archive, and the busiest keys and writers.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use balsa_history::resources::{items, text};
use balsa_history::{Moment, cluster, output, span};
use balsa_machinery::history::{GROUP, PolicyStatus};
use jiff::Timestamp;
use maud::{Markup, html};
use serde_json::Value;

use crate::limits::{SCAN_PAGES, SHORT_LIST};
use crate::view::View;
use crate::widgets::{card, empty, object_link, or_failure, plain};

const BUSY_WINDOW: Duration = Duration::from_mins(10);

pub async fn render(view: &View) -> Markup {
    let (members, archive, busiest) = futures::join!(members(view), archive(view), busiest(view));
    html! { (or_failure(members)) (card("Archive now", archive)) (or_failure(busiest)) }
}

async fn members(view: &View) -> Result<Markup> {
    let list: Value = view.cluster.get(&cluster::path(&format!("{GROUP}/v1"), "", "members", "")).await?;
    let end = view.cluster.time_of(view.cluster.at).await?.unwrap_or(Timestamp::MAX);
    Ok(html! { (card("Members now", Ok(statuses(&list)))) (card("Elections", Ok(elections(&list, end)))) })
}

fn elections(list: &Value, end: Timestamp) -> Markup {
    let timed = items(&list["elections"])
        .filter_map(|election| Some((text(&election["time"]).parse::<Timestamp>().ok()?, election)));
    html! {
        @if list["elections"].is_null() { (empty("The store has no archive, or no majority to read it with.")) }
        @for (time, election) in timed.filter(|(time, _)| *time <= end).take(SHORT_LIST) {
            @let member = items(&list["items"]).find(|member| member["id"] == election["leader"]);
            article {
                span.when { (output::local(time)) } " "
                b { (text(member.map_or(&election["leader"], |member| &member["name"]))) } " won term " (plain(&election["term"]))
            }
        }
    }
}

fn statuses(list: &Value) -> Markup {
    let number = |member: &Value, name: &str| member["status"][name].as_u64().unwrap_or(0);
    let committed = items(&list["items"]).map(|member| number(member, "committed")).max().unwrap_or(0);
    html! {
        table {
            thead { tr { @for title in ["Name", "Role", "Term", "Lag, entries", "Size", "Version", "Alarms"] { th { (title) } } } }
            @for member in items(&list["items"]) {
                @let status = &member["status"];
                tr {
                    td title=(text(&member["id"])) { (text(&member["name"])) }
                    @if status.is_null() { td.bad colspan="6" { "The API server does not reach this member." } }
                    @else {
                        @if status["isLeader"] == true { td.good { "Leader" } } @else if member["isLearner"] == true { td { "Learner" } } @else { td { "Follower" } }
                        td { (plain(&status["term"])) }
                        td { (committed.saturating_sub(number(member, "applied"))) }
                        td { (mebibytes(number(member, "bytes"))) }
                        td { (text(&status["version"])) }
                        td.bad { @for error in items(&status["errors"]) { div { (text(error)) } } }
                    }
                }
            }
        }
    }
}

async fn archive(view: &View) -> Result<Markup> {
    let status: PolicyStatus = view.cluster.get(&cluster::policy_path()).await?;
    let limit = status.policy.max_bytes.unwrap_or(0);
    Ok(
        html! { progress value=(status.bytes) max=(limit) {} " " (mebibytes(status.bytes)) " of " (mebibytes(limit)) ". " (output::reach(status.reaches_back_to)) },
    )
}

async fn busiest(view: &View) -> Result<Markup> {
    let start = view.time().await?.checked_sub(BUSY_WINDOW)?;
    let query = span(Some(Moment::Time(start)), view.cluster.at);
    let list = view.cluster.changes_within(SCAN_PAGES, "", &query, usize::MAX, |_| true).await?;
    let start = list
        .items
        .last()
        .filter(|_| !list.continue_token.is_empty())
        .and_then(|oldest| oldest.time)
        .unwrap_or(start);
    let keys = ranking(list.items.iter().map(|change| &change.object), |object| object_link(view, object));
    let writers =
        ranking(list.items.iter().map(|change| output::writer(&change.origin)), |writer| html! { (writer) });
    Ok(html! {
        div.columns { (card("Busiest keys", Ok(keys))) (card("Busiest writers", Ok(writers))) }
        p.muted { "These are the " (list.items.len()) " archived changes since " (output::local(start)) ". By default, Leases and Events are not archived." }
    })
}

fn ranking<T: Ord>(all: impl Iterator<Item = T>, show: impl Fn(T) -> Markup) -> Markup {
    let mut counts = BTreeMap::<T, usize>::new();
    all.for_each(|one| *counts.entry(one).or_default() += 1);
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    html! {
        @if counts.is_empty() { (empty("No changes.")) }
        table { @for (one, count) in counts.into_iter().take(SHORT_LIST) { tr { td { (count) } td { (show(one)) } } } }
    }
}

fn mebibytes(bytes: u64) -> String {
    format!("{:.1} MiB", bytes as f64 / f64::from(1 << 20))
}

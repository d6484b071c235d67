//! Draws a lane for each workload, with a mark for each rollout, restart and change. A mark leads to its cause.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use anyhow::{Error, Result};
use balsa_base::flags::duration;
use balsa_history::causes::is_by_person;
use balsa_history::cluster::{Query, unless};
use balsa_history::resources::{items, text};
use balsa_history::{Moment, output, span};
use balsa_machinery::history::{Change, ChangeType, Subject};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use maud::{Markup, html};
use serde_json::Value;

use crate::limits::{SCAN_PAGES, TIMELINE_OBJECTS, VERSIONS};
use crate::view::View;
use crate::widgets::{empty, object_link};

const WORKLOADS: [&str; 7] =
    ["Deployment", "StatefulSet", "DaemonSet", "CronJob", "Job", "ReplicaSet", "ReplicationController"];
/// Of the marks of one sort that fall into one slot, only the last is drawn.
const SLOTS: i64 = 80;
/// The longest usual chain is a pod, its ReplicaSet, its Deployment and an operator's resource.
const OWNER_DEPTH: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Sort {
    label: &'static str,
    symbol: char,
    class: &'static str,
    /// Each sort has its own height in the lane, so that a cause does not cover its effect.
    y: u8,
}

const ROLLOUT: Sort = Sort { label: "rollout", symbol: '◆', class: "colour0", y: 14 };
const CHANGE: Sort = Sort { label: "change", symbol: '●', class: "colour1", y: 14 };
const CREATED: Sort = Sort { label: "pod created", symbol: '▲', class: "good", y: 28 };
const DELETED: Sort = Sort { label: "pod deleted", symbol: '▼', class: "muted", y: 42 };
const RESTART: Sort = Sort { label: "restart", symbol: '✖', class: "bad", y: 42 };
const FAULT: Sort = Sort { label: "chaos fault", symbol: '■', class: "bad", y: 14 };

fn window(view: &View) -> &str {
    view.address.find("window").unwrap_or("1h")
}

pub fn controls(view: &View) -> Markup {
    html! {
        div.actions {
            @for length in ["5m", "15m", "1h", "6h", "24h", "7d"] {
                a.button.primary[length == window(view)] href=(view.address.with("window", length)) { (length) }
            }
        }
    }
}

pub async fn render(view: &View) -> Result<Markup> {
    let (cluster, end) = (&view.cluster, view.time().await?);
    let start = end.checked_sub(duration::parse(window(view)).map_err(Error::msg)?)?;
    let query = span(Some(Moment::Time(start)), cluster.at);
    let list = cluster.changes_within(SCAN_PAGES, &cluster.namespace, &query, usize::MAX, |_| true).await?;
    let (owners, restarted) = relations(view, &list.items).await?;
    let (details, is_complete) = details(view, &list.items, restarted, &query).await?;

    // The axis begins at the first change, which keeps the marks apart.
    let start = list.items.last().and_then(|oldest| oldest.time).unwrap_or(start);
    let mut lanes = BTreeMap::<_, BTreeMap<_, _>>::new();
    for change in list.items.iter().rev() {
        let change = details.get(&(change.revision, change.object.clone())).unwrap_or(change);
        let Some((sort, time)) = sort(change).zip(change.time) else { continue };
        let chain = std::iter::successors(Some(&change.object), |object| owners.get(*object));
        let lane = chain.take(OWNER_DEPTH).filter(|object| is_workload(object)).last();
        let slot = (time.as_millisecond() - start.as_millisecond()) * SLOTS
            / (end.as_millisecond() - start.as_millisecond()).max(1);
        lanes.entry((lane.is_none(), lane)).or_default().insert((sort, slot.clamp(0, SLOTS)), change);
    }
    Ok(html! {
        section {
            @if lanes.is_empty() { (empty("Nothing changed here in this time.")) }
            @else {
                table.lanes {
                    thead { tr { th {} th { (axis(start, end)) } } }
                    @for ((_, workload), marks) in &lanes { (lane(view, *workload, marks)) }
                }
            }
        }
        p.pager {
            span.muted {
                @if !is_complete || !list.continue_token.is_empty() { "Some marks are missing: choose a namespace or a shorter time. " }
                (output::reach(list.reaches_back_to))
            }
            @for sort in [ROLLOUT, CHANGE, FAULT, RESTART, CREATED, DELETED] { span { span class=(sort.class) { (sort.symbol) } " " (sort.label) } }
        }
    })
}

fn is_workload(object: &Subject) -> bool {
    WORKLOADS.contains(&object.kind.as_str())
}

/// Returns each object's owner, and the pods that may have restarted. A deleted object's owner is the cause of its creation or deletion.
async fn relations(
    view: &View,
    changes: &[Change],
) -> Result<(BTreeMap<Subject, Subject>, BTreeSet<Subject>)> {
    let by_revision: HashMap<_, _> = changes.iter().map(|change| (change.revision, &change.object)).collect();
    let (mut owners, mut restarted) = (BTreeMap::new(), BTreeSet::new());
    for change in changes {
        let cause = change.origin.cause.and_then(|revision| by_revision.get(&revision));
        if let Some(&owner) = cause.filter(|cause| is_workload(cause) && ***cause != change.object) {
            owners.insert(change.object.clone(), owner.clone());
        }
        restarted.extend((sort(change) == Some(DELETED)).then(|| change.object.clone()));
    }
    for kind in ["pods", "replicasets.apps", "jobs.batch"] {
        let table = unless(&[403], view.table(kind, Vec::new()).await)?.unwrap_or_default();
        let restarts = items(&table["columnDefinitions"]).position(|column| column["name"] == "Restarts");
        for row in items(&table["rows"]) {
            let object = view.subject_of(kind, &row["object"])?;
            restarted
                .extend(restarts.filter(|index| text(&row["cells"][index]) != "0").map(|_| object.clone()));
            let reference = items(&row["object"]["metadata"]["ownerReferences"])
                .find(|owner| owner["controller"] == true);
            owners.extend(
                reference
                    .and_then(|owner| view.resources.owner(owner, &object.namespace).ok())
                    .map(|owner| (object, owner)),
            );
        }
    }
    Ok((owners, restarted))
}

/// Reads the versions that tell a rollout from another change, and a restart from another status. The flag says that all were read.
async fn details(
    view: &View,
    changes: &[Change],
    restarted: BTreeSet<Subject>,
    query: &Query,
) -> Result<(BTreeMap<(u64, Subject), Change>, bool)> {
    let mut seen = BTreeSet::new();
    let wanted = changes.iter().filter(|change| {
        restarted.contains(&change.object) || (is_workload(&change.object) && sort(change).is_some())
    });
    let mut objects = wanted.map(|change| &change.object).filter(|object| seen.insert(*object));
    let (mut all, mut is_complete) = (BTreeMap::new(), true);
    for object in objects.by_ref().take(TIMELINE_OBJECTS) {
        let list = unless(
            &[403],
            view.cluster.history(object, query.clone(), VERSIONS, |change| sort(change).is_some()).await,
        )?
        .unwrap_or_default();
        is_complete &= list.continue_token.is_empty();
        all.extend(list.items.into_iter().map(|change| ((change.revision, object.clone()), change)));
    }
    Ok((all, is_complete && objects.next().is_none()))
}

fn sort(change: &Change) -> Option<Sort> {
    let [before, after] =
        [&change.before, &change.after].map(|version| version.as_ref().unwrap_or(&Value::Null));
    let restarts = |pod: &Value| {
        let containers =
            items(&pod["status"]["initContainerStatuses"]).chain(items(&pod["status"]["containerStatuses"]));
        containers.filter_map(|container| container["restartCount"].as_u64()).sum::<u64>()
    };
    match (change.object.kind.as_str(), change.change_type) {
        ("Pod" | "Node", _) if change.origin.actor == "chaos-controller" => Some(FAULT),
        ("Pod", ChangeType::Created) => Some(CREATED),
        ("Pod", ChangeType::Deleted) => Some(DELETED),
        ("Pod", _) if restarts(after) > restarts(before) => Some(RESTART),
        _ if change.origin.subresource == "status" => None,
        (_, ChangeType::Updated) if before["spec"]["template"] != after["spec"]["template"] => Some(ROLLOUT),
        _ => (is_by_person(change) || change.origin.subresource == "scale").then_some(CHANGE),
    }
}

fn axis(start: Timestamp, end: Timestamp) -> Markup {
    let length = end.duration_since(start);
    let format = if length.as_hours() >= 24 { "%a %H:%M" } else { "%H:%M:%S" };
    html! {
        svg height="16" {
            @for fifth in 0..=5 { text x={ (fifth * 20) "%" } y="12" { ((start + length * fifth / 5).to_zoned(TimeZone::system()).strftime(format)) } }
        }
    }
}

fn lane(view: &View, workload: Option<&Subject>, marks: &BTreeMap<(Sort, i64), &Change>) -> Markup {
    html! {
        tr {
            td { @if let Some(workload) = workload { (object_link(view, workload)) } @else { span.muted { "Other objects" } } }
            td { svg height="46" {
                @for ((sort, slot), change) in marks {
                    // The node completes a deletion. Without a revision, `why` finds the change that asked for it.
                    @let cause = view.link("why", &change.object).with(if *sort == DELETED { "until" } else { "revision" }, change.revision);
                    a class=(sort.class) data-row=(sort.label) href=(cause) {
                        title { (sort.label) ": " (output::headline(change, &view.cluster.namespace)) }
                        text x={ (*slot as f64 * 100.0 / SLOTS as f64) "%" } y=(sort.y) { (sort.symbol) }
                    }
                }
            } }
        }
    }
}

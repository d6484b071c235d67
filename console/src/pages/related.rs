//! Finds an object's owners, dependents and events.

use std::cmp::Reverse;

use anyhow::Result;
use balsa_history::cluster::{self, Query, qualified, unless};
use balsa_history::output::local;
use balsa_history::resources::{items, selector, text};
use balsa_machinery::history::Subject;
use futures::future::try_join_all;
use jiff::Timestamp;
use maud::{Markup, html};
use serde_json::Value;

use crate::limits::{SCAN_ITEMS, TABLE_ROWS};
use crate::view::{View, has_more};
use crate::widgets::{empty, object_link, server_table, tone};

/// No API finds dependents, so those of a custom resource are looked for among these, and in its own group.
const COMMONLY_OWNED: [&str; 8] = [
    "deployments.apps",
    "statefulsets.apps",
    "daemonsets.apps",
    "jobs.batch",
    "pods",
    "services",
    "configmaps",
    "persistentvolumeclaims",
];

/// Returns the entries of a description list.
pub fn owners(view: &View, live: &Value) -> Markup {
    let node =
        live["spec"]["nodeName"].as_str().and_then(|name| view.resources.subject("nodes", "", name).ok());
    html! {
        @for reference in items(&live["metadata"]["ownerReferences"]) {
            dt { "Owner" }
            @match view.resources.owner(reference, text(&live["metadata"]["namespace"])) {
                Ok(owner) => dd { (object_link(view, &owner)) },
                Err(_) => dd { (text(&reference["kind"])) " " (text(&reference["name"])) },
            }
        }
        @if let Some(node) = node { dt { "Node" } dd { (object_link(view, &node)) } }
    }
}

pub async fn dependents(view: &View, object: &Subject, live: &Value) -> Result<Markup> {
    let (selected, listable) =
        (Query::from_iter(selector(live).map(|labels| ("labelSelector", labels))), view.resources.listable());
    let (kinds, query) = match qualified(object).as_str() {
        "nodes" => {
            let pods = view
                .address
                .to("table?kind=pods")
                .with("ns", crate::view::ALL)
                .with("q", format!("spec.nodeName={}", object.name));
            return Ok(html! { a href=(pods) { "The pods on this node" } });
        }
        "deployments.apps" => (vec!["pods", "replicasets.apps"], selected),
        "cronjobs.batch" => (vec!["jobs.batch"], Vec::new()),
        "pods" => (vec!["persistentvolumeclaims"], Vec::new()),
        _ if !object.group.contains('.') && !selected.is_empty() => (vec!["pods"], selected),
        _ => {
            let siblings = listable
                .iter()
                .map(String::as_str)
                .filter(|name| name.split_once('.').is_some_and(|(_, group)| group == object.group));
            (COMMONLY_OWNED.into_iter().chain(siblings.take(COMMONLY_OWNED.len())).collect(), Vec::new())
        }
    };
    let is_owned = |row: &Value| {
        items(&row["object"]["metadata"]["ownerReferences"])
            .any(|owner| owner["uid"] == live["metadata"]["uid"])
    };
    let of_kind = async |kind: &str| {
        let Some(mut table) = unless(&[403, 410], view.table(kind, query.clone()).await)? else {
            return Ok(html! { p.muted { "You cannot list " (kind) " here." } });
        };
        if let Some(Value::Array(rows)) = table.get_mut("rows") {
            rows.retain(|row| !query.is_empty() || is_owned(row));
        }
        anyhow::Ok(html! {
            @if items(&table["rows"]).next().is_some() { h3 { (kind) } (server_table(view, kind, &table)?) }
            @if has_more(&table) { p.muted { "Only the first " (SCAN_ITEMS) " " (kind) " were searched." } }
        })
    };
    let tables = try_join_all(kinds.into_iter().map(of_kind)).await?;
    Ok(
        html! { @for table in &tables { (table) } @if tables.iter().all(|table| table.0.is_empty()) { (empty("None found.")) } },
    )
}

/// Events are not archived, so the past shows those of today's that happened before it.
pub async fn events(view: &View, object: &Subject, live: &Value) -> Result<Markup> {
    // A node's events have its name in place of its uid.
    let fields = match qualified(object).as_str() {
        "nodes" => format!("involvedObject.kind=Node,involvedObject.name={}", object.name),
        _ => format!("involvedObject.uid={}", text(&live["metadata"]["uid"])),
    };
    let query = vec![("fieldSelector", fields), ("limit", TABLE_ROWS.to_string())];
    let list: Value = view
        .today()
        .get(&cluster::with_query(&cluster::path("v1", &object.namespace, "events", ""), &query))
        .await?;
    let end = view.cluster.time_of(view.cluster.at).await?.unwrap_or(Timestamp::MAX);
    let time = |event: &Value| {
        let times = [&event["lastTimestamp"], &event["metadata"]["creationTimestamp"]];
        times.into_iter().filter_map(|time| text(time).parse::<Timestamp>().ok()).find(|time| *time <= end)
    };
    let mut events: Vec<_> = items(&list["items"]).filter_map(|event| Some((time(event)?, event))).collect();
    events.sort_by_key(|(time, _)| Reverse(*time));
    Ok(html! {
        @if events.is_empty() { (empty("None. Events expire, by default after an hour.")) }
        table {
            @for (time, event) in events {
                tr { td.when { (local(time)) } td class=(tone(text(&event["type"]))) { (text(&event["reason"])) } td { (text(&event["message"])) } }
            }
        }
    })
}

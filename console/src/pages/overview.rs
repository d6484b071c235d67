//! Shows what is wrong, the machines with their usage, and the last changes by people.

use anyhow::Result;
use balsa_history::causes::is_by_person;
use balsa_history::resources::{items, text};
use balsa_history::{cluster, output, span};
use balsa_machinery::quantity::Quantity;
use futures::future::try_join_all;
use maud::{Markup, html};
use serde_json::Value;

use super::problems;
use crate::limits::{SCAN_PAGES, SHORT_LIST};
use crate::view::{View, has_more};
use crate::widgets::{card, empty, headline, tone};

pub async fn render(view: &View) -> Markup {
    let (problems, machines, changes) = futures::join!(problems::render(view), machines(view), changes(view));
    html! { (card("Needs attention", problems)) (card("Machines", machines)) (card("Last changes by people", changes)) }
}

async fn machines(view: &View) -> Result<Markup> {
    let nodes = view
        .table("nodes", vec![("limit", SHORT_LIST.to_string()), ("includeObject", "Object".to_owned())])
        .await?;
    let rows = try_join_all(items(&nodes["rows"]).map(|row| machine(view, row))).await?;
    Ok(html! {
        @if rows.is_empty() { (empty("The cluster has no nodes.")) }
        @else {
            table {
                thead { tr { th { "Name" } th { "Status" } th { "Version" } th { "CPU" } th { "Memory" } } }
                @for row in rows { (row) }
            }
        }
        @if has_more(&nodes) { p { a href=(view.address.to("table?kind=nodes")) { "All nodes" } } }
    })
}

async fn machine(view: &View, row: &Value) -> Result<Markup> {
    let (node, status) = (view.subject_of("nodes", &row["object"])?, &row["object"]["status"]);
    // The past has no metrics, and neither has every cluster.
    let metrics: Value = view
        .cluster
        .get(&cluster::path("metrics.k8s.io/v1beta1", "", "nodes", &node.name))
        .await
        .unwrap_or_default();
    let amount = |value: &Value| Quantity::parse(text(value)).ok().map(|quantity| quantity.as_f64());
    Ok(html! {
        tr {
            td { a data-row href=(view.link("object", &node)) { (node.name) } }
            td class=(tone(text(&row["cells"][1]))) { (text(&row["cells"][1])) }
            td { (text(&status["nodeInfo"]["kubeletVersion"])) }
            @for (name, scale, unit) in [("cpu", 1.0, "cores"), ("memory", f64::from(1 << 30), "GiB")] {
                @if let Some((used, all)) = amount(&metrics["usage"][name]).zip(amount(&status["allocatable"][name])) {
                    td { progress value=(used) max=(all) {} (format!(" {:.1} of {:.1} {unit}", used / scale, all / scale)) }
                } @else { td.muted { "no metrics" } }
            }
        }
    })
}

async fn changes(view: &View) -> Result<Markup> {
    let cluster = &view.cluster;
    let list = cluster
        .changes_within(SCAN_PAGES, &cluster.namespace, &span(None, cluster.at), SHORT_LIST, is_by_person)
        .await?;
    Ok(html! {
        @for change in &list.items { article { (headline(view, change)) } }
        p.muted {
            @if list.items.is_empty() { "None found. " }
            @if !list.continue_token.is_empty() { code { "balsa changes" } " finds older ones. " }
            (output::reach(list.reaches_back_to))
        }
    })
}

//! Shows one object: its summary and its YAML, and the tabs and actions that all its pages share.

use anyhow::Result;
use balsa_history::cluster::{qualified, unless};
use balsa_history::resources::{items, text};
use balsa_machinery::history::Subject;
use maud::{Markup, html};
use serde_json::Value;

use super::{related, why};
use crate::view::View;
use crate::widgets::{card, or_failure, plain};

const RESTARTABLE: [&str; 3] = ["deployments.apps", "statefulsets.apps", "daemonsets.apps"];

pub fn controls(view: &View, object: &Subject) -> Markup {
    let (kind, can_scale) = (qualified(object), view.resources.can_scale(object));
    let has_logs = can_scale
        || ["pods", "services", "daemonsets.apps", "jobs.batch", "cronjobs.batch"].contains(&kind.as_str());
    let tabs = [("object", "Summary"), ("yaml", "YAML"), ("versions", "Versions"), ("why", "Why")]
        .into_iter()
        .chain(has_logs.then_some(("logs", "Logs")));
    let action = |name: &str| view.link("action", object).with("do", name).with("at", "");
    html! {
        div.actions {
            @if let Some(moment) = view.cluster.at { a.button #undo href=(action("undo").with("to", moment)) { "Bring this version back" } }
            @else {
                @if can_scale { a.button #scale href=(action("scale")) { "Scale" } }
                @if RESTARTABLE.contains(&kind.as_str()) { a.button #restart href=(action("restart")) { "Restart" } }
                a.button #undo href=(action("undo")) { "Undo" }
                a.button.bad #delete href=(action("delete")) { "Delete" }
            }
        }
        div.tabs { @for (page, label) in tabs { a href=(view.link(page, object)) aria-current=[(page == view.address.page).then_some("page")] { (label) } } }
    }
}

pub async fn render(view: &View) -> Result<Markup> {
    let object = view.subject()?;
    let Some(live) = unless(&[404], view.cluster.get::<Value>(&view.resources.path(&object)?).await)? else {
        let absence = if view.cluster.at.is_some() {
            "This object did not exist at that time."
        } else {
            "This object does not exist now."
        };
        return Ok(html! { p.notice { (absence) } (or_failure(why::render(view).await)) });
    };
    let (waits, dependents, events) = futures::join!(
        why::waits(view, &object),
        related::dependents(view, &object, &live),
        related::events(view, &object, &live)
    );
    Ok(html! {
        (or_failure(waits))
        div.columns { (card("Status", Ok(status(&live["status"])))) (card("Metadata", Ok(metadata(view, &live)))) }
        (card("Dependents", dependents))
        (card("Events", events))
    })
}

pub async fn yaml(view: &View) -> Result<Markup> {
    let mut live: Value = view.cluster.get(&view.resources.path(&view.subject()?)?).await?;
    if let Some(Value::Object(metadata)) = live.get_mut("metadata") {
        metadata.remove("managedFields");
    }
    Ok(html! { section { pre { (serde_saphyr::to_string(&live)?) } } })
}

fn status(status: &Value) -> Markup {
    let simple = fields(status).filter(|(_, value)| !value.is_array() && !value.is_object());
    html! {
        @if fields(status).next().is_none() { p.empty { "It reports no status." } }
        dl {
            @for condition in items(&status["conditions"]) {
                dt { (text(&condition["type"])) }
                dd { (text(&condition["status"])) " " span.muted { (text(&condition["message"])) } }
            }
            @for container in items(&status["initContainerStatuses"]).chain(items(&status["containerStatuses"])) {
                dt { "Container " (text(&container["name"])) }
                dd {
                    @for (state, details) in fields(&container["state"]) { (details["reason"].as_str().unwrap_or(state)) }
                    span.muted { " · restarts: " (plain(&container["restartCount"])) " · " (text(&container["image"])) }
                }
            }
            @for (name, value) in simple { dt { (name) } dd { (plain(value)) } }
        }
    }
}

fn metadata(view: &View, live: &Value) -> Markup {
    let metadata = &live["metadata"];
    // kubectl's annotation repeats the whole object, even the data of a Secret.
    let annotations =
        fields(&metadata["annotations"]).filter(|(name, _)| !name.ends_with("/last-applied-configuration"));
    html! {
        dl {
            dt { "Created" } dd { (text(&metadata["creationTimestamp"]).parse().map(balsa_history::output::local).unwrap_or_default()) }
            (related::owners(view, live))
            dt { "Labels" }
            dd {
                @for (name, value) in fields(&metadata["labels"]) {
                    @let label = format!("{name}={}", text(value));
                    a.chip href=(view.address.to("table").with("kind", view.address.get("kind")).with("q", &label)) { (label) }
                }
            }
            dt { "Annotations" } dd { @for (name, value) in annotations { div { span.muted { (name) } " " (text(value)) } } }
        }
    }
}

fn fields(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

//! Renders the parts that several pages share. `html!` escapes every value, and nothing here bypasses that.

use anyhow::{Error, Result};
use balsa_history::cluster::{code_of, is_unreachable};
use balsa_history::difference::Field;
use balsa_history::output;
use balsa_history::resources::{items, text};
use balsa_machinery::history::{Change, Subject};
use maud::{Markup, html};
use serde_json::Value;

use crate::address::Address;
use crate::view::View;

/// A card fails alone, so a user with few rights still sees the rest of the page.
pub fn card(title: &str, content: Result<Markup>) -> Markup {
    html! { section { h2 { (title) } (or_failure(content)) } }
}

pub fn status_of(error: &Error) -> u16 {
    code_of(error).unwrap_or(if is_unreachable(error) { 502 } else { 400 })
}

pub fn or_failure(content: Result<Markup>) -> Markup {
    content.unwrap_or_else(|error| {
        let title = match status_of(&error) {
            401 => "The cluster does not accept your kubeconfig",
            403 => "Forbidden",
            404 => "Not found",
            409 => "The object has changed meanwhile",
            410 => "No longer available",
            502 => "Disconnected from the cluster",
            _ => "That did not work",
        };
        html! { p.notice { b { (title) } br; (format!("{error:#}")) } }
    })
}

pub fn empty(message: &str) -> Markup {
    html! { p.empty { (message) } }
}

/// Carries the parameters that a form does not set itself.
pub fn hidden(address: &Address, except: &[&str]) -> Markup {
    html! {
        @for (name, value) in &address.parameters {
            @if !except.contains(&name.as_str()) { input type="hidden" name=(name) value=(value); }
        }
    }
}

pub fn object_link(view: &View, object: &Subject) -> Markup {
    html! { a href=(view.link("object", object)) { (output::object(object, &view.cluster.namespace)) } }
}

/// The time leads to the change's cause.
pub fn headline(view: &View, change: &Change) -> Markup {
    let time = change.time.map_or_else(|| format!("revision {}", change.revision), output::local);
    html! {
        a.when href=(view.link("why", &change.object).with("revision", change.revision)) title="Show the cause" { (time) }
        " " (object_link(view, &change.object)) " " (output::verb(change)) " by " b { (output::writer(&change.origin)) }
    }
}

pub fn difference(fields: &[Field]) -> Markup {
    html! {
        @for field in fields {
            div.field {
                (field.path) " "
                @if !field.old.is_null() { del { (plain(&field.old)) } " " }
                @if !field.new.is_null() { ins { (plain(&field.new)) } }
            }
        }
    }
}

/// Shows a table of the API server, with the columns of `kubectl get` and a pod's node.
pub fn server_table(view: &View, kind: &str, table: &Value) -> Result<Markup> {
    let columns = items(&table["columnDefinitions"]).enumerate();
    let columns: Vec<_> = columns
        .filter(|(_, column)| column["priority"].as_u64().unwrap_or(0) == 0 || column["name"] == "Node")
        .collect();
    let namespace = |row: &Value| text(&row["object"]["metadata"]["namespace"]).to_owned();
    let shows_namespace =
        items(&table["rows"]).any(|row| !["", &view.cluster.namespace].contains(&namespace(row).as_str()));
    Ok(html! {
        table {
            thead { tr { @if shows_namespace { th { "Namespace" } } @for (_, column) in &columns { th title=(text(&column["description"])) { (text(&column["name"])) } } } }
            @for row in items(&table["rows"]) {
                tr {
                    @if shows_namespace { td { (namespace(row)) } }
                    @for (index, _) in &columns {
                        @let cell = plain(&row["cells"][index]);
                        @if *index == 0 { td { a data-row href=(view.link("object", &view.subject_of(kind, &row["object"])?)) { (cell) } } }
                        @else { td class=(tone(&cell)) { (cell) } }
                    }
                }
            }
        }
    })
}

pub fn plain(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// The class that colours a status.
pub fn tone(status: &str) -> &'static str {
    match status {
        "Running" | "Ready" | "Active" | "Bound" | "Complete" | "Completed" => "good",
        "Pending" | "Terminating" | "ContainerCreating" | "Warning" | "Unknown" => "warning",
        "NotReady" | "Failed" | "Evicted" | "OOMKilled" | "Lost" | "ErrImagePull" | "ErrImageNeverPull" => {
            "bad"
        }
        "<none>" => "muted",
        _ if status.ends_with("BackOff") || status.ends_with("Error") => "bad",
        _ => "",
    }
}

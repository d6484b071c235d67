//! Shows an object's versions with their authors and differences, newest first.

use anyhow::Result;
use balsa_history::cluster::without_status;
use balsa_history::{difference, output, span};
use maud::{Markup, html};

use crate::limits::VERSIONS;
use crate::view::View;
use crate::widgets::{self, empty, headline};

pub async fn render(view: &View) -> Result<Markup> {
    let (object, shows_status) = (view.subject()?, view.address.find("status").is_some());
    let mut query = span(None, view.moment("from")?.or(view.cluster.at));
    query.extend((!shows_status).then(without_status));
    let list = view.cluster.history(&object, query, VERSIONS, |_| true).await?;
    let older = list.items.last().filter(|_| !list.continue_token.is_empty());
    Ok(html! {
        section {
            @if list.items.is_empty() { (empty("No changes found.")) }
            @for change in &list.items {
                article {
                    @if change.after.is_some() { a.aside data-row href=(view.link("yaml", &object).with("at", change.revision)) { "Open this version" } }
                    (headline(view, change))
                    (widgets::difference(&difference::of(change)))
                    div.muted { (change.note) }
                }
            }
        }
        p.pager {
            span.muted { (output::reach(list.reaches_back_to)) }
            @if shows_status { a.button href=(view.address.with("status", "")) { "Hide status updates" } }
            @else { a.button href=(view.address.with("status", "shown")) { "Show status updates" } }
            @if let Some(last) = older { a.button href=(view.address.with("from", last.revision - 1)) { "Older" } }
        }
    })
}

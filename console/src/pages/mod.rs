//! Has one file for each page. A page's `controls` stay as they are while its content is refreshed, so typing is not disturbed.

mod kinds;
pub mod logs;
mod object;
mod overview;
mod problems;
mod related;
mod store;
mod table;
mod timeline;
mod versions;
mod why;

use anyhow::{Result, bail};
use balsa_history::output;
use maud::{Markup, html};

use crate::address::Address;
use crate::view::{ALL, View};

pub async fn render(view: &View) -> Result<Markup> {
    view.moment("at")?;
    match view.address.page.as_str() {
        "overview" => Ok(overview::render(view).await),
        "kinds" => Ok(kinds::render(view)),
        "table" => table::render(view).await,
        "object" => object::render(view).await,
        "yaml" => object::yaml(view).await,
        "versions" => versions::render(view).await,
        "why" => why::render(view).await,
        "logs" => Ok(html! { p.empty aria-busy="true" { "Loading the logs…" } }),
        "timeline" => timeline::render(view).await,
        "store" => Ok(store::render(view).await),
        page => bail!("the console has no page {page:?}"),
    }
}

pub fn controls(view: &View) -> Markup {
    match (view.address.page.as_str(), view.subject()) {
        ("table", _) => table::controls(view),
        ("timeline", _) => timeline::controls(view),
        (page, Ok(object)) if page != "action" => {
            html! { (object::controls(view, &object)) @if page == "logs" { (logs::controls(view)) } }
        }
        _ => html! {},
    }
}

pub fn title(view: &View) -> String {
    match (view.address.page.as_str(), view.subject()) {
        (_, Ok(object)) => output::object(&object, &object.namespace),
        ("table", _) => view
            .resources
            .subject(view.address.get("kind"), "", "")
            .map_or("Unknown kind".to_owned(), |kind| kind.resource),
        ("overview", _) => "Overview".to_owned(),
        ("timeline", _) => "Timeline".to_owned(),
        ("kinds", _) => "All kinds".to_owned(),
        ("store", _) => "Store".to_owned(),
        _ => "Not found".to_owned(),
    }
}

/// Logs always arrive as events. The later pages of a list are of the moment of its first page.
pub fn is_live(view: &View) -> bool {
    let address = &view.address;
    address.page == "logs"
        || (address.page != "action" && address.find("at").is_none() && address.find("from").is_none())
}

/// Reads a search: a kind, `deploy/web`, a kind and a filter, or a filter for pods.
pub fn destination(view: &View) -> Address {
    let (search, table) = (view.address.get("q"), view.address.to("table"));
    let (kind, rest) = search.split_once(['/', ' ']).unwrap_or((search, ""));
    match view.resources.subject(kind, view.address.get("ns"), rest) {
        Ok(object) if !rest.is_empty() && !search.contains(' ') && object.namespace != ALL => {
            view.link("object", &object)
        }
        Ok(_) => table.with("kind", kind).with("q", rest),
        Err(_) => table.with("kind", "pods").with("q", search),
    }
}

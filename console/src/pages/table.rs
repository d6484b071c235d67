//! Shows one page of any resource. The server applies selectors; words are searched for here, in a bounded number of pages.

use anyhow::Result;
use balsa_history::cluster::Query;
use balsa_history::resources::{items, text};
use maud::{Markup, html};
use serde_json::Value;

use crate::limits::{SCAN_ITEMS, SCAN_PAGES, TABLE_ROWS};
use crate::view::View;
use crate::widgets::{empty, hidden, plain, server_table};

pub fn controls(view: &View) -> Markup {
    html! {
        form action="table" {
            (hidden(&view.address, &["q", "from"]))
            input #filter name="q" type="search" value=(view.address.get("q")) aria-label="Filter" placeholder="Filter: words, app=web, spec.nodeName=a" data-key="f";
        }
    }
}

pub async fn render(view: &View) -> Result<Markup> {
    let (address, kind) = (&view.address, view.address.get("kind"));
    let (mut query, words) = parse(address.get("q"));
    query.push(("limit", if words.is_empty() { TABLE_ROWS } else { SCAN_ITEMS }.to_string()));
    let (mut table, mut rows, mut searched, mut next) =
        (Value::Null, Vec::new(), 0, address.get("from").to_owned());
    for _ in 0..SCAN_PAGES {
        table = view.table(kind, [query.clone(), vec![("continue", next)]].concat()).await?;
        rows.extend(
            items(&table["rows"]).inspect(|_| searched += 1).filter(|row| has_words(row, &words)).cloned(),
        );
        next = text(&table["metadata"]["continue"]).to_owned();
        if next.is_empty() || rows.len() >= TABLE_ROWS {
            break;
        }
    }
    let count = rows.len();
    let shown = serde_json::json!({ "columnDefinitions": table["columnDefinitions"], "rows": rows });
    Ok(html! {
        section {
            @if count > 0 { (server_table(view, kind, &shown)?) }
            @else if address.find("q").is_some() { (empty("Nothing matches this filter.")) }
            @else { (empty("There are none here. The namespace * shows all namespaces.")) }
        }
        p.pager {
            span.muted {
                (count) " shown"
                @if !words.is_empty() { " of " (searched) " searched" }
                @if let Some(left) = table["metadata"]["remainingItemCount"].as_u64() { ", " (left) " more" }
            }
            @if address.find("from").is_some() { a.button href=(address.with("from", "")) { "First page" } }
            @if !next.is_empty() { a.button #next href=(address.with("from", next)) { (if words.is_empty() { "Next page" } else { "Search on" }) } }
        }
    })
}

/// Splits a filter into the selectors for the server, and words in lower case.
fn parse(filter: &str) -> (Query, Vec<String>) {
    let filter = filter.split('=').map(str::trim).collect::<Vec<_>>().join("=").replace(" !=", "!=");
    let terms = filter.split([' ', ',']).filter(|term| !term.is_empty());
    let (selectors, words): (Vec<_>, Vec<_>) = terms.partition(|term| term.contains('='));
    let is_field = |term: &&str| {
        ["metadata.", "spec.", "status.", "involvedObject."].iter().any(|top| term.starts_with(top))
    };
    let (fields, labels): (Vec<_>, Vec<_>) = selectors.into_iter().partition(is_field);
    (
        vec![("fieldSelector", fields.join(",")), ("labelSelector", labels.join(","))],
        words.into_iter().map(str::to_lowercase).collect(),
    )
}

fn has_words(row: &Value, words: &[String]) -> bool {
    let cells = || items(&row["cells"]).chain([&row["object"]["metadata"]["namespace"]]);
    words.iter().all(|word| cells().any(|cell| plain(cell).to_lowercase().contains(word)))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_filter_mixes_words_labels_and_fields() {
        let (query, words) = super::parse("Crash app = web, example.com/tier != db spec.nodeName==a");
        assert_eq!(
            [&query[0].1, &query[1].1, &words.join(" ")],
            ["spec.nodeName==a", "app=web,example.com/tier!=db", "crash"]
        );
    }
}

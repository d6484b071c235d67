//! Shows the chain of causes of a change, and what an object waits for.

use anyhow::Result;
use balsa_history::causes::{Search, is_decision, last_decision};
use balsa_history::{difference, output, span, waiting};
use balsa_machinery::history::Subject;
use maud::{Markup, html};

use crate::view::View;
use crate::widgets::{self, card, empty, headline, object_link, or_failure};

pub async fn render(view: &View) -> Result<Markup> {
    let object = view.subject()?;
    let (waits, chain) = futures::join!(waits(view, &object), chain(view, &object));
    Ok(html! { (or_failure(waits)) (card("From the change to its first cause", chain)) })
}

pub async fn waits(view: &View, object: &Subject) -> Result<Markup> {
    let waits = waiting::find(&view.cluster, &view.resources, object).await?;
    Ok(html! {
        @if !waits.is_empty() {
            div.notice { @for wait in &waits { div { ("← ".repeat(wait.depth)) (object_link(view, &wait.object)) " " (wait.reason) } } }
        }
    })
}

/// It explains the change of the URL's `revision`, or else the last one up to `until` that decided something.
async fn chain(view: &View, object: &Subject) -> Result<Markup> {
    let chosen = view.moment("revision")?;
    let until = span(None, chosen.or(view.moment("until")?).or(view.cluster.at));
    let mut last = match chosen {
        Some(_) => view.cluster.history(object, until, 1, |_| true).await?,
        None => last_decision(&view.cluster, object, until, is_decision).await?,
    };
    let Some(change) = last.items.pop() else { return Ok(empty(&output::footer(&last))) };
    let chain = Search { cluster: &view.cluster, resources: &view.resources }.chain(change).await?;
    Ok(html! {
        ol.chain {
            @for link in &chain.links {
                li {
                    (headline(view, &link.change))
                    @if link.is_inferred { " " span.chip { "inferred from the owner" } }
                    (widgets::difference(&difference::of(&link.change)))
                    @if let Some(evidence) = &link.evidence { div { (evidence) } }
                }
            }
            @if chain.is_cut_short { li.muted { "A change that is not in the archive, or that you may not read." } }
        }
        p.muted { "Users are authenticated. Causes are as the writers reported them. " (output::reach(last.reaches_back_to)) }
    })
}

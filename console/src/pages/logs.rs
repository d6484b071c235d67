//! Shows the logs of a workload, deleted pods too.

use anyhow::Result;
use balsa_history::logs::{Filter, Line, Logs};
use balsa_history::output::{local, log_text};
use maud::{Markup, html};
use regex::Regex;

use crate::limits::LOG_LINES;
use crate::view::View;
use crate::widgets::hidden;

/// The style sheet has a class for each.
const COLOURS: usize = 5;

pub fn controls(view: &View) -> Markup {
    let address = &view.address;
    html! {
        form action="logs" {
            (hidden(address, &["q", "container", "since"]))
            input #filter name="q" type="search" value=(address.get("q")) aria-label="Filter" placeholder="Filter: a regular expression" data-key="f";
            " " input name="container" value=(address.get("container")) aria-label="Container" placeholder="All containers";
            " " input name="since" value=(address.get("since")) aria-label="Since" placeholder="Since: 2h, 14:05";
            " " button { "Show" }
        }
    }
}

/// Returns the reader, which can go on from there, and the lines up to the view's moment.
pub async fn open(view: &View) -> Result<(Logs, Markup)> {
    let filter = Filter {
        since: view.cluster.time_of(view.moment("since")?).await?,
        until: view.cluster.time_of(view.moment("at")?).await?,
        container: view.address.find("container").map(str::to_owned),
        grep: view.address.find("q").map(Regex::new).transpose()?,
        tail: Some(LOG_LINES),
    };
    let mut logs = Logs::of(&view.cluster, &view.resources, &view.subject()?, filter).await?;
    let mut backlog = logs.backlog().await?;
    if backlog.lines.len() == LOG_LINES {
        backlog
            .gaps
            .push(format!("only the last {LOG_LINES} lines are shown: filter them, or move the time slider"));
    }
    let items = backlog.gaps.into_iter().map(Err).chain(backlog.lines.into_iter().map(Ok));
    Ok((logs, html! { section #log tabindex="0" { @for item in items { (line(view, item)) } } }))
}

pub fn line(view: &View, item: Result<Line, String>) -> Markup {
    match item {
        Err(gap) => html! { div.warning { (gap) } },
        Ok(line) => {
            let colour = line.pod.bytes().map(usize::from).sum::<usize>() % COLOURS;
            let pod = view.address.to("object?kind=pods").with("name", &line.pod);
            html! { div { span.when { (local(line.time)) } " " a class={ "colour" (colour) } href=(pod) { (line.pod) "/" (line.container) } " " (log_text(&line.text)) } }
        }
    }
}

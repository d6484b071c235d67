//! Keeps a page current with server-sent events. `page` replaces its content, and `line` adds to a log.

use anyhow::Result;
use futures::channel::mpsc;
use futures::{FutureExt, SinkExt, Stream, StreamExt, future, stream};
use maud::Markup;
use tokio::time::{Instant, sleep};

use crate::limits::{EVENTS_QUEUED, REFRESH, REFRESH_FACTOR, REFRESH_MAX};
use crate::view::View;
use crate::{pages, widgets};

/// Dropping the stream stops the work.
pub fn events(view: View) -> impl Stream<Item = String> {
    let (mut sender, receiver) = mpsc::channel(EVENTS_QUEUED);
    let work = async move {
        let result = if view.address.page == "logs" {
            follow(&view, &mut sender).await
        } else {
            refresh(&view, &mut sender).await
        };
        // The browser connects again after the last event.
        result.err().map(|error| event("failure", widgets::or_failure(Err(error))))
    };
    stream::select(receiver, work.into_stream().filter_map(future::ready))
}

async fn refresh(view: &View, sender: &mut mpsc::Sender<String>) -> Result<()> {
    let mut last = String::new();
    loop {
        let started = Instant::now();
        let next = event("page", widgets::or_failure(pages::render(view).await));
        if next != last {
            sender.send(next.clone()).await?;
            last = next;
        }
        sleep((started.elapsed() * REFRESH_FACTOR).clamp(REFRESH, REFRESH_MAX)).await;
    }
}

async fn follow(view: &View, sender: &mut mpsc::Sender<String>) -> Result<()> {
    let (logs, backlog) = pages::logs::open(view).await?;
    sender.send(event("page", backlog)).await?;
    if view.cluster.at.is_some() {
        return future::pending().await;
    }
    logs.follow(async |item| Ok(sender.send(event("line", pages::logs::line(view, item))).await?)).await
}

/// The data is a JSON string, so no line break in the cluster's text can begin another event.
fn event(name: &str, content: Markup) -> String {
    format!("event: {name}\ndata: {}\n\n", serde_json::Value::from(content.into_string()))
}

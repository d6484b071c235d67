//! Many watches of the same objects, and how soon each hears of a change.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::load::maps;
use crate::connection::{Access, Connection};
use crate::sample::{self, Sample};

/// In the value that tells when a change was made.
const MARK: char = '@';
const WATCHERS: usize = 200;
const CHANGES: usize = 500;

/// Each of `writers` changes an object of its own, and all watchers hear of it. A latency is that of one delivery.
pub async fn run(access: &Access, writers: usize, on_start: impl FnOnce()) -> Result<Sample> {
    let mut writing = Vec::new();
    for number in 0..writers {
        let mut writer = Connection::open(access).await?;
        let map = format!(r#"{{"apiVersion":"v1","kind":"ConfigMap","metadata":{{"name":"m{number}"}}}}"#);
        // An earlier round may have made it.
        writer.ask("POST", &maps("watched"), "application/json", &map).await?;
        writing.push(writer);
    }
    let listed = writing[0].get(&format!("{}?limit=1", maps("watched"))).await?;
    let revision = listed["metadata"]["resourceVersion"].as_str().context("a list without its version")?;
    let started = Instant::now();
    let each = CHANGES / writers;
    let mut hearing = Vec::new();
    for _ in 0..WATCHERS {
        let connection = watch_after(access, revision).await?;
        hearing.push(tokio::spawn(hear(access.clone(), connection, each * writers, started)));
    }
    on_start();
    let begun = Instant::now();
    let write = async |(number, mut writer): (usize, Connection)| {
        let path = format!("{}/m{number}", maps("watched"));
        for _ in 0..each {
            let patch = format!(r#"{{"data":{{"at":"{MARK}{}"}}}}"#, started.elapsed().as_nanos());
            let answer = writer.ask("PATCH", &path, "application/merge-patch+json", &patch).await?;
            ensure!(answer.code == 200, "a change was answered {}", answer.code);
        }
        Ok(())
    };
    futures::future::try_join_all(writing.into_iter().enumerate().map(write)).await?;
    let latencies = sample::latencies(hearing).await?;
    Ok(Sample::of(latencies, begun.elapsed()))
}

async fn watch_after(access: &Access, revision: &str) -> Result<Connection> {
    let mut connection = Connection::open(access).await?;
    connection.watch(&format!("{}?watch=1&resourceVersion={revision}", maps("watched"))).await?;
    Ok(connection)
}

async fn hear(
    access: Access,
    mut connection: Connection,
    changes: usize,
    started: Instant,
) -> Result<Vec<Duration>> {
    let mut latencies = Vec::with_capacity(changes);
    let (mut rest, mut last) = (Vec::new(), String::new());
    while latencies.len() < changes {
        let Some(chunk) = connection.chunk().await? else {
            // A stock server ends watchers that lag, and clients resume after their last event.
            let event: serde_json::Value =
                serde_json::from_str(&std::mem::take(&mut last)).context("a watch ended without an event")?;
            let revision = event["object"]["metadata"]["resourceVersion"].as_str();
            connection =
                watch_after(&access, revision.with_context(|| format!("a watch ended: {event}"))?).await?;
            rest.clear();
            continue;
        };
        rest.extend_from_slice(&chunk);
        let now = started.elapsed();
        let whole = rest.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        let lines = std::str::from_utf8(&rest[..whole]).context("events are no text")?;
        let sent = lines.split(MARK).skip(1).filter_map(|text| text.split('"').next()?.parse().ok());
        latencies.extend(sent.map(|nanos| now.saturating_sub(Duration::from_nanos(nanos))));
        if let Some(line) = lines.lines().next_back() {
            line.clone_into(&mut last);
        }
        rest.drain(..whole);
    }
    Ok(latencies)
}

//! Reads the logs of all pods of a workload, merged by time.
//!
//! It asks the history API first, which also has deleted pods, old attempts and rotated files. Where the server, the node or the
//! caller's rights do not allow that, it reads what `kubectl logs` can.

mod follow;
mod lines;
mod pods;

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};

use anyhow::Result;
use balsa_machinery::history::Subject;
use futures::stream::LocalBoxStream;
use futures::{StreamExt, TryStreamExt, stream};
use jiff::Timestamp;
use regex::Regex;

use crate::cluster::{Cluster, Query, unless};
use crate::resources::Resources;
pub use lines::Line;
use pods::{Container, Workload};

const READS_AT_ONCE: usize = 8;
/// Lines are merged in memory. Beyond this size, the oldest ones are dropped.
const BACKLOG_BYTES: usize = 256 << 20;
/// The server, the node or the caller's rights do not allow a request to the history API.
const NO_HISTORY: [u16; 5] = [400, 403, 404, 405, 410];

#[derive(Clone, Default)]
pub struct Filter {
    pub since: Option<Timestamp>,
    pub until: Option<Timestamp>,
    pub container: Option<String>,
    pub grep: Option<Regex>,
    /// The number of lines, counted over all pods.
    pub tail: Option<usize>,
}

pub struct Logs {
    cluster: Cluster,
    workload: Workload,
    filter: Filter,
    /// The time of the last line read of each container.
    positions: HashMap<String, Timestamp>,
}

#[derive(Default)]
pub struct Backlog {
    /// Oldest first.
    pub lines: Vec<Line>,
    /// Each names something that is missing, and why.
    pub gaps: Vec<String>,
    /// A log could not be read, and not because it is gone.
    pub has_failed: bool,
}

impl Logs {
    pub async fn of(
        cluster: &Cluster,
        resources: &Resources,
        object: &Subject,
        filter: Filter,
    ) -> Result<Self> {
        let cluster = cluster.view(&object.namespace, None);
        let workload = Workload::find(&cluster, resources, object).await?;
        Ok(Self { cluster, workload, filter, positions: HashMap::new() })
    }

    pub async fn backlog(&mut self) -> Result<Backlog> {
        let (cluster, filter, mut backlog) = (&self.cluster, &self.filter, Backlog::default());
        let containers = self.workload.containers_since(cluster, filter, &mut backlog.gaps).await?;
        let mut reads = stream::iter(&containers).flat_map_unordered(READS_AT_ONCE, |container| {
            let lines = stream::once(read_written(cluster, container, filter)).try_flatten();
            lines.map(move |line| (container, line)).boxed_local()
        });
        let (mut newest, mut bytes, mut is_cut) = (BinaryHeap::new(), 0, false);
        while let Some((container, line)) = reads.next().await {
            let line = match line {
                Ok(line) => line,
                Err(error) => {
                    backlog.gaps.push(format!("{}/{}: {error:#}", container.pod, container.name));
                    backlog.has_failed |= unless::<()>(&[400, 404], Err(error)).is_err();
                    continue;
                }
            };
            self.positions.insert(container.id(), line.time);
            if filter.passes(&line) {
                bytes += line.bytes();
                newest.push(Reverse(line));
            }
            while bytes > BACKLOG_BYTES || filter.tail.is_some_and(|tail| newest.len() > tail) {
                is_cut |= bytes > BACKLOG_BYTES;
                bytes -= newest.pop().map_or(0, |oldest| oldest.0.bytes());
            }
        }
        backlog.gaps.extend(is_cut.then(|| {
            format!("only the newest {} MiB are shown: choose a shorter time", BACKLOG_BYTES >> 20)
        }));
        backlog.lines = newest.into_sorted_vec().into_iter().rev().map(|line| line.0).collect();
        Ok(backlog)
    }
}

impl Filter {
    fn passes(&self, line: &Line) -> bool {
        self.since.is_none_or(|since| line.time >= since)
            && self.until.is_none_or(|until| line.time <= until)
            && self.grep.as_ref().is_none_or(|pattern| pattern.is_match(&line.text))
    }
}

async fn read_written(
    cluster: &Cluster,
    container: &Container,
    filter: &Filter,
) -> Result<LocalBoxStream<'static, Result<Line>>> {
    let since = Query::from_iter(filter.since.map(|time| ("sinceTime", time.to_string())));
    // One line at least, so that following knows where to go on.
    let tail =
        filter.tail.filter(|_| filter.grep.is_none()).map(|count| ("tailLines", count.max(1).to_string()));
    let until = filter.until.map(|time| ("untilTime", time.to_string()));
    let query = since.iter().cloned().chain(tail.clone()).chain(until).collect();
    let whole = lines::read(&cluster.view(&cluster.namespace, container.seen_at), container, query).await;
    if container.is_deleted {
        return whole;
    }
    if let Some(lines) = unless(&NO_HISTORY, whole)? {
        return Ok(lines);
    }
    let query: Query = since.into_iter().chain(tail.filter(|_| filter.until.is_none())).collect();
    lines::read_with_previous(cluster, container, query).await
}

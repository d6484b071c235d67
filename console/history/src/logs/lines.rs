//! Reads one container's log as lines with their times.

use anyhow::{Context, Result};
use futures::stream::LocalBoxStream;
use futures::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, StreamExt, stream};
use jiff::Timestamp;
use serde::Serialize;

use super::pods::Container;
use crate::cluster::{self, Cluster, Query, unless};

/// A longer line is split.
const LINE_BYTES: u64 = 1 << 20;

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Line {
    pub time: Timestamp,
    pub pod: String,
    pub container: String,
    /// It keeps lines of the same time in order.
    #[serde(skip)]
    number: u64,
    pub text: String,
}

impl Line {
    pub(super) fn bytes(&self) -> usize {
        size_of::<Self>() + self.pod.len() + self.container.len() + self.text.len()
    }
}

pub async fn read(
    cluster: &Cluster,
    container: &Container,
    mut query: Query,
) -> Result<LocalBoxStream<'static, Result<Line>>> {
    query.extend([("container", container.name.clone()), ("timestamps", "true".to_owned())]);
    let path = cluster::path("v1", &cluster.namespace, "pods", &container.pod) + "/log";
    let blank = Line { pod: container.pod.clone(), container: container.name.clone(), ..Line::default() };
    Ok(split(cluster.stream(&cluster::with_query(&path, &query)).await?, blank))
}

/// Begins with the container's previous attempt, if the node still has it.
pub async fn read_with_previous(
    cluster: &Cluster,
    container: &Container,
    query: Query,
) -> Result<LocalBoxStream<'static, Result<Line>>> {
    let previous = if container.has_previous {
        unless(
            &[400],
            read(cluster, container, [query.clone(), vec![("previous", "true".to_owned())]].concat()).await,
        )?
    } else {
        None
    };
    Ok(stream::iter(previous).flatten().chain(read(cluster, container, query).await?).boxed_local())
}

fn split(body: impl AsyncBufRead + 'static, blank: Line) -> LocalBoxStream<'static, Result<Line>> {
    let lines =
        stream::try_unfold((Box::pin(body), blank, false), async |(mut body, mut last, continues)| {
            let mut raw = Vec::new();
            if (&mut body).take(LINE_BYTES).read_until(b'\n', &mut raw).await? == 0 {
                return Ok(None);
            }
            let raw = String::from_utf8_lossy(&raw);
            let mut text = raw.trim_end_matches(['\r', '\n']);
            if !continues {
                // A node reports a failure in the middle of a log as a line without a time.
                let parts = text.split_once(' ').and_then(|(time, rest)| Some((time.parse().ok()?, rest)));
                (last.time, text) = parts.with_context(|| format!("{text:.200}"))?;
            }
            last.number += 1;
            Ok(Some((Line { text: text.to_owned(), ..last.clone() }, (body, last, !raw.ends_with('\n')))))
        });
    lines.boxed_local()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lines_are_split_and_a_failure_is_no_line() {
        let body =
            format!("1970-01-01T00:00:01Z \r\n1970-01-01T00:00:02Z {}\ndisk broken\n", "x".repeat(1 << 20));
        let lines =
            futures::executor::block_on_stream(split(futures::io::Cursor::new(body), Line::default()));
        let shown = lines.map(|line| {
            line.map(|line| (line.time.as_second(), line.text.len())).map_err(|error| error.to_string())
        });
        assert_eq!(
            Vec::from_iter(shown),
            [Ok((1, 0)), Ok((2, (1 << 20) - 21)), Ok((2, 21)), Err("disk broken".to_owned())]
        );
    }
}

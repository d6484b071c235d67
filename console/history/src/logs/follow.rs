//! Follows a workload's logs through restarts, rollouts and lost connections. Lines come in the order of their arrival.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use anyhow::{Result, ensure};
use futures::stream::{LocalBoxStream, SelectAll};
use futures::{StreamExt, TryStreamExt, future, stream};
use tokio::time::MissedTickBehavior;

use super::pods::Container;
use super::{Line, Logs, lines};

/// New containers are looked for, and broken streams opened again, this often.
const LOOK: Duration = Duration::from_secs(1);
/// Each takes a connection to its node.
const STREAMS: usize = 100;

impl Logs {
    /// Goes on after the backlog until `show` fails. `show` gets a line, or a failure that will be retried.
    pub async fn follow(
        mut self,
        mut show: impl AsyncFnMut(Result<Line, String>) -> Result<()>,
    ) -> Result<()> {
        let (mut streams, mut open) = (SelectAll::new(), HashSet::new());
        // Containers that have ended are read once for each attempt, and each source's failure is shown once.
        let (mut ended, mut failing) = (HashMap::new(), HashSet::new());
        let mut look = tokio::time::interval(LOOK);
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let event: Option<(String, Option<Result<Line>>)> = tokio::select! {
                Some(event) = streams.next() => Some(event),
                _ = look.tick() => None,
            };
            let (id, error) = match event {
                Some((id, Some(Ok(line)))) => {
                    failing.remove(&id);
                    self.positions.insert(id, line.time);
                    if self.filter.passes(&line) {
                        show(Ok(line)).await?;
                    }
                    continue;
                }
                Some((id, Some(Err(error)))) => (id, error),
                Some((id, None)) => {
                    open.remove(&id);
                    continue;
                }
                None => match self.started().await {
                    Err(error) => (String::new(), error),
                    Ok(living) => {
                        self.positions.retain(|id, _| living.contains_key(id));
                        ended.retain(|id, _| living.contains_key(id));
                        failing.retain(|id| living.contains_key(id));
                        for (id, container) in living {
                            if open.len() < STREAMS
                                && ended.get(&id) != Some(&container.restarts)
                                && open.insert(id.clone())
                            {
                                ended.extend((!container.is_running).then_some((id, container.restarts)));
                                streams.push(self.resume(container));
                            }
                        }
                        continue;
                    }
                },
            };
            if failing.insert(id) {
                show(Err(format!("{error:#}"))).await?;
            }
        }
    }

    async fn started(&self) -> Result<HashMap<String, Container>> {
        let mut all = self.workload.living(&self.cluster).await?;
        all.retain(|one| {
            one.has_started && self.filter.container.as_ref().is_none_or(|name| *name == one.name)
        });
        let running = all.iter().filter(|one| one.is_running).count();
        ensure!(
            running <= STREAMS,
            "cannot follow {running} containers, only {STREAMS}: choose a pod or a container"
        );
        Ok(all.into_iter().map(|container| (container.id(), container)).collect())
    }

    /// Each item has the container's id. The last one has no line.
    fn resume(&self, container: Container) -> LocalBoxStream<'static, (String, Option<Result<Line>>)> {
        let (cluster, id, pod) = (self.cluster.clone(), container.id(), container.pod.clone());
        let last = self.positions.get(&id).copied();
        let mut query = vec![("follow", "true".to_owned())];
        query.extend(last.or(self.filter.since).map(|time| ("sinceTime", time.to_string())));
        let lines = stream::once(async move { lines::read_with_previous(&cluster, &container, query).await })
            .try_flatten();
        let new = lines
            .try_filter(move |line| future::ready(Some(line.time) > last))
            .map_err(move |error| error.context(pod.clone()));
        new.map(Some).chain(stream::iter([None])).map(move |line| (id.clone(), line)).boxed_local()
    }
}

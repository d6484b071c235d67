//! Keeps each node's latest figures, and renews them when a request finds them stale.
//!
//! Promised: a node has at most one scrape at a time and one per `USAGE_FRESH`, however many clients ask or leave.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, sleep, timeout};

use super::figures::Figures;
use crate::limits;

pub(crate) struct Scraper {
    nodes: Mutex<HashMap<String, Scrape>>,
    connections: Arc<Semaphore>,
}

/// Holds `None` while the scrape runs, and then the time at which it ended. A failed scrape has empty figures.
type Scrape = watch::Receiver<Option<(Instant, Arc<Figures>)>>;

impl Scraper {
    pub fn new() -> Self {
        Self { nodes: Mutex::default(), connections: Arc::new(Semaphore::new(limits::USAGE_CONNECTIONS)) }
    }

    pub(super) fn forget_old(&self) {
        self.nodes.lock().retain(|_, scrape| {
            scrape.borrow().as_ref().is_none_or(|(ended, _)| ended.elapsed() < limits::USAGE_LONGEST_WINDOW)
        });
    }

    /// The figures are empty if the node does not respond in time.
    pub(super) async fn figures<F>(
        &self,
        node: &str,
        fetch: impl Fn() -> F + Send + Sync + 'static,
    ) -> Arc<Figures>
    where
        F: Future<Output = Result<String, String>> + Send + 'static,
    {
        let mut scrape = self.join_or_start(node, fetch);
        drop(timeout(limits::USAGE_WAIT, scrape.wait_for(Option::is_some)).await);
        scrape.borrow().clone().map(|(_, figures)| figures).unwrap_or_default()
    }

    fn join_or_start<F>(&self, node: &str, fetch: impl Fn() -> F + Send + Sync + 'static) -> Scrape
    where
        F: Future<Output = Result<String, String>> + Send + 'static,
    {
        let mut nodes = self.nodes.lock();
        let earlier = match nodes.get(node).map(|scrape| (scrape, scrape.borrow().clone())) {
            Some((_, Some((ended, figures)))) if ended.elapsed() >= limits::USAGE_FRESH => figures,
            Some((scrape, _)) => return scrape.clone(),
            None => Arc::default(),
        };
        let (result, scrape) = watch::channel(None);
        nodes.insert(node.to_owned(), scrape.clone());
        let (node, connections) = (node.to_owned(), self.connections.clone());
        balsa_base::task::spawn(async move {
            let figures = measure(&connections, &earlier, fetch).await.unwrap_or_else(|error| {
                tracing::warn!(node, error, "the Metrics API cannot read a node's usage");
                Figures::default()
            });
            result.send_replace(Some((Instant::now(), Arc::new(figures))));
        });
        scrape
    }
}

/// Reads twice if something has no earlier reading, so that the first request already gets rates.
async fn measure<F>(
    connections: &Semaphore,
    earlier: &Figures,
    fetch: impl Fn() -> F,
) -> Result<Figures, String>
where
    F: Future<Output = Result<String, String>>,
{
    let first = read(connections, fetch()).await?.since(earlier);
    if first.has_all_rates() {
        return Ok(first);
    }
    sleep(limits::USAGE_SHORTEST_WINDOW).await;
    Ok(read(connections, fetch()).await?.since(earlier).since_start().since(&first))
}

async fn read(
    connections: &Semaphore,
    page: impl Future<Output = Result<String, String>>,
) -> Result<Figures, String> {
    let _permit = connections.acquire().await;
    Ok(Figures::parse(&timeout(limits::USAGE_READ_TIMEOUT, page).await.map_err(|_| "timed out".to_owned())??))
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};
    use std::sync::atomic::{AtomicU8, Ordering};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn requests_share_a_scrape_and_the_window_is_bounded() {
        static READS: AtomicU8 = AtomicU8::new(0);
        let (scraper, start) = (Scraper::new(), Instant::now());
        let fetch = move || {
            READS.fetch_add(1, Ordering::Relaxed);
            let at = start.elapsed().as_millis() + 1;
            ready(Ok(format!("node_cpu_usage_seconds_total 1 {at}\nnode_memory_working_set_bytes 1")))
        };
        for (pause, window_millis, reads) in [(0, 1000, 2), (5, 1000, 2), (10, 15_000, 3), (600, 1000, 5)] {
            sleep(std::time::Duration::from_secs(pause)).await;
            scraper.forget_old();
            let (figures, _) = tokio::join!(scraper.figures("a", fetch), scraper.figures("a", fetch));
            assert_eq!(
                (figures.node().unwrap().window_millis, READS.load(Ordering::Relaxed)),
                (window_millis, reads)
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_node_delays_only_the_first_request() {
        let (scraper, start) = (Scraper::new(), Instant::now());
        for _ in 0..2 {
            assert_eq!(scraper.figures("a", pending).await.node(), None);
            assert_eq!(start.elapsed(), limits::USAGE_READ_TIMEOUT);
        }
    }
}

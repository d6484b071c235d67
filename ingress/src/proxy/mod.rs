//! The data path. hyper speaks HTTP on both sides and rustls TLS; bodies are streamed and never collected.

mod body;
mod connection;
mod exchange;
mod headers;
mod idle;
mod target;
mod tls;
#[cfg(test)]
mod traffic_test;
mod upstream;

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use tokio::sync::Semaphore;
use tokio_util::task::TaskTracker;

pub use connection::accept;
pub use headers::HOP_BY_HOP;

use crate::Args;
use crate::table::Table;
use upstream::Upstream;

pub struct Proxy {
    table: ArcSwap<Table>,
    upstream: Upstream,
    connections: Arc<Semaphore>,
    requests: Arc<Semaphore>,
    response_timeout: Duration,
    idle_timeout: Duration,
    tasks: TaskTracker,
}

impl Proxy {
    pub fn new(args: &Args) -> Self {
        let seats = || Arc::new(Semaphore::new(args.max_connections as usize));
        Self {
            table: ArcSwap::default(),
            upstream: Upstream::new(),
            connections: seats(),
            requests: seats(),
            response_timeout: args.response_timeout,
            idle_timeout: args.idle_timeout,
            tasks: TaskTracker::new(),
        }
    }

    /// Applies to the next request, also on open connections.
    pub fn install(&self, table: Table) {
        self.upstream.retain(&table);
        self.table.store(Arc::new(table));
    }

    /// Waits for the connections of ports that were closed.
    pub async fn drained(&self) {
        self.tasks.close();
        self.tasks.wait().await;
    }
}

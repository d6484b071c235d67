//! Forwards HTTP requests to backends.
//! hyper speaks HTTP on both sides and rustls TLS; bodies are streamed and never collected.

#[cfg(test)]
mod annotation_test;
mod auth_request;
#[cfg(test)]
mod auth_url_test;
mod authorize;
mod body;
mod connection;
mod exchange;
mod headers;
mod idle;
#[cfg(test)]
mod nginx_test;
mod remote;
mod share;
mod target;
mod tls;
#[cfg(test)]
mod traffic_test;
mod upgrade;
mod upstream;
mod verbatim;

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use balsa_base::listener::{Connections, Limits};
use tokio_util::task::TaskTracker;

pub use connection::accept;
pub use headers::is_editable;

use crate::Args;
use crate::limits::FIRST_REQUEST_TIMEOUT;
use crate::table::Table;
use authorize::Authorizer;
use remote::Remote;
use share::Shares;
use upstream::Upstream;

pub struct Proxy {
    table: ArcSwap<Table>,
    upstream: Upstream,
    remote: Remote,
    authorizer: Authorizer,
    /// Bounds the connections that have sent no request yet. The others count in `connections`.
    accepted: Connections,
    connections: Arc<Shares>,
    requests: Arc<Shares>,
    response_timeout: Duration,
    idle_timeout: Duration,
    tasks: TaskTracker,
}

impl Proxy {
    pub fn new(args: &Args) -> Self {
        let seats = || Shares::new(args.max_connections);
        let limits =
            Limits { first_request: FIRST_REQUEST_TIMEOUT, identified: usize::MAX, ..Limits::MANY_CLIENTS };
        Self {
            table: ArcSwap::default(),
            upstream: Upstream::new(),
            remote: Remote::new(),
            authorizer: Authorizer::new(),
            accepted: Connections::new(limits),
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

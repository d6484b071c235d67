//! The results of the `endpoint` subcommands.

use std::time::Duration;

use balsa_base::flags::duration;
use balsa_wire::etcd::etcdserverpb as pb;

/// What one endpoint says of itself.
#[derive(Debug)]
pub struct Status {
    pub endpoint: String,
    pub response: pb::StatusResponse,
}

#[derive(Debug)]
pub struct Health {
    pub endpoint: String,
    /// `None` if the endpoint could not be asked.
    pub took: Option<Duration>,
    /// `None` if it is healthy.
    pub error: Option<String>,
}

#[derive(Debug)]
pub struct HashKv {
    pub endpoint: String,
    pub response: pb::HashKvResponse,
}

impl Health {
    /// As Go prints a time; nothing if there is none.
    pub fn took_text(&self) -> String {
        self.took.map(duration::print).unwrap_or_default()
    }
}

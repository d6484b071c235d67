//! Renews one lease.
//! A broken connection is replaced, at any endpoint, so a restart of a member does not cost the lease.

use std::time::Duration;

use balsa_wire::etcd::etcdserverpb::lease_client::LeaseClient;
use balsa_wire::etcd::etcdserverpb::{LeaseKeepAliveRequest, LeaseKeepAliveResponse};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status, Streaming};

use super::connect::{self, Connection};
use super::failure::Failure;
use super::flags::Flags;

const RECONNECT_PAUSE: Duration = Duration::from_millis(100);

pub struct Renewals {
    flags: Flags,
    connection: Connection,
    id: i64,
    stream: Option<(mpsc::Sender<LeaseKeepAliveRequest>, Streaming<LeaseKeepAliveResponse>)>,
}

impl Renewals {
    pub fn new(flags: &Flags, connection: Connection, id: i64) -> Self {
        Self { flags: flags.clone(), connection, id, stream: None }
    }

    /// Tries until the server answers or refuses, so the caller must set a deadline. A TTL of 0 means that the lease is gone.
    pub async fn renew(&mut self) -> Result<LeaseKeepAliveResponse, Failure> {
        // A member that is cut off from the leader holds a renewal for longer than many leases last.
        let mut patience = self.flags.dial_timeout;
        loop {
            match tokio::time::timeout(patience, self.try_renew()).await {
                Ok(Ok(response)) => return Ok(response),
                Ok(Err(status))
                    if matches!(status.code(), Code::PermissionDenied | Code::InvalidArgument) =>
                {
                    return Err(status.into());
                }
                Ok(Err(_)) => {}
                // The whole cluster may be this slow.
                Err(_) => patience = patience.saturating_mul(2),
            }
            // The endpoint that failed is tried last.
            let first = self.flags.endpoints.len().min(1);
            self.flags.endpoints.rotate_left(first);
            tokio::time::sleep(RECONNECT_PAUSE).await;
            self.connection = connect::patiently(&self.flags).await?;
        }
    }

    async fn try_renew(&mut self) -> Result<LeaseKeepAliveResponse, Status> {
        let request = LeaseKeepAliveRequest { id: self.id };
        let ended = || Status::unavailable("the server ended the stream");
        let (requests, mut responses) = match self.stream.take() {
            Some((requests, responses)) => {
                requests.try_send(request).map_err(|_| ended())?;
                (requests, responses)
            }
            None => {
                let (requests, queue) = mpsc::channel(1);
                // A stock server sends the head of its response only after a first request.
                requests.try_send(request).map_err(|_| ended())?;
                let mut client = LeaseClient::new(self.connection.clone());
                (requests, client.lease_keep_alive(ReceiverStream::new(queue)).await?.into_inner())
            }
        };
        let response = responses.message().await?.ok_or_else(ended)?;
        self.stream = Some((requests, responses));
        Ok(response)
    }
}

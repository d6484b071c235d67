//! Keeps a lease alive in the background.

use std::time::Duration;

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::lease_client::LeaseClient;
use tokio::sync::watch;
use tokio::time::Instant;

use super::connect::{self, Connection};
use super::failure::Failure;
use super::flags::Flags;
use super::renewals::Renewals;

pub struct Session {
    lease: i64,
    lost: watch::Receiver<bool>,
}

impl Session {
    pub async fn open(flags: &Flags, connection: Connection, ttl: i64) -> Result<Self, Failure> {
        let mut client = LeaseClient::new(connection.clone());
        let request = pb::LeaseGrantRequest { ttl, id: 0 };
        let asked_at = Instant::now();
        let granted = connect::ask(flags, client.lease_grant(request)).await?;
        let (sender, lost) = watch::channel(false);
        let renewals = Renewals::new(flags, connection, granted.id);
        balsa_base::task::spawn(async move {
            keep(renewals, asked_at, granted.ttl).await;
            // The session may be closed already, and then nobody listens.
            let _ = sender.send(true);
        });
        Ok(Self { lease: granted.id, lost })
    }

    pub fn lease(&self) -> i64 {
        self.lease
    }

    /// Resolves once the lease cannot be kept.
    pub async fn lost(&self) {
        let mut lost = self.lost.clone();
        // The sender goes only after it has spoken.
        let _ = lost.wait_for(|lost| *lost).await;
    }

    /// Gives the lease back, and with it the keys that hang on it. It connects anew, since the first member may be gone.
    pub async fn close(self, flags: &Flags) -> Result<(), Failure> {
        let request = pb::LeaseRevokeRequest { id: self.lease };
        let mut client = LeaseClient::new(connect::any(flags).await?);
        connect::ask(flags, client.lease_revoke(request)).await.map(drop)
    }
}

/// Renews three times per time to live. Returns once the lease is gone, or may have expired without an answer.
async fn keep(mut renewals: Renewals, mut asked_at: Instant, mut ttl_seconds: i64) {
    while ttl_seconds > 0 {
        let ttl = Duration::from_secs(ttl_seconds.unsigned_abs());
        let expiry = asked_at + ttl;
        tokio::time::sleep_until(asked_at + ttl / 3).await;
        asked_at = Instant::now();
        let Ok(Ok(answer)) = tokio::time::timeout_at(expiry, renewals.renew()).await else { return };
        ttl_seconds = answer.ttl;
    }
}

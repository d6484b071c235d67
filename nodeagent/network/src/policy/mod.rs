//! Enforces NetworkPolicy for the pods of this node, in the table `inet balsa-policy`.
//!
//! ```text
//!  policies, namespaces, pod addresses ──► plan (pure) ──► rules ──► table ──► one transaction of nft
//!  a worker with a new sandbox ──► Policies::protect ──┘
//! ```
//! Promised: a pod that a known policy selects starts no container before its rules are in the kernel. The rules stay
//! while the agent or the API server is away. A cluster without policies costs one watch and no rule.
//! Not promised: that a change ends established connections.

mod peer;
mod peer_watch;
mod plan;
#[cfg(test)]
mod policy_test;
mod rules;
mod run;
mod spans;
mod table;

use std::sync::Arc;

use k8s_openapi::api::core::v1::Pod;
use tokio::sync::{mpsc, oneshot};

use self::peer::Peer;
pub(crate) use self::run::Enforcer;
use crate::{limits, proxy};

/// The pod workers' handle of the [`Enforcer`]. The default is that of a node that enforces nothing.
#[derive(Clone, Default)]
pub struct Policies(Option<mpsc::Sender<Request>>);

/// While it lives, the addresses of a sandbox count as its pod's, whatever the API says.
pub struct Protection {
    _peer: Arc<Peer>,
}

struct Request {
    peer: Arc<Peer>,
    /// A static pod must start without a control plane.
    is_static: bool,
    answer: oneshot::Sender<Result<(), String>>,
}

impl Policies {
    /// Returns once the policies hold for the pod at these addresses.
    pub async fn protect(
        &self,
        pod: &Pod,
        is_static: bool,
        ips: &[String],
    ) -> Result<Option<Protection>, String> {
        let Some(requests) = self.0.as_ref().filter(|_| !peer::uses_host_network(pod)) else {
            return Ok(None);
        };
        let peer = Arc::new(Peer::at(pod, ips));
        let (answer, answered) = oneshot::channel();
        let request = Request { peer: peer.clone(), is_static, answer };
        let asking = async {
            requests.send(request).await.ok()?;
            answered.await.ok()
        };
        let outcome = tokio::time::timeout(limits::POLICY_WAIT, asking).await.ok().flatten();
        outcome.ok_or("the API server has not sent them, or the pods and namespaces that they select")??;
        Ok(Some(Protection { _peer: peer }))
    }
}

/// Takes the table away: all traffic is allowed again.
pub(crate) async fn remove() -> Result<(), proxy::Error> {
    match table::Table::default().write(None).await {
        Err(proxy::Error::NftMissing) => Ok(()),
        outcome => outcome,
    }
}

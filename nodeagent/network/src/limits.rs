//! Sets the bounds of cluster DNS and NetworkPolicy, and the timeout of a sandbox.

use std::time::Duration;

use balsa_base::backoff::Backoff;

/// A DNS client over TCP has this long to send its next query, and again to read the answer.
pub(crate) const DNS_TCP_TIMEOUT: Duration = Duration::from_secs(10);
/// Queries for foreign names in flight. Each holds a socket, and a dead upstream must not pile them up.
pub(crate) const DNS_FORWARDED: usize = 1000;
/// Those of one pod, so that a pod that asks for slow names leaves room for the others.
pub(crate) const DNS_FORWARDED_PER_CLIENT: usize = DNS_FORWARDED / 4;

/// A container waits this long for the rules of network policies before an event says so.
pub(crate) const POLICY_WAIT: Duration = Duration::from_secs(10);
/// Queued requests to protect a new sandbox; further pod workers wait.
pub(crate) const POLICY_REQUESTS: usize = 64;
/// The least pause between two plans of those rules.
pub(crate) const POLICY_PAUSE: Duration = Duration::from_millis(20);
/// The rules of one namespace on a node. nft's time grows with the square of their sets, and new pods wait for it.
pub(crate) const POLICY_RULES_PER_NAMESPACE: usize = 2000;
pub(crate) const POLICY_RETRY: Duration = Duration::from_secs(5);
/// A watch of peers that sends nothing of its first state for this long counts as refused.
pub(crate) const POLICY_PEER_SILENCE: Duration = Duration::from_secs(8);
/// The wait for the answer whether the node may read policies. A refusal is logged once it has lasted as long.
pub(crate) const POLICY_PERMISSION_WAIT: Duration = Duration::from_secs(4);
/// The first and the longest pause before the node asks again whether it may read policies.
pub(crate) const POLICY_PERMISSION_BACKOFF: Backoff =
    Backoff { first: Duration::from_millis(100), longest: Duration::from_secs(60) };

/// Sandboxes run CNI plugins, which may wait for an address; the stock kubelet doubles the time for them too.
pub const CRI_SANDBOX: Duration = Duration::from_secs(240);

//! Sets the bounds of cluster DNS and NetworkPolicy, and the timeout of a sandbox.

use std::time::Duration;

use balsa_base::backoff::Backoff;

/// A DNS client over TCP has this long to send its next query, and again to read the answer.
pub(crate) const DNS_TCP_TIMEOUT: Duration = Duration::from_secs(10);
/// Queries for foreign names in flight. Each holds a socket, and a dead upstream must not pile them up.
pub(crate) const DNS_FORWARDED: usize = 1000;
/// Those of one pod, so that a pod that asks for slow names leaves room for the others.
pub(crate) const DNS_FORWARDED_PER_CLIENT: usize = DNS_FORWARDED / 4;
/// The wait for one upstream server. Clients give up after 5 s, so two servers must fit.
pub(crate) const DNS_SERVER_TIMEOUT: Duration = Duration::from_secs(2);
/// The wait for all upstream servers of one query.
pub(crate) const DNS_FORWARD_TIMEOUT: Duration = Duration::from_secs(6);
/// The ExternalName Services that one query may pass. A longer chain is taken for a loop.
pub(crate) const DNS_ALIASES: usize = 8;

/// Cached successes, and as many cached denials. CoreDNS's default is about the same.
pub(crate) const DNS_CACHE_ENTRIES: usize = 10_000;
/// The size of each of the two. A usual answer takes 200 bytes with its key, but one may take 64 KiB.
pub(crate) const DNS_CACHE_BYTES: usize = 4 << 20;
/// CoreDNS caches an answer for at least this long, and a failure for exactly this long.
pub(crate) const DNS_CACHE_SHORTEST_SECONDS: u32 = 5;
/// The Corefiles of kubeadm and k3s have `cache 30`.
pub(crate) const DNS_CACHE_LONGEST_SECONDS: u32 = 30;

/// Queries wait for the ConfigMap `coredns-custom` until this long after the start.
pub(crate) const DNS_RULES_WAIT: Duration = Duration::from_secs(1);
/// Its zones, `hosts` and `forward` directives, which a query scans. The API server's 1 MiB bounds its entries.
pub(crate) const DNS_CUSTOM_PARTS: usize = 500;
/// The servers of one `forward` directive, as in CoreDNS.
pub(crate) const DNS_CUSTOM_SERVERS: usize = 15;
/// Nested blocks. A server block with a directive and its options needs two.
pub(crate) const DNS_CUSTOM_DEPTH: usize = 8;
/// Events for one version of the ConfigMap. One more counts the rest.
pub(crate) const DNS_CUSTOM_WARNINGS: usize = 20;
/// The longest note of an Event in `events.k8s.io`.
pub(crate) const DNS_CUSTOM_WARNING_BYTES: usize = 1024;
/// The wait for the API server to list the ConfigMap or to store an Event.
pub(crate) const DNS_API_CALL: Duration = Duration::from_secs(10);
/// The pause before the node asks an API server again that was not available.
pub(crate) const DNS_API_RETRY: Duration = Duration::from_secs(1);
/// The first and the longest pause before the node asks again whether it may read the ConfigMap.
pub(crate) const DNS_PERMISSION_BACKOFF: Backoff =
    Backoff { first: Duration::from_millis(100), longest: Duration::from_secs(120) };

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

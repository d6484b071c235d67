//! The durations of connecting and failing over.

use std::time::Duration;

/// For TCP, TLS and the readiness check of one server, each.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// A server has this head start before the next one is dialled too.
pub const DIAL_STAGGER: Duration = Duration::from_millis(400);
/// The kernel probes a connection without calls this often.
pub const TCP_KEEPALIVE: Duration = Duration::from_secs(1);
/// The kernel gives up on data that is unacknowledged for this long. The peer's kernel acknowledges however busy its
/// process is.
pub const TCP_USER_TIMEOUT: Duration = Duration::from_secs(2);
/// A quiet connection with open calls sends an HTTP/2 ping this often, which starts [`TCP_USER_TIMEOUT`]. Keepalives alone
/// could take twice as long, because a call that is sent between them starts the wait anew.
pub const PING_INTERVAL: Duration = Duration::from_secs(1);
/// The server's process has this long to answer a ping. This finds a hanging server behind a balancer.
pub const PING_TIMEOUT: Duration = Duration::from_secs(30);
/// Both the interval and the timeout of pings on loopback, where no machine can vanish, and of a node, whose pings would take a
/// fifth of the API server's time in a large cluster. A node's heartbeats come more often, so it rarely sends one.
pub const RARE_PING: Duration = Duration::from_secs(15);
/// Files and the ends of certificates are checked this often. It is also the least pause between readiness checks.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A call that has no response after this long causes a readiness check.
pub const SLOW_CALL: Duration = Duration::from_secs(1);
/// Other servers are dialled when the present one has not been ready for this long.
pub const READY_PATIENCE: Duration = Duration::from_secs(2);
/// A stalled watch looks like a quiet one, so its server is checked this often. A node renews its lease as often.
pub const WATCH_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Calls on a replaced connection have this long to finish; then its watches move.
pub const DRAIN: Duration = Duration::from_secs(10);
/// A connection takes no calls during this last part of a certificate's life.
pub const EXPIRY_MARGIN: Duration = Duration::from_secs(4);
/// Upstream's request timeout; watches have none.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// A node waits at most this long before it dials a server that is back.
pub const GIVE_WAY_LONGEST: Duration = Duration::from_secs(8);
/// After an outage this long a node dials at once: the leaders' leases are lost, and its own has little time left.
pub const GIVE_WAY_OUTAGE: Duration = Duration::from_secs(20);

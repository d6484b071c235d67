//! Which connection is closed, and when.

use futures::FutureExt;
use tokio::io::{AsyncReadExt, DuplexStream, duplex};
use tokio::time::Instant;

use super::*;

const LIMITS: Limits =
    Limits { first_request: Duration::from_secs(10), anonymous_per_address: 3, anonymous: 5, identified: 3 };

struct Connection {
    stream: Limited<DuplexStream>,
    peer: Peer,
    _client: DuplexStream,
}

fn connect(port: &Connections, host: u8) -> Connection {
    let (server, _client) = duplex(8);
    let (stream, peer) = port.admit(server, Some([192, 0, 2, host].into()));
    Connection { stream, peer, _client }
}

fn connect_as(port: &Connections, identity: &str) -> Connection {
    let connection = connect(port, 1);
    connection.peer.identify(identity);
    connection
}

/// An `x` for each closed connection, and a dot for each open one.
fn states(connections: &mut [Connection]) -> String {
    let state = |connection: &mut Connection| connection.stream.read_u8().now_or_never().map_or('.', |_| 'x');
    connections.iter_mut().map(state).collect()
}

#[tokio::test(start_paused = true)]
async fn an_address_displaces_its_own_oldest_connections() {
    let port = Connections::new(LIMITS);
    assert_eq!(states(&mut [2, 1, 1, 1, 1, 1].map(|host| connect(&port, host))), ".xx...");
}

#[tokio::test(start_paused = true)]
async fn a_full_port_closes_a_connection_of_the_largest_holder() {
    let port = Connections::new(LIMITS);
    assert_eq!(states(&mut [1, 2, 2, 2, 3, 4, 5, 6].map(|host| connect(&port, host))), "xxx.....");
    assert_eq!(states(&mut [1, 2, 2, 2, 3, 4].map(|host| connect(&port, host))), ".x....");
    let identities = ["admin", "tenant", "tenant", "tenant", "tenant"];
    assert_eq!(states(&mut identities.map(|identity| connect_as(&port, identity))), ".xx..");
}

#[tokio::test(start_paused = true)]
async fn a_flood_from_the_same_address_spares_identified_connections() {
    let port = Connections::new(LIMITS);
    let mut all = vec![connect_as(&port, "admin")];
    all.extend((0..6).map(|_| connect(&port, 1)));
    assert_eq!(states(&mut all), ".xxx...");
}

#[tokio::test(start_paused = true)]
async fn ended_connections_leave_room() {
    let port = Connections::new(LIMITS);
    let mut first = [connect(&port, 1), connect_as(&port, "admin")];
    for _ in 0..10 {
        drop((connect(&port, 1), connect_as(&port, "admin")));
    }
    assert_eq!(states(&mut first), "..");
}

#[tokio::test(start_paused = true)]
async fn a_silent_connection_fails_at_the_deadline() {
    let (port, began) = (Connections::new(LIMITS), Instant::now());
    let (mut silent, heard) = (connect(&port, 1), connect(&port, 1));
    heard.peer.heard();
    silent.stream.read_u8().await.expect_err("no request came");
    assert_eq!(began.elapsed(), LIMITS.first_request);
    assert_eq!(states(&mut [heard]), ".");
}

#[tokio::test(start_paused = true)]
async fn a_displaced_reader_wakes_up() {
    let port = Connections::new(LIMITS);
    let mut first = connect(&port, 1);
    first.peer.heard();
    let reader = tokio::spawn(async move {
        let first = &mut first;
        first.stream.read_u8().await
    });
    tokio::task::yield_now().await;
    let _others = [1, 1, 1].map(|host| connect(&port, host));
    let error = reader.await.expect("no panic").expect_err("it was displaced");
    assert_eq!(error.to_string(), "the peer has too many connections");
}

#[tokio::test(start_paused = true)]
async fn a_full_port_is_reported_once_a_minute() {
    let port = Connections::new(LIMITS);
    let warned_at = || port.pools.lock().warned_at;
    let mut open = Vec::from(["a", "b", "c"].map(|identity| connect_as(&port, identity)));
    assert_eq!(warned_at(), None);
    for is_reported in [true, false, true] {
        open.push(connect_as(&port, "d"));
        assert_eq!(warned_at() == Some(Instant::now()), is_reported);
        tokio::time::advance(WARNING_INTERVAL / 2).await;
    }
}

//! What callers notice of a member that does not answer: a listener whose connections nobody serves, which looks like one
//! that a network has cut off. It is always the first that is asked.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use balsa_base::grpc_target::Target;
use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::kv_server::{Kv, KvServer};
use bytes::Bytes;
use tokio_stream::wrappers::TcpListenerStream;
use tokio_util::sync::CancellationToken;
use tonic::transport::Server;
use tonic::{Request, Response, Status};

use super::fake::{Reply, refuse};
use super::members::{Members, Pace};
use super::{Claims, EtcdConfig, EtcdFiles, Store, StoreError};

const PACE: Pace = Pace { interval: Duration::from_millis(20), patience: Duration::from_millis(250) };

/// A member that serves; counts the writes that it has seen.
#[derive(Clone, Default)]
struct Healthy {
    writes: Arc<AtomicUsize>,
}

#[tonic::async_trait]
impl Kv for Healthy {
    type RangeStreamStream = tokio_stream::Pending<Result<pb::RangeStreamResponse, Status>>;

    async fn range_stream(&self, _: Request<pb::RangeRequest>) -> Reply<Self::RangeStreamStream> {
        refuse()
    }

    async fn range(&self, _: Request<pb::RangeRequest>) -> Reply<pb::RangeResponse> {
        let header = Some(pb::ResponseHeader { revision: 7, ..Default::default() });
        Ok(Response::new(pb::RangeResponse { header, ..Default::default() }))
    }

    async fn txn(&self, _: Request<pb::TxnRequest>) -> Reply<pb::TxnResponse> {
        self.writes.fetch_add(1, Ordering::SeqCst);
        let header = Some(pb::ResponseHeader { revision: 8, ..Default::default() });
        Ok(Response::new(pb::TxnResponse { header, succeeded: true, ..Default::default() }))
    }

    async fn put(&self, _: Request<pb::PutRequest>) -> Reply<pb::PutResponse> {
        refuse()
    }

    async fn delete_range(&self, _: Request<pb::DeleteRangeRequest>) -> Reply<pb::DeleteRangeResponse> {
        refuse()
    }

    async fn compact(&self, _: Request<pb::CompactionRequest>) -> Reply<pb::CompactionResponse> {
        refuse()
    }
}

/// A store of two members, of which only the second serves.
struct Pair {
    store: Store,
    healthy: Healthy,
    second: SocketAddr,
}

impl Pair {
    async fn with_first(first: SocketAddr) -> Pair {
        let healthy = Healthy::default();
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let second = listener.local_addr().unwrap();
        let service = Server::builder().add_service(KvServer::new(healthy.clone()));
        tokio::spawn(service.serve_with_incoming(TcpListenerStream::new(listener)));
        let endpoint = |address| Target::new(&format!("http://{address}"), None).unwrap();
        let store = Store::on(Members::new(vec![endpoint(first), endpoint(second)], PACE), "registry");
        tokio::spawn(store.clone().watch_over(CancellationToken::new()));
        Pair { store, healthy, second }
    }

    async fn create(&self) -> Result<u64, StoreError> {
        self.store.create("/registry/configmaps/n/a", Bytes::new(), false, &Claims::default()).await
    }

    fn writes(&self) -> usize {
        self.healthy.writes.load(Ordering::SeqCst)
    }
}

/// The kernel takes connections in its name.
fn silent() -> TcpListener {
    TcpListener::bind("127.0.0.1:0").unwrap()
}

#[tokio::test]
async fn a_read_that_a_silent_member_keeps_is_answered_by_another_one() {
    let silent = silent();
    let pair = Pair::with_first(silent.local_addr().unwrap()).await;
    for _ in 0..4 {
        assert_eq!(pair.store.current_revision().await.unwrap(), 7);
    }
}

#[tokio::test]
async fn a_read_whose_connection_breaks_is_answered_by_another_member() {
    let breaking = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let pair = Pair::with_first(breaking.local_addr().unwrap()).await;
    // Each connection is taken, and ended once something was said.
    tokio::spawn(async move {
        while let Ok((connection, _)) = breaking.accept().await {
            connection.readable().await.unwrap();
        }
    });
    for _ in 0..4 {
        assert_eq!(pair.store.current_revision().await.unwrap(), 7);
    }
}

#[tokio::test]
async fn a_write_that_a_silent_member_keeps_is_not_made_elsewhere_and_later_ones_are() {
    let silent = silent();
    let pair = Pair::with_first(silent.local_addr().unwrap()).await;
    let kept = pair.create().await;
    assert!(matches!(kept, Err(StoreError::Timeout)), "{kept:?}");
    assert_eq!(pair.writes(), 0);
    for number in 1..=4 {
        assert_eq!(pair.create().await.unwrap(), 8);
        assert_eq!(pair.writes(), number);
    }
}

#[tokio::test]
async fn a_write_that_no_connection_took_is_made_elsewhere_once() {
    let refusing = silent().local_addr().unwrap();
    let pair = Pair::with_first(refusing).await;
    assert_eq!(pair.create().await.unwrap(), 8);
    assert_eq!(pair.writes(), 1);
}

#[tokio::test]
async fn a_watch_of_a_silent_member_ends() {
    let silent = silent();
    let pair = Pair::with_first(silent.local_addr().unwrap()).await;
    let broken = pair.store.watch(tokio_stream::pending()).await.map(drop).unwrap_err();
    assert_eq!(broken.code(), tonic::Code::Unavailable);
    // The healthy member of this test has no watches: who asks again reaches it, and is told so.
    let asked = pair.store.watch(tokio_stream::pending()).await.map(drop).unwrap_err();
    assert_eq!(asked.code(), tonic::Code::Unimplemented);
}

#[tokio::test]
async fn reads_and_watches_leave_a_member_that_is_taken_off_the_list() {
    let silent = silent();
    let pair = Pair::with_first(silent.local_addr().unwrap()).await;
    let servers = vec![format!("http://{}", silent.local_addr().unwrap())];
    let config = EtcdConfig { servers, prefix: "registry".into(), tls: None };
    let store = Store::connect(&config).unwrap();
    let (list, lists) = tokio::sync::watch::channel(Vec::new());
    tokio::spawn(store.clone().follow(config, EtcdFiles::default(), Some(lists), CancellationToken::new()));
    let change = async { list.send(vec![format!("http://{}", pair.second)]).unwrap() };
    let (read, watch, ()) =
        tokio::join!(store.current_revision(), store.watch(tokio_stream::pending()), change);
    assert_eq!(read.unwrap(), 7);
    assert_eq!(watch.map(drop).unwrap_err().code(), tonic::Code::Aborted);
}

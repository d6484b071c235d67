//! A leader whose follower is played by the test, which decides when each append is answered.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use balsa_store::Config;
use balsa_store::config::Url;
use balsa_store::consensus::peers::{CLUSTER_ID_KEY, Dialer, TARGET_KEY};
use balsa_store::consensus::raft_thread::RaftThread;
use balsa_store::consensus::wire;
use balsa_store::member::{Ground, Member};
use balsa_wire::etcd::etcdserverpb::PutRequest;
use balsa_wire::store::append_response::Outcome;
use balsa_wire::store::command::Op;
use balsa_wire::store::peer_client::PeerClient;
use balsa_wire::store::{self as pb, AppendRequest, AppendResponse, RaftVote, ReadIndexRequest};
use futures::{FutureExt, StreamExt};
use tokio::sync::{mpsc, oneshot};
use tonic::body::Body;
use tonic::server::Grpc;
use tonic::{Request, Response, Status, Streaming};
use tonic_prost::ProstCodec;
use tower::service_fn;

/// Grants every vote. Accepts every append at once, until it is told to hold them.
#[derive(Clone)]
struct Follower {
    holds: Arc<AtomicBool>,
    held: mpsc::UnboundedSender<Held>,
    streams: Arc<AtomicU64>,
}

/// An append that waits for its answer.
struct Held {
    stream: u64,
    request: AppendRequest,
    answer: oneshot::Sender<AppendResponse>,
}

impl Held {
    fn accept(self) {
        self.answer.send(accepted(self.request)).unwrap();
    }

    fn refuse_for_a_newer_leader(self) {
        let vote = self.request.vote.unwrap();
        let newer = RaftVote { term: vote.term + 1, candidate: vote.candidate + 1, ..vote };
        self.answer.send(AppendResponse { outcome: Some(Outcome::HigherVote(newer)) }).unwrap();
    }
}

fn accepted(request: AppendRequest) -> AppendResponse {
    let request = wire::append_from(request).unwrap();
    wire::append_result_to(&Ok(request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id)))
}

impl Follower {
    async fn serve(self, call: http::Request<Body>) -> http::Response<Body> {
        if call.uri().path().ends_with("Vote") {
            let grant = service_fn(async |request: Request<pb::VoteRequest>| {
                let vote = request.into_inner().vote;
                Ok(Response::new(pb::VoteResponse { vote, granted: true, last_log: None }))
            });
            return Grpc::new(ProstCodec::default()).unary(grant, call).await;
        }
        let stream = self.streams.fetch_add(1, Ordering::Relaxed);
        let append = service_fn(move |requests: Request<Streaming<AppendRequest>>| {
            let follower = self.clone();
            let answers = requests.into_inner().map(move |request| follower.clone().append(stream, request));
            std::future::ready(Ok(Response::new(answers.buffered(16))))
        });
        Grpc::new(ProstCodec::default()).streaming(append, call).await
    }

    async fn append(
        self,
        stream: u64,
        request: Result<AppendRequest, Status>,
    ) -> Result<AppendResponse, Status> {
        let request = request?;
        if !self.holds.load(Ordering::SeqCst) {
            return Ok(accepted(request));
        }
        let (answer, answered) = oneshot::channel();
        drop(self.held.send(Held { stream, request, answer }));
        answered.await.map_err(|_| Status::unavailable("the test is over"))
    }
}

async fn leader_of(follower: Follower, config: &Config) -> Member {
    let dialer = Dialer::Simulated(Arc::new(move |_| {
        let follower = follower.clone();
        Arc::new(move |call| follower.clone().serve(call).map(Ok).boxed())
    }));
    let ground = Ground { dialer, ..Ground::machine(config).unwrap() };
    let ids = (config.cluster_id(), config.own_id());
    let member = Member::start(config, ids, ground, &RaftThread::here()).await.unwrap();
    member.consensus().watch_leadership().wait_for(|leadership| leadership.is_leader).await.unwrap();
    member
}

fn config(dir: &Path, election_timeout: Duration) -> Config {
    let urls = |name: &str| vec![Url::tcp(name, 2380)];
    Config {
        name: "m0".to_owned(),
        data_dir: dir.to_owned(),
        initial_advertise_peer_urls: urls("m0"),
        initial_cluster: ["m0", "m1"].map(|name| (name.to_owned(), urls(name))).into(),
        heartbeat_interval: election_timeout / 10,
        election_timeout,
        ..Config::default()
    }
}

async fn stop(member: Member) {
    let databases = member.databases.clone();
    member.consensus().shutdown().await;
    member.stop(&Config::default()).await;
    databases.close();
    databases.wait().await;
}

#[tokio::test]
async fn a_leader_that_is_never_answered_reports_no_leader() {
    let dir = tempfile::tempdir().unwrap();
    let (held, _appends) = mpsc::unbounded_channel();
    let follower = Follower { holds: Arc::new(true.into()), held, streams: Arc::default() };
    let leader = leader_of(follower, &config(dir.path(), Duration::from_secs(1))).await;
    let mut leadership = leader.consensus().watch_leadership();
    let lost = leadership.wait_for(|leadership| leadership.leader.is_none());
    tokio::time::timeout(Duration::from_secs(30), lost).await.expect("it notices the silence").unwrap();
    stop(leader).await;
}

/// The answers were on their way before the read came, so another member may have led and written since.
#[tokio::test]
async fn answers_to_appends_from_before_a_read_do_not_confirm_it() {
    let dir = tempfile::tempdir().unwrap();
    // No timer fires during the test.
    let config = config(dir.path(), Duration::from_secs(1_000));
    let (held, mut appends) = mpsc::unbounded_channel();
    let follower = Follower { holds: Arc::default(), held, streams: Arc::default() };
    let leader = leader_of(follower.clone(), &config).await;
    // Unlike the writes of clients, a leader's own do not wait for one another.
    let put = || {
        let (consensus, put) =
            (leader.consensus().clone(), PutRequest { key: "a".into(), ..Default::default() });
        let term = consensus.leadership().term;
        tokio::spawn(async move { consensus.propose_in_term(term, vec![Op::Put(put)]).await })
    };
    let read = || {
        let mut request = Request::new(ReadIndexRequest {});
        request.metadata_mut().insert(CLUSTER_ID_KEY, config.cluster_id().into());
        request.metadata_mut().insert(TARGET_KEY, config.own_id().into());
        let mut client = PeerClient::new(leader.peer_routes());
        tokio::spawn(async move { client.read_index(request).await })
    };
    put().await.unwrap().unwrap();
    read().await.unwrap().expect("a follower that answers confirms a read");

    follower.holds.store(true, Ordering::SeqCst);
    let mut writes = Vec::new();
    while writes.len() < 2 {
        let done = put();
        let append = loop {
            match appends.recv().await.unwrap() {
                append if append.request.entries.is_empty() => append.accept(),
                append => break append,
            }
        };
        writes.push((append, done));
    }
    let reading = read();
    let heartbeat = appends.recv().await.unwrap();
    assert_ne!(heartbeat.stream, writes[0].0.stream);

    // The first commit is announced by an empty append. That ends at the log id that the second answer names.
    let mut announcements = Vec::new();
    for (append, done) in writes {
        append.accept();
        done.await.unwrap().unwrap();
        announcements.push(appends.recv().await.unwrap());
    }
    heartbeat.refuse_for_a_newer_leader();
    let refused = reading.await.unwrap().expect_err("no answer was younger than the read");
    assert_eq!(refused.message(), "etcdserver: not leader");

    drop(announcements);
    stop(leader).await;
}

/// The clock is paused, so that no round counts as slow.
#[tokio::test(start_paused = true)]
async fn a_read_asks_one_of_two_followers_and_fails_if_that_knows_a_newer_leader() {
    // The clock does not advance by itself while a blocking task runs.
    let (_running, until_the_end) = oneshot::channel::<()>();
    tokio::task::spawn_blocking(|| until_the_end.blocking_recv());
    let dir = tempfile::tempdir().unwrap();
    let mut config = config(dir.path(), Duration::from_secs(1_000));
    config.initial_cluster.insert("m2".to_owned(), vec![Url::tcp("m2", 2380)]);
    let (held, mut appends) = mpsc::unbounded_channel();
    let follower = Follower { holds: Arc::default(), held, streams: Arc::default() };
    let leader = leader_of(follower.clone(), &config).await;
    let confirm = || {
        let consensus = leader.consensus().clone();
        tokio::spawn(async move { consensus.confirm_leadership(Duration::from_secs(1)).await })
    };
    for _ in 0..10 {
        confirm().await.unwrap().unwrap();
    }

    follower.holds.store(true, Ordering::SeqCst);
    let confirmed = confirm();
    appends.recv().await.unwrap().accept();
    confirmed.await.unwrap().unwrap();
    assert!(appends.is_empty(), "one answer makes a majority");

    let unconfirmed = confirm();
    // Raft then asks both followers.
    for _ in 0..3 {
        appends.recv().await.unwrap().refuse_for_a_newer_leader();
    }
    leader.consensus().watch_leadership().wait_for(|leadership| !leadership.is_leader).await.unwrap();
    tokio::time::advance(leader.consensus().request_timeout() * 2).await;
    unconfirmed.await.unwrap().unwrap_err();
    drop(appends);
    tokio::time::resume();
    stop(leader).await;
}

#[tokio::test]
async fn a_sole_voter_reads_without_its_raft_thread() {
    let dir = tempfile::tempdir().unwrap();
    let mut config = config(dir.path(), Duration::from_secs(10));
    config.initial_cluster.remove("m1");
    let (ids, raft_thread) = ((config.cluster_id(), config.own_id()), RaftThread::start().unwrap());
    let member = Member::start(&config, ids, Ground::machine(&config).unwrap(), &raft_thread).await.unwrap();
    member.consensus().read_barrier().await.unwrap();
    let ((blocks, blocked), (release, released)) = (oneshot::channel(), std::sync::mpsc::channel::<()>());
    raft_thread.spawn(async move { blocks.send(()).map(|()| released.recv()) });
    blocked.await.unwrap();
    member.consensus().submit_read().unwrap().await.unwrap().unwrap();
    drop(release);
    stop(member).await;
}

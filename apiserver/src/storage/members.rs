//! The members of etcd, and which of them answer.
//!
//! Calls go round the members that do. Each member is asked for a sign of life now and then ([`Members::watch_over`]):
//!
//! ```text
//!  up ── no answer within Pace::patience, no leader, no connection ──► doubted: new calls go elsewhere, reads move
//!  up, doubted ── no answer within twice that time ──► lost: besides, all that waits for it is told, and it is
//!                                                      connected anew
//!  doubted, lost ── answers ──► up
//! ```
//!
//! If none is up all are asked: there is nothing to lose. A lone member is not watched, for there is no other to go to.
//! Why not HTTP/2 pings: a stock etcd hangs up on a client that sends more than one in 5 s.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use balsa_base::grpc_target::Target;
use balsa_wire::etcd::etcdserverpb::RangeRequest;
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::writes::Writes;

pub(super) struct Members {
    /// Never empty.
    members: watch::Sender<Vec<Arc<Member>>>,
    /// Whose turn it is.
    next: AtomicUsize,
    pace: Pace,
}

/// How members are watched.
#[derive(Clone, Copy)]
pub(super) struct Pace {
    /// Between an answer and the next question.
    pub interval: Duration,
    /// Until a member is doubted, and again until it is lost.
    pub patience: Duration,
}

/// Which members get a new connection when the list is replaced.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reconnect {
    New,
    /// The certificates have changed.
    All,
}

struct Member {
    endpoint: Target,
    state: Mutex<State>,
}

struct State {
    is_up: bool,
    line: Line,
}

/// The way to one member, as long as that is believed to work.
#[derive(Clone)]
pub(super) struct Line {
    pub channel: Channel,
    pub writes: Arc<Writes>,
    member: Weak<Member>,
    doubted: CancellationToken,
    lost: CancellationToken,
    retired: CancellationToken,
}

impl Members {
    pub(super) fn new(endpoints: Vec<Target>, pace: Pace) -> Members {
        let members = watch::Sender::new(endpoints.into_iter().map(Member::new).collect());
        Members { members, next: AtomicUsize::new(0), pace }
    }

    /// One for each endpoint, whether it is up or not.
    pub(super) fn channels(&self) -> Vec<Channel> {
        self.members.borrow().iter().map(|member| member.state.lock().line.channel.clone()).collect()
    }

    /// Reads and watches leave the connections that are given up. Writes wait there for their answer.
    pub(super) fn replace(&self, endpoints: Vec<Target>, reconnect: Reconnect) {
        let mut old = self.members.borrow().clone();
        let member = |endpoint: Target| {
            let known = old.iter().position(|member| member.endpoint.url() == endpoint.url());
            match known {
                Some(index) if reconnect == Reconnect::New => old.swap_remove(index),
                Some(index) => {
                    let member = Member::new(endpoint);
                    member.state.lock().is_up = old[index].state.lock().is_up;
                    member
                }
                None => {
                    tracing::info!(member = %endpoint.url(), "etcd has a new member");
                    Member::new(endpoint)
                }
            }
        };
        self.members.send_replace(endpoints.into_iter().map(member).collect());
        for member in old {
            let line = &member.state.lock().line;
            line.doubted.cancel();
            line.retired.cancel();
        }
    }

    /// The next one that is up, or the next one.
    pub(super) fn pick(&self) -> Line {
        let turn = self.next.fetch_add(1, Ordering::Relaxed);
        let members = self.members.borrow();
        let in_turn = || (0..members.len()).map(|step| &members[(turn + step) % members.len()]);
        let up = in_turn().find_map(|member| {
            let state = member.state.lock();
            state.is_up.then(|| state.line.clone())
        });
        up.unwrap_or_else(|| members[turn % members.len()].state.lock().line.clone())
    }

    /// What one call met is worth as much as a sign of life that was asked for.
    pub(super) fn doubt(&self, line: &Line) {
        if self.members.borrow().len() > 1
            && let Some(member) = line.member.upgrade()
        {
            member.doubt("there is no connection");
        }
    }

    pub(super) async fn watch_over(self: Arc<Self>, shutdown: CancellationToken) {
        let mut list = self.members.subscribe();
        loop {
            let members = list.borrow_and_update().clone();
            let all = members.iter().map(|member| member.watch_over(self.pace));
            tokio::select! {
                _ = futures::future::join_all(all), if members.len() > 1 => {}
                _ = list.changed() => {}
                () = shutdown.cancelled() => return,
            }
        }
    }
}

impl Member {
    fn new(endpoint: Target) -> Arc<Member> {
        Arc::new_cyclic(|member| {
            let line = Line::new(member.clone(), &endpoint);
            Member { endpoint, state: Mutex::new(State { is_up: true, line }) }
        })
    }

    async fn watch_over(&self, pace: Pace) {
        loop {
            self.look(pace.patience).await;
            tokio::time::sleep(pace.interval).await;
        }
    }

    async fn look(&self, patience: Duration) {
        let channel = self.state.lock().line.channel.clone();
        let mut sign = std::pin::pin!(sign_of_life(channel));
        let mut answer = tokio::time::timeout(patience, &mut sign).await;
        if answer.is_err() {
            self.doubt("it is slow");
            answer = tokio::time::timeout(patience, sign).await;
        }
        match answer {
            Ok(Ok(())) => self.believe(),
            Ok(Err(status)) => self.doubt(status.message()),
            Err(_) => self.lose(),
        }
    }

    fn believe(&self) {
        let mut state = self.state.lock();
        if !state.is_up {
            tracing::info!(member = %self.endpoint.url(), "etcd member answers again");
        }
        state.is_up = true;
    }

    fn doubt(&self, why: &str) {
        let mut state = self.state.lock();
        if state.is_up {
            tracing::warn!(member = %self.endpoint.url(), why, "etcd member does not serve; asking others");
            state.is_up = false;
            std::mem::take(&mut state.line.doubted).cancel();
        }
    }

    fn lose(&self) {
        let mut state = self.state.lock();
        tracing::debug!(member = %self.endpoint.url(), "etcd member is silent; connecting anew");
        let line = Line::new(state.line.member.clone(), &self.endpoint);
        let old = std::mem::replace(&mut *state, State { is_up: false, line }).line;
        old.doubted.cancel();
        old.lost.cancel();
    }
}

impl Line {
    fn new(member: Weak<Member>, endpoint: &Target) -> Line {
        let (doubted, lost, retired) = Default::default();
        let channel = endpoint.connect_lazy();
        Line { writes: Writes::new(channel.clone()), channel, member, doubted, lost, retired }
    }

    /// The member has left the list, or has a connection with newer certificates.
    pub(super) async fn retired(&self) {
        self.retired.cancelled().await;
    }

    /// Another member would answer sooner.
    pub(super) async fn doubted(&self) {
        self.doubted.cancelled().await;
    }

    /// No answer will come.
    pub(super) async fn lost(&self) {
        self.lost.cancelled().await;
    }
}

/// That a member serves and knows a leader. It reads its own state, so that no other member takes part.
async fn sign_of_life(channel: Channel) -> Result<(), Status> {
    let nothing =
        RangeRequest { key: vec![0].into(), serializable: true, count_only: true, ..Default::default() };
    match KvClient::new(channel).range(super::wants_leader(nothing)).await {
        Err(status) if status.code() == Code::Unavailable => Err(status),
        // Whatever else it has to say, it is there to say it.
        Ok(_) | Err(_) => Ok(()),
    }
}

//! The task that owns a client's present link, and replaces it.
//!
//! ```text
//!  none ── a call wants one ──► in use ── closed, its files changed, a certificate ends ──► none; the old one drains
//!                                  └───── not ready while another server is ─────────────► in use; the old one is cut
//! ```

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwapOption;
use http::Uri;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::{Instant, sleep};

use super::access::FollowedAccess;
use super::dial::{Dialled, dial};
use super::give_way::wait_for_turn;
use super::limits::{CHECK_INTERVAL, DRAIN, EXPIRY_MARGIN, READY_PATIENCE, WATCH_CHECK_INTERVAL};
use super::link::Link;

/// Further calls wait for room.
const WAITING_CALLS: usize = 1024;

type Waiter = oneshot::Sender<Result<Arc<Link>, String>>;

/// The task ends with the last handle.
#[derive(Clone)]
pub struct Handle {
    shared: Arc<Shared>,
    waiters: mpsc::Sender<Waiter>,
}

struct Shared {
    access: Arc<FollowedAccess>,
    link: ArcSwapOption<Link>,
    doubt: Notify,
    has_watches: AtomicBool,
}

impl Handle {
    pub fn spawn(access: Arc<FollowedAccess>) -> Self {
        let shared = Shared { access, link: None.into(), doubt: Notify::new(), has_watches: false.into() };
        let shared = Arc::new(shared);
        let (waiters, inbox) = mpsc::channel(WAITING_CALLS);
        balsa_base::task::spawn(shared.clone().run(inbox));
        Self { shared, waiters }
    }

    pub async fn link(&self) -> Result<Arc<Link>, String> {
        if let Some(link) = self.shared.link.load_full().filter(|link| !link.is_closed()) {
            return Ok(link);
        }
        let (waiter, link) = oneshot::channel();
        // A failed send drops the waiter, which the next line reports.
        let _ = self.waiters.send(waiter).await;
        link.await.map_err(|_| "the client is shutting down")?
    }

    /// Asks for a readiness check of the present server.
    pub fn doubt(&self) {
        self.shared.doubt.notify_one();
    }

    pub fn note_watch(&self) {
        self.shared.has_watches.store(true, Ordering::Relaxed);
    }
}

impl Shared {
    async fn run(self: Arc<Self>, mut inbox: mpsc::Receiver<Waiter>) {
        let mut waiters = Vec::new();
        let (mut broken, mut lost_at, mut failure) = (None, None, None);
        while !waiters.is_empty() || inbox.recv_many(&mut waiters, WAITING_CALLS).await > 0 {
            let dialled = Box::pin(self.connect(broken.take(), lost_at.zip(failure))).await;
            failure = dialled.as_ref().err().cloned();
            waiters.extend(std::iter::from_fn(|| inbox.try_recv().ok()).take(WAITING_CALLS));
            for waiter in waiters.drain(..) {
                let _ = waiter.send(dialled.clone());
            }
            let Ok(mut link) = dialled else { continue };
            self.link.store(Some(link.clone()));
            loop {
                let better = tokio::select! {
                    waiter = hand_out(&link, &mut inbox) => match waiter {
                        Some(waiter) => break waiters.push(waiter),
                        None => return,
                    },
                    () = self.outdated(&link) => break,
                    better = self.better_than(&link) => Arc::new(better),
                };
                tracing::warn!(from = %link.server, to = %better.server, "an apiserver is not ready; moving on");
                self.link.store(Some(better.clone()));
                std::mem::replace(&mut link, better).cut();
            }
            self.link.store(None);
            lost_at = Some(Instant::now());
            broken = link.is_closed().then(|| link.server.clone());
            balsa_base::task::spawn(drain(link));
        }
    }

    /// The server whose link broke is tried last. `outage` has the time when the last link ended, and why dialling has failed since.
    async fn connect(
        &self,
        broken: Option<Uri>,
        outage: Option<(Instant, String)>,
    ) -> Result<Arc<Link>, String> {
        let access = self.access.current();
        if let Some((lost_at, causes)) = outage
            && access.config.is_node
            && !wait_for_turn(&access.servers, lost_at).await
        {
            return Err(causes);
        }
        let mut servers = access.servers.clone();
        servers.sort_by_key(|server| Some(server) == broken.as_ref());
        match dial(&access, &servers).await {
            Dialled::Ready(link) | Dialled::Unready(link) => Ok(Arc::new(link)),
            Dialled::Failed(causes) => Err(causes),
        }
    }

    /// Returns when the link should take no more calls.
    async fn outdated(&self, link: &Link) {
        loop {
            balsa_base::tick::next(CHECK_INTERVAL).await;
            let is_allowed = self.access.current().allows(&link.server, &link.access);
            if !is_allowed || link.is_closed() || link.time_left() < EXPIRY_MARGIN {
                return;
            }
        }
    }

    /// Returns a link to a server that is ready while the present one is not. If all are slow, the present one wins,
    /// because it was asked first.
    async fn better_than(&self, link: &Link) -> Link {
        loop {
            // A check is a request, so it takes no shared tick: all nodes would send theirs at once.
            let pause = if self.has_choice() {
                sleep(WATCH_CHECK_INTERVAL)
            } else {
                balsa_base::tick::next(WATCH_CHECK_INTERVAL)
            };
            let is_due = tokio::select! {
                biased;
                () = self.doubt.notified() => true,
                () = pause => self.has_watches.load(Ordering::Relaxed),
            };
            if is_due && self.has_choice() {
                tokio::select! {
                    biased;
                    () = Box::pin(ready(link)) => {}
                    other = Box::pin(self.another_ready(link)) => return other,
                }
                sleep(CHECK_INTERVAL).await;
            }
        }
    }

    fn has_choice(&self) -> bool {
        self.access.current().servers.len() > 1
    }

    async fn another_ready(&self, link: &Link) -> Link {
        loop {
            sleep(READY_PATIENCE).await;
            let access = self.access.current();
            let mut others = access.servers.clone();
            others.retain(|server| *server != link.server);
            if let Dialled::Ready(other) = dial(&access, &others).await {
                return other;
            }
        }
    }
}

/// Gives the link to calls that asked just before it was there. Returns the first call that needs a new one, or None
/// when the last handle is gone.
async fn hand_out(link: &Arc<Link>, inbox: &mut mpsc::Receiver<Waiter>) -> Option<Waiter> {
    loop {
        let waiter = inbox.recv().await?;
        if link.is_closed() {
            return Some(waiter);
        }
        let _ = waiter.send(Ok(link.clone()));
    }
}

async fn ready(link: &Link) {
    while !link.is_ready().await {
        sleep(CHECK_INTERVAL).await;
    }
}

async fn drain(link: Arc<Link>) {
    sleep(DRAIN.min(link.time_left())).await;
    link.cut();
}

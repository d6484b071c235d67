//! The shares that pods hold of this node, and the queue of pods that wait for a decision.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, Pod};
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::demand::Demand;
use super::predicates;
use super::verdict::{decide, out_of};
use crate::api_link::ApiLink;
use crate::host::pressure::Pressure;
use crate::limits;
use crate::pod::facts;
use crate::pod::refusal::Refusal;
use crate::pod::terms::Terms;

#[derive(Clone, Default)]
pub struct Ledger(watch::Sender<Book>);

#[derive(Default)]
struct Book {
    /// Every pod that ran before this agent started has been entered.
    is_open: bool,
    pressure: Pressure,
    is_shutting_down: bool,
    /// By pod uid.
    shares: BTreeMap<String, Share>,
    /// Creation time and uid, oldest first.
    queue: Vec<(Option<Timestamp>, String)>,
}

struct Share {
    demand: Demand,
    /// The scheduler no longer counts the pod, but its containers may still run.
    is_leaving: bool,
    preempted: CancellationToken,
    eviction: Arc<OnceLock<(String, Terms)>>,
}

/// One pod's place in the queue, and later its share. Dropping it frees both.
pub struct Ticket {
    book: watch::Sender<Book>,
    uid: String,
    pub preempted: CancellationToken,
    /// The message of an eviction. It is set before `preempted` is cancelled.
    pub eviction: Arc<OnceLock<(String, Terms)>>,
}

impl Ledger {
    pub fn open(&self) {
        self.0.send_if_modified(|book| !std::mem::replace(&mut book.is_open, true));
    }

    /// Enters a pod that was admitted before this agent started.
    pub fn restore(&self, pod: &Pod) -> Ticket {
        let ticket = self.ticket(pod);
        if !facts::is_terminal(pod) {
            self.0.send_modify(|book| ticket.grant(book, Demand::of(pod)));
        }
        ticket
    }

    /// Enters a new pod. Younger pods wait until its ticket is admitted, released or dropped.
    pub fn enqueue(&self, pod: &Pod) -> Ticket {
        let created = pod.metadata.creation_timestamp.as_ref().map(|time| time.0);
        self.0.send_modify(|book| {
            let at = book.queue.partition_point(|(other, _)| *other <= created);
            book.queue.insert(at, (created, facts::uid(pod).to_owned()));
        });
        self.ticket(pod)
    }

    pub fn mark_leaving(&self, uid: &str) {
        self.0.send_if_modified(|book| {
            book.shares.get_mut(uid).is_some_and(|share| !std::mem::replace(&mut share.is_leaving, true))
        });
    }

    pub fn is_open(&self) -> bool {
        self.0.borrow().is_open
    }

    pub fn set_pressure(&self, pressure: Pressure) {
        self.0.send_if_modified(|book| std::mem::replace(&mut book.pressure, pressure) != pressure);
    }

    pub fn set_shutting_down(&self, is_shutting_down: bool) {
        self.0.send_modify(|book| book.is_shutting_down = is_shutting_down);
    }

    pub async fn opened(&self) {
        self.0.subscribe().wait_for(|book| book.is_open).await.expect("this ledger is a sender");
    }

    /// Waits until the total requests of these classes and resources differ from `known`.
    pub async fn requests_other_than<const N: usize>(
        &self,
        of: [(facts::QosClass, &str); N],
        known: Option<[i64; N]>,
    ) -> [i64; N] {
        let sum = |book: &Book| {
            of.map(|(class, resource)| {
                let shares = book.shares.values().filter(|share| share.demand.class == class);
                shares.map(|share| share.demand.amount(resource)).fold(0, i64::saturating_add)
            })
        };
        let mut book = self.0.subscribe();
        sum(&book
            .wait_for(|book| book.is_open && Some(sum(book)) != known)
            .await
            .expect("this ledger is a sender"))
    }

    /// The pods that may be evicted, by uid, with their request of `resource`.
    pub fn evictable(&self, resource: &str) -> BTreeMap<String, i64> {
        let book = self.0.borrow();
        let shares = book
            .shares
            .iter()
            .filter(|(_, share)| !share.demand.is_critical && !share.preempted.is_cancelled());
        shares.map(|(uid, share)| (uid.clone(), share.demand.amount(resource))).collect()
    }

    /// Returns when the pod has ended; false if it had ended before.
    pub async fn evict(&self, uid: &str, message: String, terms: Terms) -> bool {
        let is_evicted = self.0.send_if_modified(|book| {
            let Some(share) = book.shares.get_mut(uid) else { return false };
            share.is_leaving = true;
            share.eviction.get_or_init(|| (message, terms));
            share.preempted.cancel();
            true
        });
        self.0
            .subscribe()
            .wait_for(|book| !book.shares.contains_key(uid))
            .await
            .expect("this ledger is a sender");
        is_evicted
    }

    fn ticket(&self, pod: &Pod) -> Ticket {
        Ticket {
            book: self.0.clone(),
            uid: facts::uid(pod).to_owned(),
            preempted: CancellationToken::new(),
            eviction: Arc::default(),
        }
    }
}

impl Ticket {
    /// Returns when the pod may start: it has its share, and leaving pods that were in its way have ended.
    pub async fn admit(&self, pod: &Pod, link: &dyn ApiLink, node_name: &str) -> Result<(), Refusal> {
        let demand = Demand::of(pod);
        let mut node = self.await_turn(pod, link, node_name).await;
        let fits =
            |others: &[&Demand], node: Option<&Node>| decide(pod, &demand, others, node) == Ok(Vec::new());
        if node.is_some()
            && !fits(&self.others(&self.book.borrow(), |share| !share.is_leaving), node.as_deref())
        {
            // The scheduler may have seen a label or a resource that our watch has yet to deliver.
            if let Ok(Ok(live)) = timeout(limits::ADMISSION_NODE, link.node(node_name)).await {
                node = Some(Arc::new(live));
            }
        }
        let mut verdict = Ok(());
        self.book.send_modify(|book| verdict = self.settle(book, pod, &demand, node.as_deref()));
        verdict?;
        let has_room = self.until(|book| fits(&self.others(book, |_| true), node.as_deref()));
        timeout(limits::ADMISSION_HANDOVER, has_room).await.ok();
        Ok(())
    }

    /// Changes the share to the pod's new requests. A refusal is `Infeasible` if the empty node is too small, else `Deferred`.
    pub fn resize(&self, pod: &Pod, node: Option<&Node>) -> Result<(), Refusal> {
        let demand = Demand::of(pod);
        let mut refusal = None;
        self.book.send_if_modified(|book| {
            let Some(old) = book.shares.get(&self.uid) else { return false };
            let growth = demand.where_above(&old.demand);
            let check = |reason: &str, others: &[&Demand]| {
                Some(Refusal::new(reason, out_of(&growth.shortage(others, node)?).message))
            };
            refusal = check("Infeasible", &[]).or_else(|| check("Deferred", &self.others(book, |_| true)));
            if !book.is_open {
                refusal = Some(Refusal::new(
                    "Deferred",
                    "the node agent has just started and is counting its pods",
                ));
            }
            let share = book.shares.get_mut(&self.uid).filter(|_| refusal.is_none());
            share.map(|share| share.demand = demand).is_some()
        });
        refusal.map_or(Ok(()), Err)
    }

    /// Whether another pod has a share that the scheduler still counts.
    pub fn is_staying(&self, uid: &str) -> bool {
        self.book.borrow().shares.get(uid).is_some_and(|share| !share.is_leaving)
    }

    pub fn mark_leaving(&self) {
        Ledger(self.book.clone()).mark_leaving(&self.uid);
    }

    pub fn release(&self) {
        self.book.send_if_modified(|book| {
            let was_queued = book.queue.extract_if(.., |(_, uid)| *uid == self.uid).count() > 0;
            book.shares.remove(&self.uid).is_some() || was_queued
        });
    }

    /// Returns the node as last seen.
    async fn await_turn(&self, pod: &Pod, link: &dyn ApiLink, node_name: &str) -> Option<Arc<Node>> {
        if !facts::is_static(pod) {
            self.until(|book| book.is_open && book.queue.first().is_none_or(|(_, uid)| *uid == self.uid))
                .await;
        } else if !self.book.borrow().is_open {
            return None;
        }
        timeout(limits::ADMISSION_NODE, link.followed_node(node_name)).await.ok().flatten()
    }

    fn settle(
        &self,
        book: &mut Book,
        pod: &Pod,
        demand: &Demand,
        node: Option<&Node>,
    ) -> Result<(), Refusal> {
        book.queue.retain(|(_, uid)| *uid != self.uid);
        if book.is_shutting_down {
            return Err(Refusal::new("NodeShutdown", "Pod was rejected as the node is shutting down."));
        }
        predicates::pressure(pod, demand, book.pressure)?;
        let mut staying: Vec<&mut Share> =
            book.shares.values_mut().filter(|share| !share.is_leaving).collect();
        let others: Vec<&Demand> = staying.iter().map(|share| &share.demand).collect();
        for victim in decide(pod, demand, &others, node)? {
            staying[victim].is_leaving = true;
            staying[victim].preempted.cancel();
        }
        self.grant(book, demand.clone());
        Ok(())
    }

    fn grant(&self, book: &mut Book, demand: Demand) {
        let (preempted, eviction) = (self.preempted.clone(), self.eviction.clone());
        book.shares.insert(self.uid.clone(), Share { demand, is_leaving: false, preempted, eviction });
    }

    fn others<'a>(&self, book: &'a Book, counts: fn(&Share) -> bool) -> Vec<&'a Demand> {
        let others = book.shares.iter().filter(|(uid, share)| **uid != self.uid && counts(share));
        others.map(|(_, share)| &share.demand).collect()
    }

    async fn until(&self, holds: impl FnMut(&Book) -> bool) {
        self.book.subscribe().wait_for(holds).await.expect("this ticket holds a sender");
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.release();
    }
}

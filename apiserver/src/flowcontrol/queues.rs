//! Fair queuing: which of the waiting requests of a level goes next. A pure state machine; the clock is an argument.
//!
//! Each flow is dealt a hand of queues and waits in the one with the least work. All queues that have requests are owed the
//! same share of the level's seats. `progress` measures that share, in seat-seconds since the level was last idle; a queue's
//! `next_start` is the reading at which its next request is due. The queue whose next request would be done first goes first,
//! so a flow that asks for little hardly waits, whatever the others ask for.
//!
//! Only queues with requests exist, so that a level may have millions of them.
//! Source: KEP-1040 and k8s.io/apiserver util/flowcontrol/fairqueuing (behaviour).

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use balsa_kinds::flow::hand;

/// What a seat is believed to be needed for, until the request has ended and it is known.
const EXPECTED_SECONDS: f64 = 0.003;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shape {
    pub queues: u32,
    pub hand_size: u32,
    /// Requests in one queue.
    pub length_limit: u32,
}

/// When something happens, and how many seats the level has then.
#[derive(Debug, Clone, Copy)]
pub(super) struct Moment {
    /// Since any fixed time.
    pub now: Duration,
    pub limit: u32,
}

/// What a request takes.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Work {
    /// While it is served.
    pub seats: u32,
    /// Afterwards, while watchers are told what it changed.
    pub final_seats: u32,
    pub lingers: Duration,
    /// Its seats are for the beginning of a watch.
    pub is_watch: bool,
}

impl Work {
    pub const ONE_SEAT: Work = Work::seats(1);

    pub const fn seats(seats: u32) -> Work {
        Work { seats, final_seats: 0, lingers: Duration::ZERO, is_watch: false }
    }

    /// Held from the beginning to the end.
    pub fn most_seats(&self) -> u32 {
        self.seats.max(self.final_seats)
    }

    fn seat_seconds(&self) -> f64 {
        f64::from(self.seats) * EXPECTED_SECONDS + f64::from(self.final_seats) * self.lingers.as_secs_f64()
    }
}

/// Where a request waits, or came from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Ticket {
    pub queue: u32,
    number: u64,
}

pub(super) struct Waiting<T> {
    pub ticket: Ticket,
    pub work: Work,
    pub item: T,
    /// Reading of the progress.
    arrived: f64,
}

pub(super) struct Queue<T> {
    pub waiting: VecDeque<Waiting<T>>,
    pub next_start: f64,
    pub executing: u32,
    pub seats_in_use: u32,
}

pub(super) struct Queues<T> {
    shape: Shape,
    active: BTreeMap<u32, Queue<T>>,
    progress: f64,
    updated: Duration,
    /// Of all requests that wait or were let in from a queue.
    seats_asked: u32,
    seats_waiting: u32,
    joined: u64,
    last_served: u32,
}

impl<T> Queues<T> {
    pub(super) fn new(shape: Shape) -> Queues<T> {
        Queues {
            shape,
            active: BTreeMap::new(),
            progress: 0.0,
            updated: Duration::ZERO,
            seats_asked: 0,
            seats_waiting: 0,
            joined: 0,
            last_served: 0,
        }
    }

    /// Requests in queues that there are no more stay in them until their turn.
    pub(super) fn reshape(&mut self, shape: Shape) {
        self.shape = shape;
    }

    pub(super) fn active(&self) -> &BTreeMap<u32, Queue<T>> {
        &self.active
    }

    pub(super) fn seats_waiting(&self) -> u32 {
        self.seats_waiting
    }

    /// Puts a request into a queue. `is_full`: all seats of the level are taken, so that a full queue refuses.
    pub(super) fn join(
        &mut self,
        at: Moment,
        flow: u64,
        work: Work,
        is_full: bool,
        item: T,
    ) -> Result<Ticket, T> {
        self.advance(at);
        let index = self.shortest_of(flow);
        let length = self.active.get(&index).map_or(0, |queue| queue.waiting.len());
        if is_full && length >= self.shape.length_limit as usize {
            return Err(item);
        }
        self.joined += 1;
        let ticket = Ticket { queue: index, number: self.joined };
        let progress = self.progress;
        let queue = self.active.entry(index).or_insert_with(|| Queue {
            waiting: VecDeque::new(),
            next_start: progress,
            executing: 0,
            seats_in_use: 0,
        });
        queue.waiting.push_back(Waiting { ticket, work, item, arrived: progress });
        queue.bound_next_start();
        self.seats_asked += work.most_seats();
        self.seats_waiting += work.most_seats();
        Ok(ticket)
    }

    /// The next request, if `take` gets its seats. Nothing goes before it, or a wide one would never go.
    pub(super) fn next(&mut self, at: Moment, take: impl FnOnce(u32) -> bool) -> Option<Waiting<T>> {
        self.advance(at);
        let index = self.next_queue()?;
        let queue = self.active.get_mut(&index)?;
        let seats = queue.waiting.front()?.work.most_seats();
        if !take(seats) {
            return None;
        }
        let request = queue.waiting.pop_front()?;
        queue.next_start += request.work.seat_seconds();
        queue.executing += 1;
        queue.seats_in_use += seats;
        queue.bound_next_start();
        self.seats_waiting -= seats;
        self.last_served = index;
        Some(request)
    }

    /// A request that was let in has ended, `took` after it was. Its queue pays for what it really used.
    pub(super) fn finish(&mut self, at: Moment, ticket: Ticket, work: Work, took: Duration) {
        self.advance(at);
        let Some(queue) = self.active.get_mut(&ticket.queue) else { return };
        queue.next_start += f64::from(work.seats) * (took.as_secs_f64() - EXPECTED_SECONDS);
        queue.executing -= 1;
        queue.seats_in_use -= work.most_seats();
        queue.bound_next_start();
        self.seats_asked -= work.most_seats();
        self.forget_if_idle(ticket.queue);
    }

    /// Takes out a request that gave up; None if it does not wait any more.
    pub(super) fn leave(&mut self, at: Moment, ticket: Ticket) -> Option<Waiting<T>> {
        self.advance(at);
        let queue = self.active.get_mut(&ticket.queue)?;
        let place = queue.waiting.iter().position(|waiting| waiting.ticket == ticket)?;
        let request = queue.waiting.remove(place)?;
        queue.bound_next_start();
        self.seats_asked -= request.work.most_seats();
        self.seats_waiting -= request.work.most_seats();
        self.forget_if_idle(ticket.queue);
        Some(request)
    }

    /// Each active queue was owed its share of the seats since the last look.
    fn advance(&mut self, at: Moment) {
        let passed = at.now.saturating_sub(self.updated).as_secs_f64();
        self.updated = at.now.max(self.updated);
        if self.active.is_empty() {
            self.progress = 0.0;
            return;
        }
        self.progress += passed * f64::from(self.seats_asked.min(at.limit)) / self.active.len() as f64;
    }

    /// Of the flow's hand, the queue with the least work in it. The search begins at another card each time.
    fn shortest_of(&self, flow: u64) -> u32 {
        let hand: Vec<u32> = hand::deal(flow, self.shape.queues, self.shape.hand_size).collect();
        let first = (self.joined % hand.len() as u64) as usize;
        let in_turn = hand[first..].iter().chain(&hand[..first]).copied();
        let waiting = |index: &u32| self.active.get(index).map_or(0.0, Queue::waiting_seat_seconds);
        in_turn.min_by(|a, b| waiting(a).total_cmp(&waiting(b))).unwrap_or_default()
    }

    /// The queue whose next request is done first; among equals the one after that served last.
    fn next_queue(&self) -> Option<u32> {
        let later = self.active.range(self.last_served.saturating_add(1)..);
        let in_turn = later.chain(self.active.range(..=self.last_served));
        let due = in_turn.filter_map(|(index, queue)| {
            let first = queue.waiting.front()?;
            Some((*index, queue.next_start + first.work.seat_seconds()))
        });
        due.min_by(|a, b| a.1.total_cmp(&b.1)).map(|(index, _)| index)
    }

    fn forget_if_idle(&mut self, index: u32) {
        if self.active.get(&index).is_some_and(|queue| queue.waiting.is_empty() && queue.executing == 0) {
            self.active.remove(&index);
        }
    }
}

impl<T> Queue<T> {
    /// A queue that did not use its share does not save it up: no request is due before it came.
    fn bound_next_start(&mut self) {
        if let Some(first) = self.waiting.front() {
            self.next_start = self.next_start.max(first.arrived);
        }
    }

    pub(super) fn waiting_seat_seconds(&self) -> f64 {
        self.waiting.iter().map(|waiting| waiting.work.seat_seconds()).sum()
    }
}

//! Strikes the packets of the calling thread's network namespace.
//!
//! The kernel drops incoming packets by itself, and may delay a pod's outgoing ones.
//! All else goes through a queue, since a rule that drops an outgoing packet
//! gives the sender an error, which a real network does not.

use std::time::Duration;

use anyhow::Result;

use crate::job::{Effect, Evidence, Held, Job, Traffic};
use crate::queue::Queue;
use crate::{netem, rules};

const MILLION: f64 = 1e6;
/// Removing netem drops the packets that it holds, so they get this long to leave.
const DRAIN_MAX: Duration = Duration::from_secs(5);

pub struct Network<'a> {
    job: &'a Job,
    effect: &'a Effect,
    queue: Option<Queue>,
    /// The packets that the kernel struck by itself. It is read once, at the end: the queue would stand still while `nft` runs.
    hits: u64,
}

pub fn inject<'a>(job: &'a Job, traffic: &Traffic, effect: &'a Effect) -> Result<Network<'a>> {
    let (mut queue, mut enqueue) = (None, String::new());
    if let Some((latency, jitter)) = for_netem(job, traffic, effect)
        && let Some(statement) = netem::add(job, latency, jitter)?
    {
        enqueue = statement;
    } else if needs_queue(traffic, effect) {
        let number = queue.insert(Queue::open(effect.clone())?).number;
        rules::add_queue(job, number)?;
        enqueue = format!("meta mark set meta mark | {}", rules::mark(number));
    }
    let (incoming, outgoing) = match effect {
        Effect::Drop { share } => {
            let chosen =
                format!("numgen random mod {MILLION} <= {}", ((share * MILLION).round() - 1.0).max(0.0));
            (format!("{chosen} counter name hits drop"), format!("{chosen} {enqueue}"))
        }
        Effect::Refuse {} => ("counter name hits reject with tcp reset".to_owned(), String::new()),
        Effect::FailDns { .. } => (format!("udp sport 53 {enqueue}"), String::new()),
        Effect::Delay { .. } | Effect::Limit { .. } => (enqueue.clone(), enqueue),
    };
    rules::add(job, traffic, [&incoming, &outgoing])?;
    Ok(Network { job, effect, queue, hits: 0 })
}

impl Held for Network<'_> {
    fn hold(&mut self, time: Duration) -> Result<()> {
        match &mut self.queue {
            Some(queue) => queue.serve(time)?,
            None => std::thread::sleep(time),
        }
        Ok(())
    }

    fn evidence(&self) -> Result<Evidence> {
        let unit = match self.effect {
            Effect::Drop { .. } => "packets dropped",
            Effect::Refuse {} => "packets refused",
            Effect::Delay { .. } => "packets delayed",
            Effect::Limit { .. } => "packets throttled",
            Effect::FailDns { .. } => "DNS queries failed",
        };
        Ok(Evidence::new(self.hits + self.queue.as_ref().map_or(0, |queue| queue.struck), unit))
    }

    fn release(&mut self) -> Result<()> {
        rules::disarm(self.job)?;
        match (&mut self.queue, self.effect) {
            (Some(queue), _) => queue.drain()?,
            (None, Effect::Delay { latency, jitter }) => {
                std::thread::sleep(DRAIN_MAX.min(*latency + *jitter))
            }
            (None, _) => {}
        }
        self.hits = rules::hits(self.job)?;
        Ok(())
    }
}

pub fn undo(job: &Job, traffic: &Traffic, effect: &Effect) -> Result<()> {
    rules::remove(job)?;
    if for_netem(job, traffic, effect).is_some() {
        netem::remove(job)?;
    }
    if needs_queue(traffic, effect) { rules::remove_queue(job) } else { Ok(()) }
}

/// A machine's own qdiscs are left alone.
fn for_netem(job: &Job, traffic: &Traffic, effect: &Effect) -> Option<(Duration, Duration)> {
    let Effect::Delay { latency, jitter } = effect else { return None };
    (job.network_namespace.is_some() && !traffic.incoming).then_some((*latency, *jitter))
}

pub fn needs_queue(traffic: &Traffic, effect: &Effect) -> bool {
    traffic.outgoing || !matches!(effect, Effect::Drop { .. } | Effect::Refuse {})
}

//! Strikes the packets of the calling thread's network namespace.
//!
//! The kernel drops incoming packets by itself. All else goes through a queue, since a rule that drops an outgoing packet
//! gives the sender an error, which a real network does not.

use std::time::Duration;

use anyhow::Result;

use crate::job::{Effect, Evidence, Held, Job, Traffic};
use crate::queue::Queue;
use crate::rules;

const MILLION: f64 = 1e6;

pub struct Network<'a> {
    job: &'a Job,
    effect: &'a Effect,
    queue: Option<Queue>,
    /// By the kernel. It is read once, at the end: the queue would stand still while `nft` runs.
    dropped: u64,
}

pub fn inject<'a>(job: &'a Job, traffic: &Traffic, effect: &'a Effect) -> Result<Network<'a>> {
    let (mut queue, mut enqueue) = (None, String::new());
    if needs_queue(traffic, effect) {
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
        Effect::FailDns { .. } => (format!("udp sport 53 {enqueue}"), String::new()),
        Effect::Delay { .. } | Effect::Limit { .. } => (enqueue.clone(), enqueue),
    };
    rules::add(job, traffic, [&incoming, &outgoing])?;
    Ok(Network { job, effect, queue, dropped: 0 })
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
            Effect::Delay { .. } => "packets delayed",
            Effect::Limit { .. } => "packets throttled",
            Effect::FailDns { .. } => "DNS queries failed",
        };
        Ok(Evidence::new(self.dropped + self.queue.as_ref().map_or(0, |queue| queue.struck), unit))
    }

    fn release(&mut self) -> Result<()> {
        rules::disarm(self.job)?;
        self.queue.as_mut().map_or(Ok(()), Queue::drain)?;
        self.dropped = rules::hits(self.job)?;
        Ok(())
    }
}

pub fn undo(job: &Job, traffic: &Traffic, effect: &Effect) -> Result<()> {
    rules::remove(job)?;
    if needs_queue(traffic, effect) { rules::remove_queue(job) } else { Ok(()) }
}

fn needs_queue(traffic: &Traffic, effect: &Effect) -> bool {
    traffic.outgoing || !matches!(effect, Effect::Drop { .. })
}

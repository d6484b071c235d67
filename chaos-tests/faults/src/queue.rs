//! Holds back, drops or changes the packets of one NFQUEUE.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use nfq::{Message, Verdict};

use crate::job::Effect;
use crate::{dns, rules};

/// One for each of the eight bits of the mark that faults use.
const NUMBERS: Range<u16> = 47_000..47_008;
/// A held packet takes about 4 KiB here, besides its size in the kernel.
const PACKETS_MAX: u32 = 8192;
/// The library does not expose its socket, so it is polled.
const POLL_INTERVAL: Duration = Duration::from_micros(500);
/// A limited link drops what would wait longer, as a router's buffer does.
const BACKLOG_MAX: Duration = Duration::from_millis(200);
/// The kernel tells a packet's length only if a part of it is copied.
const HEAD_BYTES: u16 = 20;
const DNS_BYTES: u16 = 8192;
const HOOK_PREROUTING: u8 = 0;

pub struct Queue {
    pub number: u16,
    pub struck: u64,
    socket: nfq::Queue,
    effect: Effect,
    /// By the time of release and the packet's id.
    held: BTreeMap<(Instant, u32), Message>,
    /// When the limited link has sent all that it holds, in each direction.
    idle_at: [Instant; 2],
}

impl Queue {
    pub fn open(effect: Effect) -> Result<Self> {
        let mut socket = nfq::Queue::open().context("open a netfilter socket")?;
        let number = NUMBERS.into_iter().find(|number| socket.bind(*number).is_ok());
        let number = number.context("no packet queue is free: a pod or machine takes 8 network faults at once, and the kernel needs nfnetlink_queue")?;
        let (is_delay, is_dns) =
            (matches!(effect, Effect::Delay { .. }), matches!(effect, Effect::FailDns { .. }));
        socket.set_copy_range(number, if is_dns { DNS_BYTES } else { HEAD_BYTES })?;
        socket.set_queue_max_len(number, PACKETS_MAX)?;
        // For the other effects, a packet that finds the queue full would have been dropped anyway.
        socket.set_fail_open(number, is_delay || is_dns)?;
        socket.set_recv_gso(number, is_delay)?;
        socket.set_nonblocking(true);
        Ok(Self { number, struck: 0, socket, effect, held: BTreeMap::new(), idle_at: [Instant::now(); 2] })
    }

    pub fn serve(&mut self, time: Duration) -> Result<()> {
        let began = Instant::now();
        while began.elapsed() < time {
            if !self.receive()? {
                std::thread::sleep(POLL_INTERVAL);
            }
            while let Some(due) = self.held.first_entry().filter(|first| first.key().0 <= Instant::now()) {
                self.socket.verdict(due.remove()).context("release a packet")?;
            }
        }
        Ok(())
    }

    /// Releases all packets. No rule may add more.
    pub fn drain(&mut self) -> Result<()> {
        for _ in 0..PACKETS_MAX {
            if !self.receive()? {
                break;
            }
        }
        std::mem::take(&mut self.held)
            .into_values()
            .try_for_each(|packet| self.socket.verdict(packet))
            .context("release a packet")
    }

    /// Returns false if nothing was waiting.
    fn receive(&mut self) -> Result<bool> {
        let mut packet = match self.socket.recv() {
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
            // The kernel emptied the queue when another fault's table was removed, and a verdict came too late.
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(true),
            received => received.context("read a packet")?,
        };
        // Without this fault's mark, the packet passes the chain again and meets the other faults.
        packet.set_nfmark(packet.get_nfmark() & !rules::mark(self.number));
        packet.set_verdict(Verdict::Repeat);
        let (due, is_struck) = self.strike(&mut packet, Instant::now());
        self.struck += u64::from(is_struck);
        self.held.insert((due, packet.get_packet_id()), packet);
        Ok(true)
    }

    fn strike(&mut self, packet: &mut Message, now: Instant) -> (Instant, bool) {
        let idle_at = &mut self.idle_at[usize::from(packet.get_hook() == HOOK_PREROUTING)];
        match &self.effect {
            Effect::Delay { latency, jitter } => {
                (now + rand::random_range(latency.saturating_sub(*jitter)..=*latency + *jitter), true)
            }
            Effect::Limit { bytes_per_second } if *idle_at < now + BACKLOG_MAX => {
                let (due, sending) =
                    (now.max(*idle_at), packet.get_original_len() as f64 / *bytes_per_second.max(&1) as f64);
                *idle_at = due + Duration::from_secs_f64(sending);
                (due, due > now)
            }
            Effect::Drop { .. } | Effect::Refuse {} | Effect::Limit { .. } => {
                packet.set_verdict(Verdict::Drop);
                (now, true)
            }
            Effect::FailDns { names } => {
                let is_whole = packet.get_original_len() == packet.get_payload().len();
                let failed = dns::failed(packet.get_payload(), names).filter(|_| is_whole);
                (now, failed.map(|changed| packet.set_payload(changed)).is_some())
            }
        }
    }
}

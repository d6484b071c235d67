//! Decides from a series of readings whether the node is under pressure and whether a pod must go. Pure.
//!
//! ```text
//! enough ──below the threshold──► short ──for its grace period (none if hard)──► evicting
//!    ▲◄────at the threshold─────────┘                                              │
//!    └──────────────────────at the threshold plus the minimum reclaim──────────────┘
//! ```

use std::collections::BTreeMap;
use std::time::Duration;

use balsa_machinery::Quantity;
use tokio::time::Instant;

use super::Settings;
use crate::host::pressure::Pressure;
use crate::host::signals::{Reading, Signal};
use crate::host::thresholds::Thresholds;
use crate::limits;
use crate::pod::terms::Terms;

pub struct Monitor {
    hard: Thresholds,
    settings: Settings,
    transition: Duration,
    /// The most urgent comes first: hard before soft, then memory before the rest.
    shortages: BTreeMap<(Kind, Signal), Shortage>,
    last_short: BTreeMap<Signal, Instant>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Hard,
    Soft,
}

/// A signal that is below a threshold.
#[derive(Clone, Copy)]
pub struct Shortage {
    pub reading: Reading,
    pub terms: Terms,
    threshold: u64,
    since: Instant,
    is_due: bool,
}

impl Monitor {
    pub fn new(hard: Thresholds, settings: Settings, transition: Duration) -> Self {
        Self { hard, settings, transition, shortages: BTreeMap::new(), last_short: BTreeMap::new() }
    }

    /// Returns the shortage for which a pod must go now.
    pub fn step(&mut self, readings: &[Reading], now: Instant) -> Option<Shortage> {
        let pairs = readings.iter().flat_map(|reading| [(Kind::Hard, *reading), (Kind::Soft, *reading)]);
        self.shortages =
            pairs.filter_map(|(kind, it)| Some(((kind, it.signal), self.shortage(kind, it, now)?))).collect();
        self.last_short.retain(|_, seen| now - *seen < self.transition);
        self.last_short.extend(self.shortages.keys().map(|(_, signal)| (*signal, now)));
        self.shortages.values().find(|shortage| shortage.is_due).copied()
    }

    pub fn pressure(&self) -> Pressure {
        Pressure::of(self.last_short.keys().copied())
    }

    fn shortage(&self, kind: Kind, reading: Reading, now: Instant) -> Option<Shortage> {
        let Reading { signal, available, total } = reading;
        let (thresholds, grace, terms) = match kind {
            Kind::Hard => (&self.hard, Duration::ZERO, Terms::HARD),
            Kind::Soft => (&self.settings.soft, *self.settings.soft_grace.get(&signal)?, self.soft_terms()),
        };
        let threshold = signal.threshold(thresholds)?.of(total);
        let before = self.shortages.get(&(kind, signal));
        let reclaim =
            signal.threshold(&self.settings.minimum_reclaim).filter(|_| before.is_some_and(|it| it.is_due));
        let since = before.map_or(now, |before| before.since);
        let is_short = available < threshold.saturating_add(reclaim.map_or(0, |more| more.of(total)));
        is_short.then_some(Shortage { reading, terms, threshold, since, is_due: now - since >= grace })
    }

    fn soft_terms(&self) -> Terms {
        let most = i64::from(self.settings.max_pod_grace_seconds);
        Terms {
            grace_seconds: if most < 0 { i64::MAX } else { most.max(limits::EVICTION_GRACE_SECONDS) },
            ..Terms::HARD
        }
    }
}

impl Shortage {
    /// For the status of the victim, in the form that alerts match on.
    pub fn message(&self) -> String {
        let [threshold, available] =
            [self.threshold, self.reading.available].map(|it| Quantity::from_bytes(it.cast_signed()));
        let resource = self.reading.signal.resource();
        format!(
            "The node was low on resource: {resource}. Threshold quantity: {threshold}, available: {available}. "
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grace_periods_minimum_reclaim_and_the_transition_period_hold() {
        let memory = |amount| Thresholds::parse(&format!("memory.available<{amount}")).unwrap();
        let soft_grace = [(Signal::Memory, Duration::from_secs(20))].into();
        let settings = Settings {
            soft: memory("50%"),
            soft_grace,
            max_pod_grace_seconds: 7,
            minimum_reclaim: memory("100"),
            ..Settings::default()
        };
        let (mut monitor, start) =
            (Monitor::new(memory("100"), settings, Duration::from_secs(15)), Instant::now());
        // A reading every 10 s; then the condition, and the grace period of a victim.
        let rounds = [
            (Signal::Memory, 500, false, None),
            (Signal::Memory, 499, true, None),
            (Signal::Memory, 500, true, None),
            (Signal::Memory, 499, true, None),
            (Signal::Memory, 499, true, None),
            (Signal::Memory, 499, true, Some(7)),
            (Signal::Memory, 99, true, Some(1)),
            (Signal::Memory, 199, true, Some(1)),
            (Signal::Memory, 599, true, Some(7)),
            (Signal::Memory, 600, true, None),
            (Signal::Memory, 550, false, None),
            (Signal::AllocatableMemory, 100, false, None),
            (Signal::AllocatableMemory, 99, true, Some(1)),
        ];
        for (round, (signal, available, is_pressed, grace)) in (0..).zip(rounds) {
            let due = monitor
                .step(&[Reading { signal, available, total: 1000 }], start + Duration::from_secs(10 * round));
            assert_eq!(
                (monitor.pressure().memory, due.map(|it| it.terms.grace_seconds)),
                (is_pressed, grace),
                "round {round}"
            );
        }
    }
}

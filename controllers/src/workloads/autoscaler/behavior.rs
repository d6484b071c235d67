//! Damps a proposal: stabilization windows first, then rate policies, then `minReplicas` and `maxReplicas`.

use std::cmp::Ordering;
use std::ops::RangeInclusive;
use std::time::Duration;

use balsa_controller_runtime::flags::autoscaler::AutoscalerFlags;
use jiff::Timestamp;
use k8s_openapi::api::autoscaling::v2::{HPAScalingRules, HorizontalPodAutoscalerSpec};

use super::replicas::millis;
use super::report::{ABLE, LIMITED, Report};

/// The longest period that the API allows a policy.
const LONGEST_PERIOD: Duration = Duration::from_secs(1800);

#[derive(Clone)]
pub struct History {
    proposals: Vec<(Timestamp, i32)>,
    /// Replicas added; negative for those removed.
    changes: Vec<(Timestamp, i32)>,
}

impl History {
    /// The present size counts as a proposal, so a restart does not cut a stabilization window short.
    pub fn new(current: i32, now: Timestamp) -> Self {
        Self { proposals: vec![(now, current)], changes: Vec::new() }
    }

    pub fn scaled(&mut self, change: i32, now: Timestamp) {
        self.changes.retain(|(at, _)| is_within(*at, LONGEST_PERIOD, now));
        self.changes.extend((change != 0).then_some((now, change)));
    }
}

pub struct Behavior<'a> {
    pub spec: &'a HorizontalPodAutoscalerSpec,
    pub flags: &'a AutoscalerFlags,
    pub current: i32,
}

#[derive(Clone, Copy, PartialEq)]
enum Direction {
    Up = 1,
    Down = -1,
}

impl Behavior<'_> {
    pub fn bounds(&self) -> (i32, i32) {
        (self.spec.min_replicas.unwrap_or(1), self.spec.max_replicas)
    }

    pub fn tolerated(&self) -> RangeInclusive<f64> {
        let own = |direction| Some(millis(self.rules(direction)?.tolerance.as_ref()?)? / 1000.0);
        let [down, up] =
            [Direction::Down, Direction::Up].map(|direction| own(direction).unwrap_or(self.flags.tolerance));
        1.0 - down..=1.0 + up
    }

    pub fn apply(&self, proposal: i32, history: &mut History, report: &mut Report<'_>) -> i32 {
        let stable = self.stabilize(proposal, history, report.now);
        let (reason, message) = match stable.cmp(&proposal) {
            Ordering::Equal => ("ReadyForNewScale", "no stabilization window holds the size"),
            Ordering::Greater => ("ScaleDownStabilized", "a recent recommendation was higher"),
            Ordering::Less => ("ScaleUpStabilized", "a recent recommendation was lower"),
        };
        report.set(ABLE, "True", reason, message);
        let (least, most) = self.bounds();
        let [down, up] =
            [Direction::Down, Direction::Up].map(|direction| self.step(direction, history, report.now));
        let replicas =
            stable.min(self.current.saturating_add(up)).max(self.current - down).min(most).max(least);
        let (status, reason, message) = match stable.cmp(&replicas) {
            Ordering::Equal => ("False", "DesiredWithinRange", "no limit applies"),
            Ordering::Greater if replicas == most => ("True", "TooManyReplicas", "maxReplicas is reached"),
            Ordering::Greater => ("True", "ScaleUpLimit", "the rate of growth is limited"),
            Ordering::Less if replicas == least => ("True", "TooFewReplicas", "minReplicas is reached"),
            Ordering::Less => ("True", "ScaleDownLimit", "the rate of shrinking is limited"),
        };
        report.set(LIMITED, status, reason, message);
        replicas
    }

    fn stabilize(&self, proposal: i32, history: &mut History, now: Timestamp) -> i32 {
        let window = |direction| self.rules(direction)?.stabilization_window_seconds.map(seconds);
        let up = window(Direction::Up).unwrap_or_default();
        let down = window(Direction::Down).unwrap_or(self.flags.downscale_stabilization);
        let lowest = recent(&history.proposals, up, now).fold(proposal, i32::min);
        let highest = recent(&history.proposals, down, now).fold(proposal, i32::max);
        history.proposals.retain(|(at, _)| is_within(*at, up.max(down), now));
        history.proposals.push((now, proposal));
        if self.spec.behavior.is_none() { highest } else { self.current.clamp(lowest, highest) }
    }

    /// How many replicas may be added, or removed, now.
    fn step(&self, direction: Direction, history: &History, now: Timestamp) -> i32 {
        let rules = self.rules(direction);
        let allowances = rules.into_iter().flat_map(|rules| rules.policies.iter().flatten()).map(|policy| {
            let change: f64 =
                recent(&history.changes, seconds(policy.period_seconds), now).map(f64::from).sum();
            let (start, value) = (f64::from(self.current) - change, f64::from(policy.value));
            let allowed = if policy.type_ == "Percent" { (start * value / 100.0).ceil() } else { value };
            (allowed - change * f64::from(direction as i8)).max(0.0) as i32
        });
        let chosen = match rules.and_then(|rules| rules.select_policy.as_deref()) {
            Some("Disabled") => Some(0),
            Some("Min") => allowances.min(),
            _ => allowances.max(),
        };
        // Without policies a workload may double, or grow to four, and may shrink freely.
        chosen.unwrap_or(if direction == Direction::Up {
            self.current.max(4 - self.current)
        } else {
            self.current
        })
    }

    fn rules(&self, direction: Direction) -> Option<&HPAScalingRules> {
        let behavior = self.spec.behavior.as_ref()?;
        match direction {
            Direction::Up => behavior.scale_up.as_ref(),
            Direction::Down => behavior.scale_down.as_ref(),
        }
    }
}

fn recent(entries: &[(Timestamp, i32)], window: Duration, now: Timestamp) -> impl Iterator<Item = i32> {
    entries.iter().filter(move |(at, _)| is_within(*at, window, now)).map(|(_, value)| *value)
}

fn is_within(at: Timestamp, window: Duration, now: Timestamp) -> bool {
    now.duration_since(at).unsigned_abs() < window
}

fn seconds(count: i32) -> Duration {
    Duration::from_secs(count.unsigned_abs().into())
}

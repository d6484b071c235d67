//! Maps the utilization of a resource to a score.

use serde::Deserialize;

use crate::parse::ensure;
use crate::plugin::BEST;

/// The highest score in a shape.
const SHAPE_BEST: i64 = 10;

#[derive(Default, Deserialize)]
pub struct Shape(Vec<Point>);

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Point {
    utilization: i64,
    score: i64,
}

impl Shape {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn check(&self) -> Result<(), String> {
        let is_in_range =
            |point: &Point| (0..=100).contains(&point.utilization) && (0..=SHAPE_BEST).contains(&point.score);
        ensure(
            self.0.iter().all(is_in_range) && self.0.is_sorted_by(|a, b| a.utilization < b.utilization),
            "in a shape, utilization must rise within 0 to 100, and score be from 0 to 10",
        )
    }

    /// Straight lines join the points; outside of them the score stays level. Without points, the emptiest scores best.
    pub fn at(&self, utilization: i64) -> i64 {
        let Some(last) = self.0.last() else { return BEST - BEST * utilization / 100 };
        let next = self.0.partition_point(|point| point.utilization < utilization);
        let (from, to) = (&self.0[next.saturating_sub(1)], self.0.get(next).unwrap_or(last));
        let scale = BEST / SHAPE_BEST;
        let rise = scale * (to.score - from.score) * (utilization - from.utilization);
        scale * from.score + rise / (to.utilization - from.utilization).max(1)
    }
}

//! Which moment is due.

use balsa_machinery::cron::Schedule;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

/// More missed moments than this are told of, and not counted one by one.
const MISSED_AT_MOST: usize = 100;

pub struct Due {
    /// The last moment that has come, if one has.
    pub latest: Option<Timestamp>,
    /// Whether it is one of very many: a clock may be wrong.
    pub are_many: bool,
    /// The first one that has not.
    pub next: Option<Timestamp>,
}

/// The moments of a schedule after `since`.
pub fn due(schedule: &Schedule, zone: &TimeZone, since: Timestamp, now: Timestamp) -> Due {
    let (mut latest, mut count) = (None, 0);
    let mut at = since;
    while let Some(next) = schedule.next(at, zone) {
        if next > now {
            return Due { latest, are_many: count > MISSED_AT_MOST, next: Some(next) };
        }
        (latest, at) = (Some(next), next);
        count += 1;
        if count == MISSED_AT_MOST {
            at = skip(schedule, zone, at, now);
        }
    }
    Due { latest, are_many: count > MISSED_AT_MOST, next: None }
}

/// A moment of the schedule, or just before one, that is as late as can be found by looking back from `now` in ever longer steps.
fn skip(schedule: &Schedule, zone: &TimeZone, since: Timestamp, now: Timestamp) -> Timestamp {
    if let Schedule::Every(pause) = schedule {
        let passed = now.duration_since(since).as_secs() / pause.as_secs().max(1);
        let skipped = SignedDuration::from_secs(pause.as_secs().saturating_mul(passed - 1).max(0));
        return since.saturating_add(skipped).unwrap_or(since);
    }
    let mut step = SignedDuration::from_mins(1);
    loop {
        let from = now.saturating_sub(step).unwrap_or(since);
        if from <= since {
            return since;
        }
        if schedule.next(from, zone).is_some_and(|next| next <= now) {
            return from;
        }
        step = step.saturating_mul(2);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_moment_is_found_however_many_were_missed() {
        let (midnight, years_ago) = ("2026-01-01T00:00:00Z", "2020-01-01T00:00:00Z");
        for (line, since, now, latest, are_many) in [
            ("0 * * * *", midnight, "2026-01-01T00:59:59Z", None, false),
            ("0 * * * *", midnight, "2026-01-01T01:00:00Z", Some("2026-01-01T01:00:00Z"), false),
            ("0 * * * *", midnight, "2026-01-01T05:30:00Z", Some("2026-01-01T05:00:00Z"), false),
            ("* * * * *", years_ago, "2026-01-01T05:30:30Z", Some("2026-01-01T05:30:00Z"), true),
            ("* 9 * * mon", years_ago, "2026-01-01T05:30:30Z", Some("2025-12-29T09:59:00Z"), true),
            ("@every 7s", midnight, "2026-01-01T01:00:00Z", Some("2026-01-01T00:59:58Z"), true),
        ] {
            let time = |text: &str| text.parse::<Timestamp>().expect("a time");
            let schedule: Schedule = line.parse().expect("a schedule");
            let due = due(&schedule, &TimeZone::UTC, time(since), time(now));
            assert_eq!(due.latest, latest.map(time), "{line} until {now}");
            assert_eq!(due.are_many, are_many, "{line} until {now}");
            assert!(due.next.is_some_and(|next| next > time(now)), "{line} until {now}");
        }
    }
}

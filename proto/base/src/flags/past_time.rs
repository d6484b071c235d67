//! Reads a time in the past as people write it.

use jiff::civil::{DateTime, Time};
use jiff::{Timestamp, Zoned};

use super::duration;

#[derive(Debug, thiserror::Error)]
pub enum TimeError {
    #[error(
        "write a time like 14:05, \"yesterday 14:05\", \"10m ago\" or 2026-01-02T14:05:00Z, or a revision"
    )]
    Unreadable,
    #[error("the clocks changed, so {0} is ambiguous or did not exist: add an offset, as in {0}+01:00")]
    Ambiguous(DateTime),
}

/// The caller takes a bare number as a revision.
pub fn parse(text: &str, now: &Zoned) -> Result<Timestamp, TimeError> {
    let text = text.trim().to_lowercase();
    let time = if text == "now" {
        now.timestamp()
    } else if let Ok(time) = text.parse() {
        time
    } else if let Some(local) = local_time(&text, now) {
        now.time_zone()
            .to_ambiguous_timestamp(local)
            .unambiguous()
            .map_err(|_| TimeError::Ambiguous(local))?
    } else {
        // With a colon, it is a time of day that is out of range.
        let age = duration::parse(text.trim_end_matches("ago").trim()).ok().filter(|_| !text.contains(':'));
        age.and_then(|age| now.timestamp().checked_sub(age).ok()).ok_or(TimeError::Unreadable)?
    };
    Ok(time)
}

fn local_time(text: &str, now: &Zoned) -> Option<DateTime> {
    let (date, clock) = match text.strip_prefix("yesterday") {
        Some(clock) => (now.date().yesterday().ok()?, clock),
        None => (now.date(), text.trim_start_matches("today")),
    };
    let clock = clock.replace(' ', "");
    let time = ["%H:%M", "%H:%M:%S%.f", "%I:%M%P", "%I%P"]
        .iter()
        .find_map(|format| Time::strptime(format, &clock).ok());
    time.map(|time| date.to_datetime(time)).or_else(|| text.parse().ok())
}

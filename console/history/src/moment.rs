//! Reads a point in the past as people write it.

use std::fmt;
use std::str::FromStr;

use balsa_base::flags::past_time::{self, TimeError};
use jiff::{Timestamp, Zoned};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    Revision(u64),
    Time(Timestamp),
}

impl FromStr for Moment {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        parse(text, &Zoned::now()).map_err(|error| error.to_string())
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Revision(revision) => revision.fmt(f),
            Self::Time(time) => time.fmt(f),
        }
    }
}

/// The query parameters for the changes between two moments.
pub fn span(since: Option<Moment>, until: Option<Moment>) -> Vec<(&'static str, String)> {
    [("since", since), ("until", until)]
        .into_iter()
        .filter_map(|(name, moment)| Some((name, moment?.to_string())))
        .collect()
}

fn parse(text: &str, now: &Zoned) -> Result<Moment, TimeError> {
    let text = text.trim();
    if text.bytes().all(|byte| byte.is_ascii_digit()) {
        let revision = text.parse().ok().filter(|_| !text.starts_with('0'));
        return revision.map(Moment::Revision).ok_or(TimeError::Unreadable);
    }
    past_time::parse(text, now).map(Moment::Time)
}

#[cfg(test)]
mod tests {
    use jiff::tz::TimeZone;

    use super::*;

    #[test]
    fn spellings() {
        let berlin = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let now = "2026-10-25T14:00:00Z".parse::<Timestamp>().unwrap().to_zoned(berlin);
        for (text, expected) in [
            ("1405", "1405"),
            ("now", "2026-10-25T14:00:00Z"),
            ("14:05", "2026-10-25T13:05:00Z"),
            (" 9:05:30 ", "2026-10-25T08:05:30Z"),
            ("2:05 PM", "2026-10-25T13:05:00Z"),
            ("Yesterday 23:00", "2026-10-24T21:00:00Z"),
            ("10m", "2026-10-25T13:50:00Z"),
            ("10m ago", "2026-10-25T13:50:00Z"),
            ("2 days ago", "2026-10-23T14:00:00Z"),
            ("2026-10-01 08:00", "2026-10-01T06:00:00Z"),
            ("2026-10-01T08:00:00-04:00", "2026-10-01T12:00:00Z"),
            ("2026-10-01T08:00:00Z", "2026-10-01T08:00:00Z"),
            ("02:30", "the clocks changed"),
            ("25:00:00", "write a time"),
            ("14:05+03:00", "write a time"),
            ("0905", "write a time"),
            ("", "write a time"),
            ("99999999999999999999", "write a time"),
        ] {
            let shown = parse(text, &now).map_or_else(|error| error.to_string(), |moment| moment.to_string());
            assert!(shown.starts_with(expected), "{text:?}: {shown}");
        }
    }
}

//! Cron lines: five fields or a `@` word, and when they come due.
//!
//! Errors are the stock texts. Times follow the clock of a time zone: an hour that a zone skips is skipped, and one that comes twice
//! counts twice for lines that name every hour. Source: behaviour of robfig/cron 3, standard parser.

use std::str::FromStr;

use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ToSpan, Zoned};

const MONTHS: &[&str] = &["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const DAYS: &[&str] = &["sun", "mon", "tue", "wed", "thu", "fri", "sat"];
const WORDS: [(&str, &str); 7] = [
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
    ("@monthly", "0 0 1 * *"),
    ("@weekly", "0 0 * * 0"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@hourly", "0 * * * *"),
];
/// A line that never comes due, such as the 30th of February, is given up after so many years.
const YEARS: i16 = 5;

#[derive(Clone, Debug, PartialEq)]
pub enum Schedule {
    Fields(Fields),
    Every(SignedDuration),
}

/// Sets of numbers, as bits.
#[derive(Clone, Debug, PartialEq)]
pub struct Fields {
    minutes: u64,
    hours: u64,
    days: u64,
    months: u64,
    weekdays: u64,
    /// A day has to be in both of its sets if one of them is `*`, else in one of them.
    needs_both: bool,
}

struct Field {
    low: u32,
    high: u32,
    /// Names stand for `low`, `low + 1`, ….
    names: &'static [&'static str],
}

const FIELDS: [Field; 5] = [
    Field { low: 0, high: 59, names: &[] },
    Field { low: 0, high: 23, names: &[] },
    Field { low: 1, high: 31, names: &[] },
    Field { low: 1, high: 12, names: MONTHS },
    Field { low: 0, high: 6, names: DAYS },
];

impl FromStr for Schedule {
    type Err = String;

    fn from_str(line: &str) -> Result<Self, String> {
        if line.contains("TZ") {
            return Err("cannot use TZ or CRON_TZ in schedule, use timeZone field instead".to_owned());
        }
        let line = match WORDS.iter().find(|(word, _)| *word == line) {
            Some((_, fields)) => fields,
            None if line.starts_with('@') => return every(line),
            None => line,
        };
        let parts: Vec<&str> = line.split_whitespace().collect();
        if parts.len() != FIELDS.len() {
            return Err(format!("expected exactly 5 fields, found {}: [{}]", parts.len(), parts.join(" ")));
        }
        let (mut sets, mut is_star) = ([0; 5], [false; 5]);
        for (at, (part, field)) in parts.iter().zip(&FIELDS).enumerate() {
            for range in part.split(',') {
                let (set, star) = field.set(range)?;
                sets[at] |= set;
                is_star[at] |= star;
            }
        }
        let [minutes, hours, days, months, weekdays] = sets;
        let needs_both = is_star[2] || is_star[4];
        Ok(Schedule::Fields(Fields { minutes, hours, days, months, weekdays, needs_both }))
    }
}

fn every(line: &str) -> Result<Schedule, String> {
    let unknown = || format!("unrecognized descriptor: {line}");
    let time = line.strip_prefix("@every ").filter(|time| !time.trim().is_empty()).ok_or_else(unknown)?;
    let time: SignedDuration =
        time.trim().parse().map_err(|error| format!("failed to parse duration {line}: {error}"))?;
    // No finer than seconds, and never standing still.
    Ok(Schedule::Every(SignedDuration::from_secs(time.as_secs().max(1))))
}

impl Field {
    /// `*`, `?`, `a`, `a-b`, each with an optional `/step`. Also whether it is everything.
    fn set(&self, text: &str) -> Result<(u64, bool), String> {
        let (range, step) = text.split_once('/').map_or((text, None), |(range, step)| (range, Some(step)));
        let is_stepped = step.is_some();
        let step: u32 = step.map_or(Ok(1), number)?;
        if step == 0 {
            return Err(format!("step of range should be a positive number: {text}"));
        }
        let is_star = matches!(range, "*" | "?");
        let (first, last) = match range.split_once('-') {
            _ if is_star => (self.low, self.high),
            Some((first, last)) => (self.value(first)?, self.value(last)?),
            // `5/10` goes on to the end.
            None if is_stepped => (self.value(range)?, self.high),
            None => (self.value(range)?, self.value(range)?),
        };
        if first < self.low {
            return Err(format!("beginning of range ({first}) below minimum ({}): {text}", self.low));
        }
        if last > self.high {
            return Err(format!("end of range ({last}) above maximum ({}): {text}", self.high));
        }
        if first > last {
            return Err(format!("beginning of range ({first}) beyond end of range ({last}): {text}"));
        }
        let set = (first..=last).step_by(step as usize).fold(0, |set, value| set | 1 << value);
        Ok((set, is_star && step == 1))
    }

    fn value(&self, text: &str) -> Result<u32, String> {
        let lower = text.to_lowercase();
        let named = self.names.iter().position(|name| *name == lower);
        match named.and_then(|position| u32::try_from(position).ok()) {
            Some(position) => Ok(self.low + position),
            None => number(text),
        }
    }
}

fn number(text: &str) -> Result<u32, String> {
    text.parse().map_err(|_| {
        format!("failed to parse int from {text}: strconv.Atoi: parsing \"{text}\": invalid syntax")
    })
}

impl Schedule {
    /// The first time after `after` at which it is due; None if it never is.
    pub fn next(&self, after: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        match self {
            Schedule::Every(time) => Timestamp::from_second(after.as_second()).ok()?.checked_add(*time).ok(),
            Schedule::Fields(fields) => fields.next(after, zone),
        }
    }
}

impl Fields {
    fn next(&self, after: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        // The next whole minute.
        let minute = after.as_second().div_euclid(60) + 1;
        let mut at = Timestamp::from_second(minute * 60).ok()?.to_zoned(zone.clone());
        let last = at.year().checked_add(YEARS)?;
        while at.year() <= last {
            let date = at.date();
            if !has(self.months, date.month()) {
                at = begin(date.first_of_month().checked_add(1.month()).ok()?, zone)?;
            } else if !self.has_day(date) {
                at = begin(date.tomorrow().ok()?, zone)?;
            } else if !has(self.hours, at.hour()) {
                let minutes = 60 - i64::from(at.minute());
                at = at.checked_add(minutes.minutes()).ok()?;
            } else if !has(self.minutes, at.minute()) {
                at = at.checked_add(1.minute()).ok()?;
            } else {
                return Some(at.timestamp());
            }
        }
        None
    }

    fn has_day(&self, date: Date) -> bool {
        let day = has(self.days, date.day());
        let weekday = has(self.weekdays, date.weekday().to_sunday_zero_offset());
        if self.needs_both { day && weekday } else { day || weekday }
    }
}

fn has(set: u64, value: i8) -> bool {
    set & (1 << value) != 0
}

fn begin(date: Date, zone: &TimeZone) -> Option<Zoned> {
    date.to_zoned(zone.clone()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_checked_field_by_field() {
        for good in ["* * * * *", "*/5 0-12 1,15 jan-mar MON", "@hourly", "0 0 ? * *", "@every 1h30m"] {
            assert!(good.parse::<Schedule>().is_ok(), "{good}");
        }
        for (line, why) in [
            ("* *", "expected exactly 5 fields, found 2: [* *]"),
            ("61 * * * *", "end of range (61) above maximum (59): 61"),
            ("@sometimes", "unrecognized descriptor: @sometimes"),
        ] {
            assert_eq!(line.parse::<Schedule>().expect_err(line), why);
        }
    }

    #[test]
    fn the_next_time_is_that_of_the_zone() {
        for (line, zone, after, wanted) in [
            ("*/15 * * * *", "UTC", "2026-01-01T00:00:00Z", "2026-01-01T00:15:00Z"),
            ("0 0 1 1 *", "UTC", "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z"),
            // The 13th or a Friday; with a star both count.
            ("0 0 13 * fri", "UTC", "2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"),
            ("0 0 13 * *", "UTC", "2026-01-01T00:00:00Z", "2026-01-13T00:00:00Z"),
            ("30 9 * * *", "Europe/Berlin", "2026-01-01T00:00:00Z", "2026-01-01T08:30:00Z"),
            ("30 9 * * *", "Europe/Berlin", "2026-07-01T08:00:00Z", "2026-07-02T07:30:00Z"),
            // Half past two does not exist on the day when summer begins.
            ("30 2 * * *", "Europe/Berlin", "2026-03-28T12:00:00Z", "2026-03-30T00:30:00Z"),
            ("5/20 * * * *", "UTC", "2026-01-01T00:05:00Z", "2026-01-01T00:25:00Z"),
            ("@every 90s", "UTC", "2026-01-01T00:00:00Z", "2026-01-01T00:01:30Z"),
        ] {
            let schedule: Schedule = line.parse().expect(line);
            let zone = TimeZone::get(zone).expect("a zone");
            let next = schedule.next(after.parse().expect("a time"), &zone).map(|next| next.to_string());
            assert_eq!(next.as_deref(), Some(wanted), "{line} after {after}");
        }
        let never: Schedule = "0 0 30 2 *".parse().expect("a line");
        assert_eq!(never.next(Timestamp::UNIX_EPOCH, &TimeZone::UTC), None);
    }
}

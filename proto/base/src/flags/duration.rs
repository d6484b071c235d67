//! Go's durations: `1m30s` on the command line, `1.049868ms` in output.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

const SECOND: i64 = 1_000_000_000;

/// For flags and configuration files: Go's notation, and also days and weeks (`7d`, `2 weeks`). Refuses a negative duration.
pub fn parse(text: &str) -> Result<Duration, String> {
    let parsed = match go_nanos(text) {
        Ok(nanos) => u64::try_from(nanos).ok().map(Duration::from_nanos),
        Err(_) => {
            let signed =
                text.parse::<Span>().and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()));
            signed.and_then(Duration::try_from).ok()
        }
    };
    parsed.ok_or_else(|| format!("time: invalid duration \"{text}\""))
}

/// For API objects: exactly Go's notation (`1h30m`, `-1.5s`), with Go's error messages.
pub fn go_nanos(text: &str) -> Result<i64, String> {
    let invalid = || format!("time: invalid duration \"{text}\"");
    let (negative, mut rest) = match text.as_bytes().first() {
        Some(b'-') => (true, &text[1..]),
        Some(b'+') => (false, &text[1..]),
        _ => (false, text),
    };
    if rest == "0" {
        return Ok(0);
    }
    if rest.is_empty() {
        return Err(invalid());
    }
    let mut total = 0_i128;
    while !rest.is_empty() {
        let end = rest.find(|char: char| !char.is_ascii_digit() && char != '.').unwrap_or(rest.len());
        let (number, after) = rest.split_at(end);
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        if (whole.is_empty() && fraction.is_empty()) || fraction.contains('.') || whole.len() > 19 {
            return Err(invalid());
        }
        let end = after.find(|char: char| char.is_ascii_digit() || char == '.').unwrap_or(after.len());
        let (unit, next) = after.split_at(end);
        let unit = match unit {
            "ns" => 1,
            "us" | "\u{b5}s" | "\u{3bc}s" => 1_000,
            "ms" => 1_000_000,
            "s" => SECOND,
            "m" => 60 * SECOND,
            "h" => 3600 * SECOND,
            "" => return Err(format!("time: missing unit in duration \"{text}\"")),
            _ => return Err(format!("time: unknown unit \"{unit}\" in duration \"{text}\"")),
        };
        let number = |digits: &str| {
            if digits.is_empty() { Ok(0_i128) } else { digits.parse::<i128>().map_err(|_| invalid()) }
        };
        let fraction = &fraction[..fraction.len().min(18)];
        total += number(whole)? * i128::from(unit)
            + number(fraction)? * i128::from(unit) / 10_i128.pow(fraction.len() as u32);
        if total > i128::from(i64::MAX) + i128::from(negative) {
            return Err(invalid());
        }
        rest = next;
    }
    i64::try_from(if negative { -total } else { total }).map_err(|_| invalid())
}

/// As Go prints it.
pub fn print(duration: Duration) -> String {
    let nanos = duration.as_nanos();
    match nanos {
        0 => "0s".into(),
        1..1_000 => format!("{nanos}ns"),
        1_000..1_000_000 => format!("{}µs", decimal(nanos, 1_000)),
        1_000_000..1_000_000_000 => format!("{}ms", decimal(nanos, 1_000_000)),
        _ => {
            let minutes = duration.as_secs() / 60;
            let seconds = decimal(nanos - u128::from(minutes) * 60_000_000_000, 1_000_000_000);
            match (minutes / 60, minutes % 60) {
                (0, 0) => format!("{seconds}s"),
                (0, minutes) => format!("{minutes}m{seconds}s"),
                (hours, minutes) => format!("{hours}h{minutes}m{seconds}s"),
            }
        }
    }
}

/// Without trailing zeroes.
fn decimal(number: u128, unit: u128) -> String {
    let width = unit.ilog10() as usize;
    let text = format!("{}.{:0width$}", number / unit, number % unit);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_read_and_print_as_go_does() {
        assert_eq!(parse("1m30s"), Ok(Duration::from_secs(90)));
        assert_eq!(parse("1.5h"), Ok(Duration::from_secs(5400)));
        assert_eq!(parse("7d"), parse("168h"));
        assert!(go_nanos("7d").is_err() && parse("-1s").is_err());
        assert!(parse("5").is_err() && parse("").is_err() && parse("x").is_err());
        assert_eq!(print(Duration::from_nanos(1_049_868)), "1.049868ms");
        assert_eq!(print(Duration::from_millis(90_500)), "1m30.5s");
        assert_eq!(print(Duration::from_micros(15)), "15µs");
        assert_eq!(print(Duration::from_secs(3600)), "1h0m0s");
    }
}

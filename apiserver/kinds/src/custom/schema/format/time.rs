//! Dates, times and durations.

use jiff::civil::Date;

pub(super) fn date(text: &str) -> bool {
    let shape =
        |(at, byte): (usize, u8)| if matches!(at, 4 | 7) { byte == b'-' } else { byte.is_ascii_digit() };
    text.len() == 10 && text.bytes().enumerate().all(shape) && text.parse::<Date>().is_ok()
}

/// RFC 3339, in either case.
pub(super) fn date_time(text: &str) -> bool {
    let text = text.to_lowercase();
    let mut parts = text.split('t');
    let (Some(day), Some(time)) = (parts.next(), parts.next()) else { return false };
    date(day) && time_of_day(time)
}

fn time_of_day(text: &str) -> bool {
    let Some((clock, rest)) = text.split_at_checked(8) else { return false };
    let numbers: Vec<&str> = clock.split(':').collect();
    let is_two_digits = |number: &&str| number.len() == 2 && number.bytes().all(|byte| byte.is_ascii_digit());
    let [hour, minute, second] = numbers.as_slice() else { return false };
    let in_range = *hour <= "23" && *minute <= "59" && *second <= "59";
    numbers.iter().all(is_two_digits) && in_range && (zone(rest) || fraction(rest).is_some_and(zone))
}

/// What follows a fraction; any sign may introduce it.
fn fraction(text: &str) -> Option<&str> {
    let sign = text.chars().next()?;
    let digits = &text[sign.len_utf8()..];
    let rest = digits.trim_start_matches(|char: char| char.is_ascii_digit());
    (rest.len() < digits.len()).then_some(rest)
}

fn zone(text: &str) -> bool {
    let fits = |(at, byte): (usize, u8)| match at {
        0 => matches!(byte, b'+' | b'-'),
        3 => byte == b':',
        _ => byte.is_ascii_digit(),
    };
    text == "z" || (text.len() == 6 && text.bytes().enumerate().all(fits))
}

/// Names of units: any of them alone, or the last one with more letters after it (`minutes`).
const UNITS: [&[&str]; 8] = [
    &["ns", "nano"],
    &["us", "µs", "micro"],
    &["ms", "milli"],
    &["s", "sec"],
    &["m", "min"],
    &["h", "hr", "hour"],
    &["d", "day"],
    &["w", "wk", "week"],
];

/// `1h30m` as Go has it, or `22 ns`, `3 days` as others do.
pub(super) fn duration(text: &str) -> bool {
    balsa_base::flags::duration::go_nanos(text).is_ok() || spelled_duration(text)
}

/// One amount with a unit somewhere in the text is enough.
fn spelled_duration(text: &str) -> bool {
    let mut rest = text;
    let mut found = false;
    while let Some(start) = rest.find(|char: char| char.is_ascii_digit()) {
        let number = &rest[start..];
        let after = number.trim_start_matches(|char: char| char.is_ascii_digit());
        let digits = &number[..number.len() - after.len()];
        let word = after.trim_ascii_start();
        let end = word.find(|char: char| !(char.is_ascii_alphabetic() || char == 'µ')).unwrap_or(word.len());
        let unit = word[..end].to_lowercase();
        if !unit.is_empty() {
            if digits.parse::<i64>().is_err() {
                return false;
            }
            found |= UNITS.iter().any(|names| {
                names.contains(&unit.as_str()) || names.last().is_some_and(|last| unit.starts_with(last))
            });
        }
        rest = &word[end..];
    }
    found
}

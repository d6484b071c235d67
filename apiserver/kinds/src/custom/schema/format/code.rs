//! Formats of numbers and codes that people write down.

use std::sync::LazyLock;

use regex::Regex;

pub(super) fn object_id(text: &str) -> bool {
    text.len() == 24 && is_hex(text)
}

fn is_hex(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Five groups of digits; the dashes between them may be left out.
pub(super) fn uuid(text: &str, version: Option<char>) -> bool {
    let mut rest = text;
    let mut digits = String::with_capacity(32);
    for (at, length) in [8, 4, 4, 4, 12].into_iter().enumerate() {
        if at > 0 {
            rest = rest.strip_prefix('-').unwrap_or(rest);
        }
        let Some((group, after)) = rest.split_at_checked(length) else { return false };
        digits.push_str(group);
        rest = after;
    }
    let variant = digits.as_bytes().get(16).is_some_and(|byte| b"89abAB".contains(byte));
    let is_version = match version {
        None => true,
        Some('3') => digits.chars().nth(12) == Some('3'),
        Some(version) => digits.chars().nth(12) == Some(version) && variant,
    };
    rest.is_empty() && is_hex(&digits) && is_version
}

fn without(text: &str, dropped: fn(char) -> bool) -> String {
    text.chars().filter(|char| !dropped(*char)).collect()
}

fn is_gap(char: char) -> bool {
    char == '-' || char.is_ascii_whitespace()
}

fn digit(byte: u8) -> u32 {
    u32::from(byte.saturating_sub(b'0'))
}

pub(super) fn isbn10(text: &str) -> bool {
    let text = without(text, is_gap);
    let Some((head, last)) = text.as_bytes().split_at_checked(9) else { return false };
    let last = match last {
        [b'X'] => 10,
        [byte] if byte.is_ascii_digit() => digit(*byte),
        _ => return false,
    };
    let sum: u32 = (1..).zip(head).map(|(weight, byte)| weight * digit(*byte)).sum();
    head.iter().all(u8::is_ascii_digit) && (sum + 10 * last).is_multiple_of(11)
}

pub(super) fn isbn13(text: &str) -> bool {
    let text = without(text, is_gap);
    let weights = [1, 3].into_iter().cycle();
    let sum: u32 = text.bytes().zip(weights).map(|(byte, weight)| weight * digit(byte)).sum();
    text.len() == 13 && text.bytes().all(|byte| byte.is_ascii_digit()) && sum.is_multiple_of(10)
}

static CREDIT_CARD: LazyLock<Regex> = LazyLock::new(|| {
    let issuers = "^(?:4[0-9]{12}(?:[0-9]{3})?|5[1-5][0-9]{14}|6(?:011|5[0-9][0-9])[0-9]{12}|3[47][0-9]{13}|\
                   3(?:0[0-5]|[68][0-9])[0-9]{11}|(?:2131|1800|35[0-9]{3})[0-9]{11})$";
    Regex::new(issuers).expect("a valid expression")
});

pub(super) fn credit_card(text: &str) -> bool {
    let text = without(text, |char| !char.is_ascii_digit());
    let doubled = [false, true].into_iter().cycle();
    let sum: u32 = text
        .bytes()
        .rev()
        .zip(doubled)
        .map(|(byte, doubled)| match (digit(byte), doubled) {
            (digit, false) => digit,
            (digit @ 0..5, true) => digit * 2,
            (digit, true) => digit * 2 - 9,
        })
        .sum();
    CREDIT_CARD.is_match(&text) && sum.is_multiple_of(10)
}

/// `123-45-6789`; only the separated form has the right length.
pub(super) fn social_security(text: &str) -> bool {
    let fits = |(at, byte): (usize, u8)| match at {
        3 | 6 => matches!(byte, b'-' | b' '),
        _ => byte.is_ascii_digit(),
    };
    text.len() == 11 && text.bytes().enumerate().all(fits)
}

pub(super) fn hex_color(text: &str) -> bool {
    let digits = text.strip_prefix('#').unwrap_or(text);
    matches!(digits.len(), 3 | 6) && is_hex(digits)
}

/// `rgb(12, 0, 255)`
pub(super) fn rgb_color(text: &str) -> bool {
    let Some(inside) = text.strip_prefix("rgb(").and_then(|rest| rest.strip_suffix(')')) else {
        return false;
    };
    let colors: Vec<&str> = inside.split(',').map(str::trim_ascii).collect();
    let is_color = |color: &&str| {
        let plain = *color == "0" || !color.starts_with('0');
        plain && color.bytes().all(|byte| byte.is_ascii_digit()) && color.parse::<u8>().is_ok()
    };
    colors.len() == 3 && colors.iter().all(is_color)
}

/// Padded, and not empty.
pub(super) fn base64(text: &str) -> bool {
    let digits = text.trim_end_matches('=');
    let is_digit = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/');
    !digits.is_empty()
        && text.len().is_multiple_of(4)
        && text.len() - digits.len() <= 2
        && digits.bytes().all(is_digit)
}

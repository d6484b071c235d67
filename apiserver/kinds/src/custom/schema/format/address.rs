//! Addresses of hosts, networks and people.

use std::net::{IpAddr, Ipv6Addr};
use std::sync::LazyLock;

use regex::Regex;

/// Letters of any script are fine, but for the last label, which is at least two letters long.
static HOST_NAME: LazyLock<Regex> = LazyLock::new(|| {
    let names = r"^([a-zA-Z0-9\p{S}\p{L}]((-?[a-zA-Z0-9\p{S}\p{L}]{0,62})?)|([a-zA-Z0-9\p{S}\p{L}](([a-zA-Z0-9-\p{S}\p{L}]{0,61}[a-zA-Z0-9\p{S}\p{L}])?)(\.)){1,}([a-zA-Z\p{L}]){2,63})$";
    Regex::new(names).expect("a valid expression")
});

pub(super) fn host_name(text: &str) -> bool {
    text.len() <= 255 && text.split('.').all(|label| label.len() <= 63) && HOST_NAME.is_match(text)
}

pub(super) fn ipv4(text: &str) -> bool {
    text.contains('.') && is_padded_address(text)
}

/// An address of either family whose numbers may have leading zeros.
fn is_padded_address(text: &str) -> bool {
    let numbers = text.split_inclusive(['.', ':']).map(|number| {
        let zeros =
            number.as_bytes().windows(2).take_while(|pair| pair[0] == b'0' && pair[1].is_ascii_hexdigit());
        &number[zeros.count()..]
    });
    numbers.collect::<String>().parse::<IpAddr>().is_ok()
}

pub(super) fn ipv6(text: &str) -> bool {
    text.parse::<Ipv6Addr>().is_ok()
}

pub(super) fn cidr(text: &str) -> bool {
    let Some((address, length)) = text.split_once('/') else { return false };
    let most = if address.contains(':') { 128 } else { 32 };
    let is_number = !length.is_empty() && length.bytes().all(|byte| byte.is_ascii_digit());
    is_padded_address(address) && is_number && length.parse::<u8>().is_ok_and(|length| length <= most)
}

/// Six, eight or twenty bytes, in pairs of digits, in fours with dots, or without separators.
pub(super) fn mac(text: &str) -> bool {
    if text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return matches!(text.len(), 12 | 16 | 40);
    }
    let separator = if text.contains('.') {
        '.'
    } else if text.contains(':') {
        ':'
    } else {
        '-'
    };
    let digits = if separator == '.' { 4 } else { 2 };
    let groups: Vec<&str> = text.split(separator).collect();
    let is_group = |group: &&str| group.len() == digits && group.bytes().all(|byte| byte.is_ascii_hexdigit());
    matches!(groups.len() * digits / 2, 6 | 8 | 20) && groups.iter().all(is_group)
}

/// A quoted string of RFC 5322 that is not empty.
const QUOTED: &str = r#""(?:[^"\\\x00-\x08\x0a-\x1f\x7f]|\\[^\x00-\x08\x0a-\x1f\x7f])+""#;

/// Captures a domain that is written in brackets. Comments may follow the words of a name and the address; they nest once.
static EMAIL: LazyLock<Regex> = LazyLock::new(|| {
    let letter = r"[[:^ascii:][:alnum:]!#$%&'*+/=?^_`{|}~-]";
    let atom = format!(r"{letter}+(?:\.{letter}+)*");
    let address = format!(r"[ \t]*(?:{QUOTED}|{atom})@[ \t]*(?:{atom}|\[([^\]]*)\])");
    let gap = r"(?:[ \t]|\((?:[^()]|\([^()]*\))*\))*";
    let name = format!(r#"[ \t]*(?:(?:{QUOTED}|""|\.|{letter}){gap})*"#);
    Regex::new(&format!("^(?:{address}|{name}<{address}>){gap}$")).expect("a valid expression")
});

/// `ann@example.com`, `Ann B. <ann@example.com>` or `ann@example.com (Ann)`.
pub(super) fn email(text: &str) -> bool {
    let is_address =
        |literal: &str| literal.parse::<IpAddr>().is_ok() || literal.strip_prefix("IPv6:").is_some_and(ipv6);
    EMAIL
        .captures(text)
        .is_some_and(|found| found.iter().skip(1).flatten().all(|literal| is_address(literal.as_str())))
}

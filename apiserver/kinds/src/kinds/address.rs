//! Rules for IP addresses and CIDR ranges in fields.
//!
//! A value that two programs may read differently is refused (KEP-4858): leading zeros, IPv4-mapped IPv6 addresses, and
//! ranges with bits beyond the prefix. `StrictIPCIDRValidation=false` admits the last two.

use std::net::{IpAddr, Ipv4Addr};

use balsa_machinery::names::{self, complain_if};
use balsa_schema::error::{FieldError, FieldErrorKind};
use ipnet::IpNet;

use super::cursor::Cursor;

const NO_ADDRESS: &str = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
const NO_RANGE: &str = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
const MAPPED_ADDRESS: &str = "must not be an IPv4-mapped IPv6 address";
const MAPPED_RANGE: &str = "must not have an IPv4-mapped IPv6 address";
const HOST_BITS: &str = "must not have bits set beyond the prefix length";

/// Whether only `StrictIPCIDRValidation` causes this error.
pub(super) fn is_strict_only(error: &FieldError) -> bool {
    [MAPPED_ADDRESS, MAPPED_RANGE, HOST_BITS].contains(&error.detail.as_str())
}

pub(super) fn ip(text: &str) -> Vec<String> {
    match text.parse::<IpAddr>() {
        Ok(address) => complain_if(address.to_canonical() != address, MAPPED_ADDRESS),
        Err(_) if padded(text).is_some() => vec!["must not have leading 0s".to_owned()],
        Err(_) => vec![NO_ADDRESS.to_owned()],
    }
}

/// Newer fields take only one spelling of each address.
pub(super) fn canonical_ip(text: &str) -> Vec<String> {
    canonical(text, ip(text), text.parse::<IpAddr>().ok())
}

pub(super) fn cidr(text: &str) -> Vec<String> {
    let Some(range) = parse_range(text) else { return vec![NO_RANGE.to_owned()] };
    let (address, length) = text.split_once('/').unwrap_or_default();
    if address.parse::<IpAddr>().is_err() || length != range.prefix_len().to_string() {
        vec!["must not have leading 0s in IP or prefix length".to_owned()]
    } else if range.addr().to_canonical() != range.addr() {
        vec![MAPPED_RANGE.to_owned()]
    } else {
        complain_if(range.trunc() != range, HOST_BITS)
    }
}

pub(super) fn canonical_cidr(text: &str) -> Vec<String> {
    canonical(text, cidr(text), parse_range(text))
}

/// Reads every spelling of a range, also those that [`cidr`] refuses.
pub(super) fn parse_range(text: &str) -> Option<IpNet> {
    let (address, length) = text.split_once('/').filter(|(_, length)| !length.starts_with('+'))?;
    IpNet::new(address.parse().ok().or_else(|| padded(address))?, length.parse().ok()?).ok()
}

/// Reads every spelling of an address. An IPv4-mapped address is read as IPv4.
pub(super) fn parse_ip(text: &str) -> Option<IpAddr> {
    text.parse().ok().or_else(|| padded(text)).map(|address| address.to_canonical())
}

/// Whether there is at most one address of IPv4 and one of IPv6.
pub(super) fn are_distinct_families(addresses: impl Iterator<Item = IpAddr>) -> bool {
    let (v4, v6): (Vec<_>, Vec<_>) = addresses.partition(IpAddr::is_ipv4);
    v4.len() <= 1 && v6.len() <= 1
}

/// A list with several entries has one of each family. `parsed` has None for an entry that is no `noun`.
pub(super) fn one_per_family(list: Cursor, parsed: impl Iterator<Item = Option<IpAddr>>, noun: &str) {
    if list.len() < 2 {
        return;
    }
    let addresses: Option<Vec<IpAddr>> = parsed.collect();
    if addresses.is_none() {
        let detail = format!("failed to check for dual stack: an entry is no {noun}");
        list.report(FieldError {
            kind: FieldErrorKind::Internal,
            ..FieldError::required(list.path(), detail)
        });
    }
    if !addresses.is_some_and(|addresses| are_distinct_families(addresses.into_iter())) {
        list.invalid(format!("may specify no more than one {noun} for each IP family"));
    }
}

/// Traffic is sent to this address, so it must not lead to the node itself or to services on its link.
pub(super) fn routable(field: Cursor) {
    let Some(address) = parse_ip(field.text()) else { return };
    let (is_link_local, is_link_multicast) = match address {
        IpAddr::V4(address) => (address.is_link_local(), address.octets()[..3] == [224, 0, 0]),
        IpAddr::V6(address) => (address.is_unicast_link_local(), address.segments()[0] & 0xff0f == 0xff02),
    };
    if address.is_unspecified() {
        field.invalid(format!("may not be unspecified ({})", field.text()));
    } else if address.is_loopback() {
        field.invalid("may not be in the loopback range (127.0.0.0/8, ::1/128)");
    } else if is_link_local {
        field.invalid("may not be in the link-local range (169.254.0.0/16, fe80::/10)");
    } else if is_link_multicast {
        field.invalid("may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)");
    }
}

/// Checks an entry of `status.loadBalancer.ingress`, which Services and Ingresses share.
pub(super) fn load_balancer_ingress(entry: Cursor) {
    entry.at("ip").optional_name(ip);
    entry.at("hostname").optional_name(names::dns_subdomain);
    entry.at("hostname").optional_name(no_ip);
}

pub(super) fn no_ip(host: &str) -> Vec<String> {
    complain_if(parse_ip(host).is_some(), "must be a DNS name, not an IP address")
}

fn canonical(text: &str, complaints: Vec<String>, parsed: Option<impl ToString>) -> Vec<String> {
    match parsed.map(|parsed| parsed.to_string()) {
        Some(form) if complaints.is_empty() && form != text => {
            vec![format!("must be in canonical form ({form:?})")]
        }
        _ => complaints,
    }
}

/// Reads an IPv4 address whose numbers may have leading zeros.
fn padded(text: &str) -> Option<IpAddr> {
    let numbers =
        text.split('.').map(|number| number.parse::<u8>().ok().filter(|_| !number.starts_with('+')));
    let octets: [u8; 4] = numbers.collect::<Option<Vec<u8>>>()?.try_into().ok()?;
    Some(Ipv4Addr::from(octets).into())
}

//! Sets of addresses and ports as sorted spans that neither overlap nor touch, which is the form that nft takes.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use k8s_openapi::api::networking::v1::IPBlock;

/// The first and the last value.
pub type Span = (u128, u128);

/// The union of `ipBlock`s, for IPv4 and for IPv6.
#[derive(Clone, Debug, Default)]
pub struct Blocks([Vec<Span>; 2]);

pub fn merged(mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort_unstable();
    spans.dedup_by(|(first, last), (_, end)| {
        let joins = *first <= end.saturating_add(1);
        if joins {
            *end = (*last).max(*end);
        }
        joins
    });
    spans
}

impl Blocks {
    /// An exception holds only within its own block. A block that cannot be read allows nothing.
    pub fn of<'a>(blocks: impl Iterator<Item = &'a IPBlock>) -> Self {
        let mut families = [Vec::new(), Vec::new()];
        for (range, spans) in blocks.filter_map(without_exceptions) {
            families[usize::from(range.addr().is_ipv6())].extend(spans);
        }
        Self(families.map(merged))
    }

    pub fn contains(&self, address: IpAddr) -> bool {
        let (spans, value) = (&self.0[usize::from(address.is_ipv6())], number(address));
        spans.get(spans.partition_point(|(_, last)| *last < value)).is_some_and(|(first, _)| *first <= value)
    }

    /// The first and last address of each span.
    pub fn of_family(&self, is_ipv6: bool) -> impl Iterator<Item = (IpAddr, IpAddr)> {
        let address = move |value: u128| -> IpAddr {
            if is_ipv6 { Ipv6Addr::from_bits(value).into() } else { Ipv4Addr::from_bits(value as u32).into() }
        };
        self.0[usize::from(is_ipv6)].iter().map(move |(first, last)| (address(*first), address(*last)))
    }
}

fn without_exceptions(block: &IPBlock) -> Option<(IpNet, Vec<Span>)> {
    let span = |range: IpNet| (number(range.network()), number(range.broadcast()));
    let range: IpNet = block.cidr.parse().ok()?;
    let exception = |text: &String| text.parse::<IpNet>().ok().filter(|part| range.contains(part)).map(span);
    let exceptions = block.except.iter().flatten().map(exception).collect::<Option<_>>()?;
    let (start, end) = span(range);
    let (mut spans, mut next) = (Vec::new(), Some(start));
    for (first, last) in merged(exceptions) {
        spans.extend(next.filter(|next| *next < first).map(|next| (next, first - 1)));
        next = last.checked_add(1);
    }
    spans.extend(next.filter(|next| *next <= end).map(|next| (next, end)));
    Some((range, spans))
}

fn number(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

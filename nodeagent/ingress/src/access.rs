//! Defines the conditions under which a client may use a route.

use std::net::IpAddr;
use std::sync::Arc;

use http::{HeaderValue, StatusCode};
use ipnet::IpNet;

use crate::users::Users;

pub enum Access {
    /// The route asks for a check that the proxy cannot make, so every request gets this status.
    NotServed(StatusCode),
    Checked(Checks),
}

pub struct Checks {
    pub allowed: Option<Ranges>,
    pub denied: Option<Ranges>,
    pub basic: Option<Basic>,
    /// Either an allowed address or a password suffices.
    pub satisfy_any: bool,
}

pub struct Basic {
    pub users: Arc<Users>,
    /// The value of `WWW-Authenticate`.
    pub challenge: HeaderValue,
}

/// Sorted, and without overlaps.
pub struct Ranges(Vec<IpNet>);

impl Checks {
    /// Returns the password check that this client must still pass.
    pub fn admit(&self, client: IpAddr) -> Result<Option<&Basic>, StatusCode> {
        let is_denied = self.denied.as_ref().is_some_and(|ranges| ranges.contains(client));
        let is_allowed = self.allowed.as_ref().map(|ranges| ranges.contains(client));
        match &self.basic {
            Some(basic) if self.satisfy_any => Ok((is_denied || is_allowed != Some(true)).then_some(basic)),
            _ if is_denied || is_allowed == Some(false) => Err(StatusCode::FORBIDDEN),
            basic => Ok(basic.as_ref()),
        }
    }
}

impl Ranges {
    /// Reads addresses and CIDR ranges, separated by commas.
    pub fn parse(list: &str) -> Result<Self, String> {
        let parse = |text: &str| {
            let range = text.parse::<IpNet>().or_else(|_| text.parse::<IpAddr>().map(IpNet::from));
            range
                .map(|range| range.trunc())
                .map_err(|_| format!("\"{text:.60}\" is no address or CIDR range"))
        };
        let entries = list.trim().trim_end_matches(',').split(',');
        let mut ranges = entries.map(str::trim).map(parse).collect::<Result<Vec<_>, _>>()?;
        ranges.sort_by_key(|range| (range.addr(), range.prefix_len()));
        ranges.dedup_by(|later, earlier| earlier.contains(&*later));
        Ok(Self(ranges))
    }

    fn contains(&self, address: IpAddr) -> bool {
        let starting_before = self.0.partition_point(|range| range.addr() <= address);
        self.0[..starting_before].last().is_some_and(|range| range.contains(&address))
    }
}

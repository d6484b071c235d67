//! Defines the conditions under which a client may use a route.

use std::net::IpAddr;
use std::sync::Arc;

use http::{HeaderValue, StatusCode};
use ipnet::IpNet;

use crate::auth_url::AuthUrl;
use crate::users::Users;

pub enum Access {
    /// The route asks for a check that the proxy cannot make, so every request gets this status.
    NotServed(StatusCode),
    Checked(Box<Checks>),
}

pub struct Checks {
    pub allowed: Option<Ranges>,
    pub denied: Option<Ranges>,
    pub basic: Option<Basic>,
    pub auth_url: Option<AuthUrl>,
    /// An allowed address, a password or the consent of the `auth_url` suffices.
    pub satisfy_any: bool,
}

pub struct Basic {
    pub users: Arc<Users>,
    /// The value of `WWW-Authenticate`.
    pub challenge: HeaderValue,
}

/// Sorted, and without overlaps.
#[derive(Clone)]
pub struct Ranges(Vec<IpNet>);

impl Access {
    /// Keeps only the checks of the client's address. `None` if there are none.
    pub fn without_login(&self) -> Option<Self> {
        match self {
            Self::NotServed(status) => Some(Self::NotServed(*status)),
            Self::Checked(checks) => {
                let Checks { allowed, denied, .. } = &**checks;
                let checks = Checks {
                    allowed: allowed.clone(),
                    denied: denied.clone(),
                    basic: None,
                    auth_url: None,
                    satisfy_any: false,
                };
                checks.into_access()
            }
        }
    }

    pub fn auth_url(&self) -> Option<&AuthUrl> {
        match self {
            Self::NotServed(_) => None,
            Self::Checked(checks) => checks.auth_url.as_ref(),
        }
    }
}

impl Checks {
    /// `None` if there is nothing to check.
    pub fn into_access(self) -> Option<Access> {
        (self.allowed.is_some() || self.denied.is_some() || self.has_login())
            .then(|| Access::Checked(Box::new(self)))
    }

    /// Whether this client must still pass the password check or the `auth_url`.
    pub fn needs_login(&self, client: IpAddr) -> Result<bool, StatusCode> {
        let is_denied = self.denied.as_ref().is_some_and(|ranges| ranges.contains(client));
        let is_allowed = self.allowed.as_ref().map(|ranges| ranges.contains(client));
        if self.satisfy_any && self.has_login() {
            Ok(is_denied || is_allowed != Some(true))
        } else if is_denied || is_allowed == Some(false) {
            Err(StatusCode::FORBIDDEN)
        } else {
            Ok(self.has_login())
        }
    }

    fn has_login(&self) -> bool {
        self.basic.is_some() || self.auth_url.is_some()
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

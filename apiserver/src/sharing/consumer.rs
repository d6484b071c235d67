//! The identity that a shared resource is charged to.

use std::net::{IpAddr, Ipv6Addr};

use smol_str::{SmolStr, format_smolstr};

use crate::request::{GROUP_MASTERS, User};

/// A user, or all service accounts of a namespace: a tenant can create as many of those as it likes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Consumer {
    pub(super) name: SmolStr,
    pub(super) rank: Rank,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Rank {
    Tenant,
    /// Nodes, the control plane, and the service accounts of `kube-system`.
    System,
    Administrator,
}

impl Consumer {
    pub fn of(user: &User) -> Consumer {
        let named = |rank| Consumer { name: SmolStr::new(&user.name), rank };
        if user.in_group(GROUP_MASTERS) {
            return named(Rank::Administrator);
        }
        let account = user.name.strip_prefix("system:serviceaccount:").and_then(|rest| rest.split_once(':'));
        match account {
            Some(("kube-system", _)) => named(Rank::System),
            Some((namespace, _)) => {
                Consumer { name: format_smolstr!("system:serviceaccounts:{namespace}"), rank: Rank::Tenant }
            }
            None if user.name.starts_with("system:kube-") || user.in_group("system:nodes") => {
                named(Rank::System)
            }
            None => named(Rank::Tenant),
        }
    }

    /// A client that is not authenticated yet. One host can have a whole IPv6 /64.
    pub fn at(address: IpAddr) -> Consumer {
        let host = match address.to_canonical() {
            IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
            address @ IpAddr::V4(_) => address,
        };
        Consumer { name: format_smolstr!("{host}"), rank: Rank::Tenant }
    }

    #[cfg(test)]
    pub fn named(name: &str) -> Consumer {
        Consumer::of(&User { name: name.to_owned(), ..User::default() })
    }
}

//! Parses settings that have one value for each IP family, such as `10.244.0.0/16,fd00:10:244::/56`.

use std::fmt::{self, Display};
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// An address or a network.
pub trait OfFamily: Copy + Display + FromStr {
    /// Completes "it is not …" in a refusal.
    const EXPECTED: &str;

    fn is_v6(self) -> bool;

    fn family(self) -> &'static str {
        if self.is_v6() { "IPv6" } else { "IPv4" }
    }
}

impl OfFamily for IpAddr {
    const EXPECTED: &str = "an IP address";

    fn is_v6(self) -> bool {
        self.is_ipv6()
    }
}

impl OfFamily for IpNet {
    const EXPECTED: &str = "a network such as 10.244.0.0/16 or fd00:10:244::/56";

    fn is_v6(self) -> bool {
        self.addr().is_ipv6()
    }
}

/// One value, or two of different families. It is stored as its text, so a single value looks like a plain one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PerFamily<T> {
    pub primary: T,
    pub secondary: Option<T>,
}

impl<T: OfFamily> PerFamily<T> {
    pub fn iter(self) -> impl Iterator<Item = T> {
        std::iter::once(self.primary).chain(self.secondary)
    }

    pub fn has_v6(self) -> bool {
        self.iter().any(T::is_v6)
    }

    /// The value that has the family of `other`.
    pub fn like(self, other: impl OfFamily) -> Option<T> {
        self.iter().find(|value| value.is_v6() == other.is_v6())
    }

    /// Puts the value that has the family of `other` first, if there is one.
    pub fn led_by(self, other: impl OfFamily) -> Self {
        match self.secondary.filter(|secondary| secondary.is_v6() == other.is_v6()) {
            Some(primary) => Self { primary, secondary: Some(self.primary) },
            None => self,
        }
    }

    /// `change` must keep the family.
    pub fn map(self, change: impl Fn(T) -> T) -> Self {
        Self { primary: change(self.primary), secondary: self.secondary.map(change) }
    }
}

impl<T> From<T> for PerFamily<T> {
    fn from(primary: T) -> Self {
        Self { primary, secondary: None }
    }
}

impl<T: OfFamily> FromStr for PerFamily<T> {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse = |part: &str| part.trim().parse().map_err(|_| format!("{part:?} is not {}", T::EXPECTED));
        match text.split(',').map(parse).collect::<Result<Vec<T>, String>>()?[..] {
            [primary] => Ok(Self::from(primary)),
            [primary, other] if primary.is_v6() != other.is_v6() => {
                Ok(Self { primary, secondary: Some(other) })
            }
            _ => Err("give at most one IPv4 and one IPv6 value".to_owned()),
        }
    }
}

impl<T: Display> Display for PerFamily<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.primary)?;
        self.secondary.iter().try_for_each(|secondary| write!(formatter, ",{secondary}"))
    }
}

impl<T: Display> Serialize for PerFamily<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de, T: OfFamily> Deserialize<'de> for PerFamily<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

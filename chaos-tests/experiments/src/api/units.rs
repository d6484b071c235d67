//! Reads durations, shares, sizes, rates and addresses as people write them.

use std::net::IpAddr;
use std::time::Duration;

use balsa_base::flags::duration;
use balsa_machinery::quantity::Quantity;
use ipnet::IpNet;
use schemars::{Schema, SchemaGenerator, json_schema};
use schemars_derive::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use crate::limits;

#[derive(Clone, Copy, Debug, Default, Deserialize, JsonSchema)]
#[serde(try_from = "Value")]
#[schemars(schema_with = "amount_schema")]
pub struct Span(pub Duration);

/// Between 0 and 1.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(try_from = "Value")]
#[schemars(schema_with = "amount_schema")]
pub struct Share(pub f64);

#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(try_from = "Value")]
#[schemars(schema_with = "amount_schema")]
pub struct Bytes(pub u64);

#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(try_from = "Value")]
#[schemars(schema_with = "amount_schema")]
pub struct BytesPerSecond(pub u64);

#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(try_from = "Value")]
#[schemars(with = "String")]
pub struct Range(pub IpNet);

/// It takes a plain number too, so that the parser can say which unit is missing.
fn amount_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "x-kubernetes-int-or-string": true, "maxLength": limits::TEXT_CHARS })
}

fn read<T>(value: &Value, wanted: &str, parse: impl FnOnce(&str) -> Option<T>) -> Result<T, String> {
    let text = value.as_str().map_or_else(|| value.to_string(), |text| text.replace(char::is_whitespace, ""));
    parse(&text).ok_or_else(|| format!("{value} is not {wanted}"))
}

fn amount(text: &str) -> Option<u64> {
    let text = text.to_ascii_uppercase().replace('I', "i").replace('K', "k").replace("ki", "Ki");
    u64::try_from(Quantity::parse(&text).ok()?.value()).ok().filter(|amount| *amount > 0)
}

impl TryFrom<Value> for Span {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        read(&value, "a duration of up to 6h, such as 200ms or 1m30s", |text| {
            duration::parse(text).ok().filter(|span| *span <= limits::DURATION).map(Self)
        })
    }
}

impl TryFrom<Value> for Share {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        balsa_faults::percent(value.as_str().unwrap_or(&value.to_string())).map(Self)
    }
}

impl TryFrom<Value> for Bytes {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        read(&value, "a size such as 256Mi", |text| amount(text.trim_end_matches(['B', 'b'])).map(Self))
    }
}

impl TryFrom<Value> for BytesPerSecond {
    type Error = String;

    /// `mbps` means bytes to tc and bits to most people, so it is refused.
    fn try_from(value: Value) -> Result<Self, String> {
        read(&value, "a rate in bits, such as 10Mbit/s, or in bytes, such as 1MB/s", |text| {
            let text = text.trim_end_matches("/s");
            let from_bits = || Some(amount(text.to_ascii_lowercase().strip_suffix("bit")?)?.div_ceil(8));
            text.strip_suffix('B').and_then(amount).or_else(from_bits).map(Self)
        })
    }
}

impl TryFrom<Value> for Range {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        read(&value, "an IP address or a CIDR", |text| {
            text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)).ok().map(Self)
        })
    }
}

impl Share {
    /// The smallest number that is at least this share of `all`. The margin keeps 7 % of 100 from becoming 8.
    pub fn of(self, all: u64) -> u64 {
        (self.0 * all as f64 - 1e-6).ceil() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usual_spellings_are_read_and_ambiguous_ones_are_not() {
        let sizes = ["2Ki", "2 KiB", "2KB", "2m", "0", "-1"]
            .map(|text| Bytes::try_from(Value::from(text)).map_or(0, |size| size.0));
        assert_eq!(sizes, [2048, 2048, 2000, 2_000_000, 0, 0]);
        let rates = ["8kbit", "8 MBit/s", "1KiB/s", "1mbps", "8"]
            .map(|text| BytesPerSecond::try_from(Value::from(text)).map_or(0, |rate| rate.0));
        assert_eq!(rates, [1000, 1_000_000, 1024, 0, 0]);
        let shares = ["7%", "99,5 %", "0.5", "101%", "NaN%"]
            .map(|text| Share::try_from(Value::from(text)).map_or(0, |share| share.of(100)));
        assert_eq!(shares, [7, 100, 0, 0, 0]);
    }
}

//! The functions, one file for each library. Each takes what it can and says `no such overload` to the rest, since what
//! has no schema has no type before it runs. Their types are in `signatures.txt`.

pub mod authz;
mod compare;
mod convert;
pub mod format;
mod index;
mod lists;
mod named;
mod net;
mod operators;
mod optional;
mod quantity;
pub mod regex;
mod semver;
mod strings;
pub mod time;
pub mod url;

use std::sync::Arc;

use balsa_machinery::Quantity;

use super::cost::Meter;
use super::error::EvalError;
use super::message;
use super::value::{Text, Value};

pub type Outcome<'a> = Result<Value<'a>, EvalError>;
pub type Native = for<'a> fn(&[Value<'a>], &mut Meter) -> Outcome<'a>;

/// The function of a name, which for operators is that of stock (`_+_`).
pub fn find(name: &str) -> Option<Native> {
    let libraries: [fn(&str) -> Option<Native>; 15] = [
        operators::find,
        convert::find,
        strings::find,
        lists::find,
        time::find,
        regex::find,
        optional::find,
        quantity::find,
        net::find,
        url::find,
        semver::find,
        named::find,
        format::find,
        authz::find,
        message::find,
    ];
    libraries.into_iter().find_map(|library| library(name))
}

/// Values that only their library looks into.
#[derive(Clone, Debug)]
pub enum Opaque {
    Quantity(Quantity),
    Ip(std::net::IpAddr),
    Cidr(ipnet::IpNet),
    Url(Arc<url::Url>),
    Semver(Arc<::semver::Version>),
    Format(&'static named::Format),
    Authorization(Arc<authz::Asked>),
    /// A constant pattern, compiled once.
    Regex(Arc<regex::Pattern>),
}

impl Opaque {
    pub fn type_name(&self) -> &'static str {
        match self {
            Opaque::Quantity(_) => "kubernetes.Quantity",
            Opaque::Ip(_) => "net.IP",
            Opaque::Cidr(_) => "net.CIDR",
            Opaque::Url(_) => "kubernetes.URL",
            Opaque::Semver(_) => "kubernetes.Semver",
            Opaque::Format(_) => "kubernetes.NamedFormat",
            Opaque::Authorization(asked) => asked.type_name(),
            Opaque::Regex(_) => "string",
        }
    }

    pub fn size(&self) -> u64 {
        match self {
            Opaque::Ip(ip) => {
                if ip.is_ipv4() {
                    4
                } else {
                    16
                }
            }
            Opaque::Cidr(cidr) => u64::from(cidr.prefix_len()).div_ceil(8),
            Opaque::Regex(pattern) => pattern.chars,
            Opaque::Format(format) => format.regex_chars,
            Opaque::Quantity(_) | Opaque::Url(_) | Opaque::Semver(_) | Opaque::Authorization(_) => 1,
        }
    }
}

/// A text that was made, once there is room for it.
fn text<'a>(text: String, meter: &mut Meter) -> Outcome<'a> {
    meter.allocate(text.len() as u64)?;
    Ok(Value::text(text))
}

/// A part of a text: the same memory, if the text is data.
fn part<'a>(whole: &Text<'a>, range: std::ops::Range<usize>, meter: &mut Meter) -> Outcome<'a> {
    match whole {
        Text::Borrowed(whole) => Ok(Value::String(Text::Borrowed(whole.get(range).unwrap_or_default()))),
        Text::Owned(whole) => text(whole.get(range).unwrap_or_default().to_owned(), meter),
    }
}

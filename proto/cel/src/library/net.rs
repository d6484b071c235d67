//! Addresses and networks.

use std::net::{IpAddr, Ipv4Addr};

use ipnet::IpNet;

use super::super::error::{EvalError, failed, no_such_overload};
use super::super::value::Value;
use super::{Native, Opaque, Outcome};

pub fn find(name: &str) -> Option<Native> {
    Some(match name {
        "ip" => |args, _| match args {
            [Value::String(text)] => parse_ip(text).map(made),
            [Value::Opaque(Opaque::Cidr(cidr))] => Ok(made(cidr.addr())),
            _ => Err(no_such_overload()),
        },
        "isIP" => |args, _| match args {
            [Value::String(text)] => Ok(Value::Bool(parse_ip(text).is_ok())),
            _ => Err(no_such_overload()),
        },
        "ip.isCanonical" => |args, _| match args {
            [Value::String(text)] => Ok(Value::Bool(parse_ip(text)?.to_string() == **text)),
            _ => Err(no_such_overload()),
        },
        "family" => |args, _| address(args, |ip| Value::Int(if ip.is_ipv4() { 4 } else { 6 })),
        "isUnspecified" => |args, _| address(args, |ip| Value::Bool(ip.is_unspecified())),
        "isLoopback" => |args, _| address(args, |ip| Value::Bool(ip.is_loopback())),
        "isLinkLocalMulticast" => |args, _| address(args, |ip| Value::Bool(is_link_local_multicast(ip))),
        "isLinkLocalUnicast" => |args, _| address(args, |ip| Value::Bool(is_link_local(ip))),
        "isGlobalUnicast" => |args, _| {
            address(args, |ip| {
                let special = ip.is_unspecified()
                    || ip.is_loopback()
                    || ip.is_multicast()
                    || is_link_local(ip)
                    || *ip == Ipv4Addr::BROADCAST;
                Value::Bool(!special)
            })
        },
        "cidr" => |args, _| match args {
            [Value::String(text)] => parse_cidr(text).map(|cidr| Value::Opaque(Opaque::Cidr(cidr))),
            _ => Err(no_such_overload()),
        },
        "isCIDR" => |args, _| match args {
            [Value::String(text)] => Ok(Value::Bool(parse_cidr(text).is_ok())),
            _ => Err(no_such_overload()),
        },
        "masked" => |args, _| network(args, |cidr| Value::Opaque(Opaque::Cidr(cidr.trunc()))),
        "prefixLength" => |args, _| network(args, |cidr| Value::Int(cidr.prefix_len().into())),
        "containsIP" => |args, _| match args {
            [Value::Opaque(Opaque::Cidr(cidr)), Value::Opaque(Opaque::Ip(ip))] => {
                Ok(Value::Bool(cidr.contains(ip)))
            }
            [Value::Opaque(Opaque::Cidr(cidr)), Value::String(text)] => {
                Ok(Value::Bool(cidr.contains(&parse_ip(text)?)))
            }
            _ => Err(no_such_overload()),
        },
        "containsCIDR" => |args, _| match args {
            [Value::Opaque(Opaque::Cidr(cidr)), Value::Opaque(Opaque::Cidr(other))] => {
                Ok(Value::Bool(cidr.contains(other)))
            }
            [Value::Opaque(Opaque::Cidr(cidr)), Value::String(text)] => {
                Ok(Value::Bool(cidr.contains(&parse_cidr(text)?)))
            }
            _ => Err(no_such_overload()),
        },
        _ => return None,
    })
}

fn made<'a>(ip: IpAddr) -> Value<'a> {
    Value::Opaque(Opaque::Ip(ip))
}

fn address<'a>(args: &[Value<'a>], answer: fn(&IpAddr) -> Value<'a>) -> Outcome<'a> {
    if let [Value::Opaque(Opaque::Ip(ip))] = args { Ok(answer(ip)) } else { Err(no_such_overload()) }
}

fn network<'a>(args: &[Value<'a>], answer: fn(&IpNet) -> Value<'a>) -> Outcome<'a> {
    if let [Value::Opaque(Opaque::Cidr(cidr))] = args { Ok(answer(cidr)) } else { Err(no_such_overload()) }
}

fn is_link_local(ip: &IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    }
}

fn is_link_local_multicast(ip: &IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => ip.octets()[..3] == [224, 0, 0],
        IpAddr::V6(ip) => ip.octets()[0] == 0xff && ip.octets()[1] & 0x0f == 2,
    }
}

fn parse_ip(text: &str) -> Result<IpAddr, EvalError> {
    if text.contains('%') && text.split('%').next().is_some_and(|ip| ip.parse::<IpAddr>().is_ok()) {
        return Err(failed(format!("IP address \"{text}\" with zone value is not allowed")));
    }
    match text.parse::<IpAddr>() {
        Ok(IpAddr::V6(ip)) if ip.to_ipv4_mapped().is_some() => {
            Err(failed(format!("IPv4-mapped IPv6 address \"{text}\" is not allowed")))
        }
        Ok(ip) => Ok(ip),
        Err(_) => {
            let reason = format!("ParseAddr(\"{text}\"): unable to parse IP");
            Err(failed(format!("IP Address \"{text}\" parse error during conversion from string: {reason}")))
        }
    }
}

fn parse_cidr(text: &str) -> Result<IpNet, EvalError> {
    const PREFIX: &str = "network address parse error during conversion from string: ";
    let invalid = |reason: &str| failed(format!("{PREFIX}{PREFIX}netip.ParsePrefix(\"{text}\"): {reason}"));
    let Some((address, length)) = text.rsplit_once('/') else { return Err(invalid("no '/'")) };
    let address: IpAddr =
        address.parse().map_err(|_| invalid(&format!("ParseAddr(\"{address}\"): unable to parse IP")))?;
    if matches!(address, IpAddr::V6(ip) if ip.to_ipv4_mapped().is_some()) {
        return Err(failed(format!("{PREFIX}IPv4-mapped IPv6 address \"{text}\" is not allowed")));
    }
    let plain =
        length.bytes().all(|byte| byte.is_ascii_digit()) && (length.len() == 1 || !length.starts_with('0'));
    let length =
        length.parse::<u8>().ok().filter(|_| plain).ok_or_else(|| invalid("bad bits after slash"))?;
    IpNet::new(address, length).map_err(|_| invalid("prefix length out of range"))
}

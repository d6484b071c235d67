//! Addresses of the web, as Go's `net/url` takes them apart.

use std::collections::BTreeMap;
use std::net::Ipv6Addr;
use std::sync::Arc;

use super::super::cost::Meter;
use super::super::error::{failed, no_such_overload};
use super::super::value::{Key, Text, Url, Value};
use super::{Native, Opaque, Outcome, text};

pub fn find(name: &str) -> Option<Native> {
    Some(match name {
        "url" => |args, meter| match args {
            [Value::String(whole)] => {
                meter.allocate(whole.len() as u64)?;
                let problem = |reason| {
                    failed(format!(
                        "URL parse error during conversion from string: parse \"{}\": {reason}",
                        &**whole
                    ))
                };
                parse(whole).map(|url| Value::Opaque(Opaque::Url(Arc::new(url)))).map_err(problem)
            }
            _ => Err(no_such_overload()),
        },
        "isURL" => |args, _| match args {
            [Value::String(text)] => Ok(Value::Bool(parse(text).is_ok())),
            _ => Err(no_such_overload()),
        },
        "getScheme" => |args, meter| of(args, meter, |url| url.scheme.clone()),
        "getHost" => |args, meter| of(args, meter, |url| url.host.clone()),
        "getHostname" => {
            |args, meter| of(args, meter, |url| split_port(&url.host).0.trim_matches(['[', ']']).to_owned())
        }
        "getPort" => |args, meter| of(args, meter, |url| split_port(&url.host).1.to_owned()),
        "getEscapedPath" => |args, meter| of(args, meter, |url| url.path.clone()),
        "getQuery" => query,
        _ => return None,
    })
}

fn of<'a>(args: &[Value<'a>], meter: &mut Meter, part: fn(&Url) -> String) -> Outcome<'a> {
    let [Value::Opaque(Opaque::Url(url))] = args else { return Err(no_such_overload()) };
    text(part(url), meter)
}

/// An absolute address or an absolute path. The error is Go's.
pub fn parse(text: &str) -> Result<Url, String> {
    let whole = parse_request_uri(text)?;
    text.split_once('#').map_or(Ok(whole), |(before, _)| parse_request_uri(before))
}

/// Whether Go's `url.ParseRequestURI` accepts the text: an absolute URI, a path, or `*`.
pub fn is_request_uri(text: &str) -> bool {
    parse_request_uri(text).is_ok()
}

/// A request has no fragment, so `#` is an ordinary character here.
fn parse_request_uri(text: &str) -> Result<Url, String> {
    if text.bytes().any(|byte| byte < b' ' || byte == 0x7f) {
        return Err("net/url: invalid control character in URL".into());
    }
    if text.is_empty() {
        return Err("empty url".into());
    }
    let (scheme, rest) = split_scheme(text)?;
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let scheme = scheme.to_ascii_lowercase();
    if !rest.starts_with('/') && text != "*" {
        if scheme.is_empty() {
            return Err("invalid URI for request".into());
        }
        return Ok(Url { scheme, host: String::new(), path: String::new(), query: query.to_owned() });
    }
    let (host, path) = match rest.strip_prefix("//").filter(|_| !scheme.is_empty()) {
        Some(rest) => rest.split_at(rest.find('/').unwrap_or(rest.len())),
        None => ("", rest),
    };
    let (user, host) = host.rsplit_once('@').unwrap_or(("", host));
    check_host(&scheme, host)?;
    if !user.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:~!$&'()*+,;=%@".contains(&byte)) {
        return Err("net/url: invalid userinfo".into());
    }
    unescape(user, false)?;
    unescape(path, false)?;
    let path = path.chars().map(|char| {
        if char.is_ascii_graphic() && !"\"<>\\^`{|}".contains(char) { char.to_string() } else { escape(char) }
    });
    Ok(Url { scheme, host: host.to_owned(), path: path.collect(), query: query.to_owned() })
}

fn split_scheme(text: &str) -> Result<(&str, &str), String> {
    let end = text.find(|char: char| !(char.is_ascii_alphanumeric() || "+-.".contains(char)));
    match end.map(|end| (end, text.as_bytes()[end])) {
        Some((0, b':')) => Err("missing protocol scheme".into()),
        Some((end, b':')) if text.starts_with(|char: char| char.is_ascii_alphabetic()) => {
            Ok((&text[..end], &text[end + 1..]))
        }
        Some((_, b':')) => Err("first path segment in URL cannot contain colon".into()),
        _ => Ok(("", text)),
    }
}

fn check_host(scheme: &str, host: &str) -> Result<(), String> {
    let after = match host.rfind('[') {
        Some(0) => {
            let (literal, after) = host[1..].rsplit_once(']').ok_or("missing ']' in host")?;
            let (address, zone) = literal.split_once("%25").unzip();
            if address.unwrap_or(literal).parse::<Ipv6Addr>().is_err() || zone == Some("") {
                return Err("invalid IP-literal".into());
            }
            after
        }
        Some(_) => return Err("invalid IP-literal".into()),
        // Other schemes may list several hosts, as in `postgres://a:1,b:2`.
        None if matches!(scheme, "http" | "https") => host.find(':').map_or("", |colon| &host[colon..]),
        None => host.rfind(':').map_or("", |colon| &host[colon..]),
    };
    unescape(host, false)?;
    // Only bytes beyond ASCII, and the percent sign, may be escaped in a name.
    let mut escapes = host.match_indices('%').map(|(at, _)| &host[at..at + 3]);
    if let Some(escape) = escapes.find(|escape| !host.starts_with('[') && *escape < "%80" && *escape != "%25")
    {
        return Err(format!("invalid URL escape {escape:?}"));
    }
    let valid = after.is_empty()
        || after.strip_prefix(':').is_some_and(|port| port.bytes().all(|byte| byte.is_ascii_digit()));
    if !valid {
        return Err(format!("invalid port \"{after}\" after host"));
    }
    match host.chars().find(|char| {
        char.is_ascii() && !char.is_ascii_alphanumeric() && !"-_.~!$&'()*+,;=:[]<>\"%".contains(*char)
    }) {
        Some(char) => Err(format!("invalid character \"{char}\" in host name")),
        None => Ok(()),
    }
}

fn split_port(host: &str) -> (&str, &str) {
    match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => (name, port),
        _ => (host, ""),
    }
}

fn escape(char: char) -> String {
    let mut buffer = [0; 4];
    char.encode_utf8(&mut buffer).bytes().map(|byte| format!("%{byte:02X}")).collect()
}

/// Refuses an invalid escape, as Go does; the library would keep it.
fn unescape(text: &str, plus_is_space: bool) -> Result<String, String> {
    for (at, _) in text.match_indices('%') {
        let digits = &text.as_bytes()[at + 1..text.len().min(at + 3)];
        if digits.len() < 2 || !digits.iter().all(u8::is_ascii_hexdigit) {
            return Err(format!("invalid URL escape \"%{}\"", String::from_utf8_lossy(digits)));
        }
    }
    let text = if plus_is_space { text.replace('+', " ") } else { text.to_owned() };
    Ok(percent_encoding::percent_decode_str(&text).decode_utf8_lossy().into_owned())
}

/// A map of names to all their values.
fn query<'a>(args: &[Value<'a>], meter: &mut Meter) -> Outcome<'a> {
    let [Value::Opaque(Opaque::Url(url))] = args else { return Err(no_such_overload()) };
    meter.allocate(url.query.len() as u64 * 16)?;
    let mut found: BTreeMap<String, Vec<Value<'a>>> = BTreeMap::new();
    for pair in url.query.split('&').filter(|pair| !pair.is_empty() && !pair.contains(';')) {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        if let (Ok(name), Ok(value)) = (unescape(name, true), unescape(value, true)) {
            found.entry(name).or_default().push(Value::text(value));
        }
    }
    let entries =
        found.into_iter().map(|(name, values)| (Key::String(Text::Owned(name.into())), Value::list(values)));
    Ok(Value::map(entries.collect()))
}

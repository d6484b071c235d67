//! Pages behind the proxy subresources believe to be at the root of their server: links and redirects to it are led back
//! through the proxy, as the stock server does it.

use http::HeaderMap;
use http::header::{HeaderValue, LOCATION};

use crate::outbound::headers::forget_origins;

/// Attributes that hold addresses, by element.
const ATTRIBUTES: &[(&str, &[&str])] = &[
    ("a", &["href"]),
    ("applet", &["codebase"]),
    ("area", &["href"]),
    ("audio", &["src"]),
    ("base", &["href"]),
    ("blockquote", &["cite"]),
    ("body", &["background"]),
    ("button", &["formaction"]),
    ("command", &["icon"]),
    ("del", &["cite"]),
    ("embed", &["src"]),
    ("form", &["action"]),
    ("frame", &["longdesc", "src"]),
    ("head", &["profile"]),
    ("html", &["manifest"]),
    ("iframe", &["longdesc", "src"]),
    ("img", &["longdesc", "src", "usemap"]),
    ("input", &["src", "usemap", "formaction"]),
    ("ins", &["cite"]),
    ("link", &["href"]),
    ("object", &["classid", "codebase", "data", "usemap"]),
    ("q", &["cite"]),
    ("script", &["src"]),
    ("source", &["src"]),
    ("video", &["poster", "src"]),
];
/// What stands between these tags is no markup.
const RAW_TEXT: &[&str] = &["script", "style", "textarea", "title", "xmp", "iframe", "noembed", "noframes"];

#[derive(Debug, Clone)]
pub struct Links {
    /// `/api/v1/namespaces/a/pods/b/proxy`, as the client wrote it.
    pub prefix: String,
    /// `host:port` of the target.
    pub target: String,
    /// The host that the client asked.
    pub asked: String,
}

impl Links {
    pub fn rewrite_headers(&self, headers: &mut HeaderMap) {
        forget_origins(headers);
        let location = headers.get(LOCATION).and_then(|value| value.to_str().ok());
        let rewritten = location.and_then(|location| HeaderValue::from_str(&self.rewrite(location)?).ok());
        if let Some(value) = rewritten {
            headers.insert(LOCATION, value);
        }
    }

    /// None if the link stays: it is relative, or leads elsewhere.
    fn rewrite(&self, link: &str) -> Option<String> {
        let after_scheme = ["http://", "https://", "//"].iter().find_map(|start| {
            let head = link.get(..start.len())?;
            head.eq_ignore_ascii_case(start).then(|| link.split_at(start.len()))
        });
        let (base, path) = match after_scheme {
            None => ("", link),
            Some((scheme, rest)) => {
                let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
                let (host, path) = rest.split_at(end);
                if host == self.asked {
                    (&link[..scheme.len() + end], path)
                } else if host == self.target || self.is_default_port_of(scheme, host) {
                    ("", path)
                } else {
                    return None;
                }
            }
        };
        if !path.starts_with('/') {
            return None;
        }
        let prefix = if path.starts_with(&self.prefix) { "" } else { self.prefix.as_str() };
        Some(format!("{base}{prefix}{path}"))
    }

    fn is_default_port_of(&self, scheme: &str, host: &str) -> bool {
        let port = if scheme.eq_ignore_ascii_case("https://") { ":443" } else { ":80" };
        self.target.strip_suffix(port) == Some(host)
    }

    /// The page with its links led through the proxy; the rest stays byte by byte.
    pub fn rewrite_page(&self, page: &[u8]) -> Vec<u8> {
        let mut out = Vec::with_capacity(page.len() + page.len() / 8);
        let mut rest = page;
        while let Some(at) = rest.iter().position(|byte| *byte == b'<') {
            out.extend_from_slice(&rest[..at]);
            rest = &rest[at..];
            let length = if rest.starts_with(b"<!--") {
                find(rest, b"-->").map_or(rest.len(), |end| end + 3)
            } else if rest.get(1).is_some_and(u8::is_ascii_alphabetic) {
                let length = tag_length(rest);
                let name = self.rewrite_tag(&rest[..length], &mut out);
                rest = &rest[length..];
                if RAW_TEXT.contains(&name.as_str()) {
                    find(rest, format!("</{name}").as_bytes()).unwrap_or(rest.len())
                } else {
                    0
                }
            } else {
                1
            };
            out.extend_from_slice(&rest[..length]);
            rest = &rest[length..];
        }
        out.extend_from_slice(rest);
        out
    }

    /// Returns the name of the element.
    fn rewrite_tag(&self, tag: &[u8], out: &mut Vec<u8>) -> String {
        let name_end = tag.iter().position(|byte| is_end_of_name(*byte)).unwrap_or(tag.len());
        let name = String::from_utf8_lossy(&tag[1..name_end]).to_lowercase();
        let wanted = ATTRIBUTES.iter().find(|(element, _)| *element == name).map_or(&[][..], |row| row.1);
        out.extend_from_slice(&tag[..name_end]);
        let mut rest = &tag[name_end..];
        while let Some(attribute) = Attribute::next(rest) {
            let is_wanted = wanted.iter().any(|known| attribute.name.eq_ignore_ascii_case(known.as_bytes()));
            let value = &rest[attribute.value.clone()];
            let link = std::str::from_utf8(value).ok().filter(|_| is_wanted);
            out.extend_from_slice(&rest[..attribute.value.start]);
            match link.and_then(|link| self.rewrite(link)) {
                Some(rewritten) => out.extend_from_slice(rewritten.as_bytes()),
                None => out.extend_from_slice(value),
            }
            rest = &rest[attribute.value.end..];
        }
        out.extend_from_slice(rest);
        name
    }
}

struct Attribute<'t> {
    name: &'t [u8],
    /// Without quotes; where it lies.
    value: std::ops::Range<usize>,
}

impl<'t> Attribute<'t> {
    /// The next attribute with a value.
    fn next(tag: &'t [u8]) -> Option<Attribute<'t>> {
        let skip = |from: usize, stop: &dyn Fn(u8) -> bool| {
            tag[from..].iter().position(|byte| stop(*byte)).map(|length| from + length)
        };
        let mut at = 0;
        loop {
            let start =
                skip(at, &|byte| !matches!(byte, b'/' | b'"' | b'\'' | b'=') && !byte.is_ascii_whitespace())?;
            let end = skip(start + 1, &|byte| byte == b'=' || is_end_of_name(byte))?;
            let equals = skip(end, &|byte| !byte.is_ascii_whitespace())?;
            if tag[equals] != b'=' {
                at = end;
                continue;
            }
            let value = skip(equals + 1, &|byte| !byte.is_ascii_whitespace())?;
            let value = match tag[value] {
                quote @ (b'"' | b'\'') => value + 1..skip(value + 1, &|byte| byte == quote)?,
                _ => value..skip(value, &|byte| byte == b'>' || byte.is_ascii_whitespace())?,
            };
            return Some(Attribute { name: &tag[start..end], value });
        }
    }
}

fn is_end_of_name(byte: u8) -> bool {
    matches!(byte, b'>' | b'/') || byte.is_ascii_whitespace()
}

/// Up to and with the `>` that is in no quotes; all if there is none.
fn tag_length(text: &[u8]) -> usize {
    let mut quote = None;
    for (at, byte) in text.iter().enumerate() {
        match (quote, *byte) {
            (None, b'>') => return at + 1,
            (None, b'"' | b'\'') => quote = Some(*byte),
            (Some(open), byte) if open == byte => quote = None,
            _ => {}
        }
    }
    text.len()
}

/// Whatever the case of its letters.
fn find(text: &[u8], wanted: &[u8]) -> Option<usize> {
    text.windows(wanted.len()).position(|window| window.eq_ignore_ascii_case(wanted))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn links() -> Links {
        Links { prefix: "/p/proxy".into(), target: "10.0.0.1:80".into(), asked: "api:6443".into() }
    }

    #[test]
    fn links_to_the_target_are_led_through_the_proxy() {
        let rows = [
            ("/a?b#c", "/p/proxy/a?b#c"),
            ("/", "/p/proxy/"),
            ("http://10.0.0.1:80/a", "/p/proxy/a"),
            ("http://10.0.0.1/a", "/p/proxy/a"),
            ("https://api:6443/a", "https://api:6443/p/proxy/a"),
            ("/p/proxy/a", "/p/proxy/a"),
            // These stay.
            ("a/b", ""),
            ("#top", ""),
            ("mailto:a@b", ""),
            ("//cdn.example/a.js", ""),
            ("https://10.0.0.1/a", ""),
            ("https://example.com/a", ""),
        ];
        for (link, expect) in rows {
            assert_eq!(links().rewrite(link).unwrap_or_default(), expect, "{link}");
        }
    }

    #[test]
    fn only_addresses_in_a_page_change() {
        let rows = [
            (r#"<a href="/rewriteme">test</a>"#, r#"<a href="/p/proxy/rewriteme">test</a>"#),
            ("<A disabled HREF = '/x' title=\"/x\"/>/x", "<A disabled HREF = '/p/proxy/x' title=\"/x\"/>/x"),
            ("<img src=/x alt=/y>", "<img src=/p/proxy/x alt=/y>"),
            ("<p href='/x'>", "<p href='/x'>"),
            ("<!-- <a href='/x'> --><b>", "<!-- <a href='/x'> --><b>"),
            (
                "<script src='/x'>'<a href=\"/x\">'</SCRIPT>",
                "<script src='/p/proxy/x'>'<a href=\"/x\">'</SCRIPT>",
            ),
            ("1 < 2 <a href='/x'", "1 < 2 <a href='/p/proxy/x'"),
            ("<a href='/x", "<a href='/x"),
            ("<a =>< <", "<a =>< <"),
        ];
        for (page, expect) in rows {
            assert_eq!(String::from_utf8_lossy(&links().rewrite_page(page.as_bytes())), expect);
        }
    }
}

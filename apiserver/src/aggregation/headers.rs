//! The headers in which a front proxy tells an API server who asks. What the client sent under these names goes first.

use http::HeaderMap;
use http::header::{HeaderName, HeaderValue};

use crate::authn::{RequestHeaders, forget_token};
use crate::request::User;

const EXTRA: &str = "x-remote-extra-";

/// Removes what says who the client is: to others it would be a credential, or a lie.
pub fn forget_client(headers: &mut HeaderMap, proxies: Option<&RequestHeaders>) {
    let own = |name: &str| {
        let is = |known: &String| known.eq_ignore_ascii_case(name);
        proxies.is_some_and(|headers| {
            [&headers.username, &headers.uid, &headers.group].into_iter().flatten().any(is)
                || headers.extra_prefixes.iter().any(|prefix| name.starts_with(&prefix.to_ascii_lowercase()))
        })
    };
    let told = |name: &HeaderName| {
        let name = name.as_str();
        matches!(name, "authorization" | "x-remote-user" | "x-remote-uid" | "x-remote-group")
            || name.starts_with(EXTRA)
            || name.starts_with("impersonate-")
            || own(name)
    };
    let names: Vec<HeaderName> = headers.keys().filter(|name| told(name)).cloned().collect();
    names.iter().for_each(|name| drop(headers.remove(name)));
    forget_token(headers);
}

/// Says who asks. An error names what cannot be said: without it, the user would be another one.
pub fn tell(headers: &mut HeaderMap, user: &User) -> Result<(), String> {
    let value = |text: &str| {
        // HTTP drops white space around a value: "admin " would arrive as "admin".
        let value = HeaderValue::from_bytes(text.as_bytes()).ok().filter(|_| text.trim_ascii() == text);
        value.ok_or_else(|| format!("{text:?} cannot be told to an API server"))
    };
    headers.insert("x-remote-user", value(&user.name)?);
    if !user.uid.is_empty() {
        headers.insert("x-remote-uid", value(&user.uid)?);
    }
    for group in &user.groups {
        headers.append("x-remote-group", value(group)?);
    }
    for (key, values) in &user.extra {
        let name = format!("{EXTRA}{}", escaped(key));
        let name = HeaderName::try_from(name).map_err(|error| error.to_string())?;
        for text in values {
            headers.append(&name, value(text)?);
        }
    }
    Ok(())
}

/// Percent-encodes what no header's name may have.
fn escaped(key: &str) -> String {
    let mut out = String::with_capacity(key.len());
    for byte in key.bytes() {
        if byte.is_ascii_alphanumeric() || b"!#$&'*+-.^_`|~".contains(&byte) {
            out.push(char::from(byte));
        } else {
            out.push_str(&format!("%{byte:02x}"));
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::fmt::Write as _;

    use super::*;

    #[test]
    fn the_user_that_was_authenticated_is_told_and_no_other() {
        let mut headers = HeaderMap::new();
        for (name, value) in [
            ("authorization", "Bearer x"),
            ("accept", "a/b"),
            ("x-remote-user", "root"),
            ("x-remote-group", "system:masters"),
            ("x-remote-extra-scopes", "all"),
            ("x-own-user", "root"),
            ("impersonate-user", "root"),
            ("sec-websocket-protocol", "base64url.bearer.authorization.k8s.io.eA, v5.channel.k8s.io"),
        ] {
            headers.insert(name, HeaderValue::from_static(value));
        }
        let proxies = RequestHeaders { username: vec!["X-Own-User".to_owned()], ..RequestHeaders::default() };
        forget_client(&mut headers, Some(&proxies));
        let user = User {
            name: "jürgen".into(),
            uid: "7".into(),
            groups: vec!["a".into(), "b".into()],
            extra: BTreeMap::from([("example.com/x%".to_owned(), vec!["1".to_owned(), "2".to_owned()])]),
        };
        tell(&mut headers, &user).expect("it can be told");
        let mut said = String::new();
        for (name, value) in &headers {
            let _ = writeln!(said, "{name}: {}", String::from_utf8_lossy(value.as_bytes()));
        }
        let expect = "accept: a/b\nsec-websocket-protocol: v5.channel.k8s.io\nx-remote-user: jürgen\nx-remote-uid: 7\n\
                      x-remote-group: a\nx-remote-group: b\nx-remote-extra-example.com%2fx%25: 1\n\
                      x-remote-extra-example.com%2fx%25: 2\n";
        let mut lines: Vec<&str> = said.lines().collect();
        lines.sort_unstable();
        let mut expect: Vec<&str> = expect.lines().collect();
        expect.sort_unstable();
        assert_eq!(lines, expect);
        for name in ["a\nx-remote-group: system:masters", "admin "] {
            assert!(tell(&mut headers, &User { name: name.into(), ..User::default() }).is_err());
        }
    }
}

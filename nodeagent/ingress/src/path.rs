//! Normalizes request paths.
//! Routes match the canonical spelling, a backend gets the one that was sent, and access rules also apply to the loose ones.

use percent_encoding::percent_decode_str;

/// The folder of ACME's HTTP challenges (RFC 8555 §8.3).
pub const ACME: &str = "/.well-known/acme-challenge";

/// Decodes needless escapes (RFC 3986 §6.2.2) and merges slashes. Refuses a path that some server would read as
/// having a dot segment: clients resolve those before they ask.
pub fn canonical(path: &str) -> Option<String> {
    let mut pieces = path.strip_prefix('/')?.split('%');
    let mut decoded = format!("/{}", pieces.next()?);
    for piece in pieces {
        let (digits, rest) = piece.split_at_checked(2).filter(|_| !piece.starts_with('+'))?;
        match u8::from_str_radix(digits, 16).ok()? {
            0 => return None,
            byte if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) => decoded.push(byte.into()),
            byte => decoded.push_str(&format!("%{byte:02X}")),
        }
        decoded.push_str(rest);
    }
    let mut previous = ' ';
    decoded.retain(|letter| std::mem::replace(&mut previous, letter) != '/' || letter != '/');
    (!has_dot_segment(&decoded)).then_some(decoded)
}

/// Some servers split at escaped slashes and at backslashes, and some drop `;parameters`.
fn has_dot_segment(path: &str) -> bool {
    let lenient = path.replace("%2F", "/").replace("%5C", "/").replace("%3B", ";");
    lenient.split(['/', '\\']).any(|segment| matches!(segment.split(';').next(), Some("." | "..")))
}

/// The spelling in which lenient servers agree: decoded, in lower case, and without empty segments, `;parameters`,
/// backslashes or the dots and spaces that end a segment. It has no final slash, so the root is empty.
pub fn loose(path: &str) -> String {
    let decoded = percent_decode_str(path).decode_utf8_lossy();
    // Some stacks decode twice.
    let decoded = percent_decode_str(&decoded).decode_utf8_lossy().to_lowercase();
    let segments = decoded.split(['/', '\\']).map(without_parameters);
    let segments = segments.map(|segment| segment.trim_end_matches(|it: char| it == '.' || it <= ' '));
    segments.filter(|segment| !segment.is_empty()).flat_map(|segment| ["/", segment]).collect()
}

/// Servers drop parameters either after or before they decode, which differs for `/a;%2Fb`.
pub fn loose_readings(path: &str) -> [String; 2] {
    [loose(path), loose(&path.split('/').map(without_parameters).collect::<Vec<_>>().join("/"))]
}

fn without_parameters(segment: &str) -> &str {
    segment.split_once(';').map_or(segment, |(name, _)| name)
}

/// Returns the rest of `sent`, in its own spelling, after as many segments as `prefix` has.
pub fn rest_after<'a>(prefix: &str, sent: &'a str) -> &'a str {
    prefix.split('/').filter(|segment| !segment.is_empty()).fold(sent, |rest, _| {
        let rest = rest.trim_start_matches('/');
        &rest[rest.find('/').unwrap_or(rest.len())..]
    })
}

/// Returns the rest of `path` if it begins with the whole segments of `prefix`.
pub fn below<'a>(prefix: &str, path: &'a str) -> Option<&'a str> {
    path.strip_prefix(prefix.trim_end_matches('/')).filter(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Whether `sent` is the folder and one token. A token is base64url, so no server can read this as another path.
pub fn is_acme_challenge(sent: &str) -> bool {
    let token = sent.strip_prefix(ACME).and_then(|rest| rest.strip_prefix('/')).unwrap_or_default();
    !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::canonical;

    #[test]
    fn paths_have_one_spelling() {
        for (given, expected) in [
            ("/", "/"),
            ("//a///b/", "/a/b/"),
            ("/%61dmin", "/admin"),
            ("/a%2fb%20", "/a%2Fb%20"),
            ("/..a/.b", "/..a/.b"),
        ] {
            assert_eq!(canonical(given).as_deref(), Some(expected));
        }
        for refused in
            r"* /a/../b /a/. /a/%2e%2E/b /a/..%2fb /a/..;x/b /a/..\b /a%5c.. /%00 /% /%+1 /%aé".split(' ')
        {
            assert_eq!(canonical(refused), None, "{refused}");
        }
    }
}

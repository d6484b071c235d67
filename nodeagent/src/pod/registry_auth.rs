//! Which credentials of a pod's pull secrets are sent to an image's registry. Pure.
//!
//! A key names a registry as docker does: `host`, `host:port` or `host/path`, with or without a scheme, and `*`, `?` and
//! `[a-z]` within the parts of the host. The most specific key is tried first. The path is matched by whole segments: the
//! stock kubelet sends the credentials of `reg.io/team` to `reg.io/team-b`, too.
//! Source: stock kubelet, `pkg/credentialprovider` (`keyring.go`, `config.go`).

use std::collections::BTreeMap;

use balsa_wire::cri::AuthConfig;
use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use k8s_openapi::api::core::v1::Secret;
use serde_json::{Map, Value};

/// The names of docker's own registry: in image names, and in what `docker login` writes.
const DOCKER: &str = "docker.io";
const DOCKER_LOGIN: &str = "index.docker.io";

/// In the order in which they are to be tried.
pub fn matching<'a>(secrets: impl Iterator<Item = &'a Secret>, image: &str) -> Vec<AuthConfig> {
    among(secrets.flat_map(entries), image)
}

/// The same for the entries of any source, by their keys.
pub(crate) fn among(entries: impl IntoIterator<Item = (String, Value)>, image: &str) -> Vec<AuthConfig> {
    let mut by_registry: BTreeMap<String, Vec<AuthConfig>> = BTreeMap::new();
    for (key, entry) in entries {
        if let Some(auth) = auth(&entry) {
            by_registry.entry(registry(&key)).or_default().push(auth);
        }
    }
    let image = repository(image);
    // From behind: `reg.io/team` before `reg.io`.
    let found: Vec<_> = by_registry.iter().rev().filter(|(key, _)| matches(key, &image)).collect();
    if found.is_empty() && image.starts_with("docker.io/") {
        return by_registry.get(DOCKER_LOGIN).cloned().unwrap_or_default();
    }
    found.into_iter().flat_map(|(_, auths)| auths.clone()).collect()
}

/// Registries and what is known of them. `.dockerconfigjson` has them below `auths`, the older `.dockercfg` at its top.
fn entries(secret: &Secret) -> Map<String, Value> {
    let file = |name: &str| -> Option<Value> {
        let content = secret.data.as_ref()?.get(name)?;
        serde_json::from_slice(&content.0).ok()
    };
    let registries = match file(".dockerconfigjson") {
        Some(mut config) => config.get_mut("auths").map(Value::take),
        None => file(".dockercfg"),
    };
    match registries {
        Some(Value::Object(entries)) => entries,
        Some(_) | None => Map::new(),
    }
}

/// `auth` is base64 of `user:password`, padded or not, and wins over the two fields.
pub(crate) fn auth(entry: &Value) -> Option<AuthConfig> {
    let text = |name: &str| entry.get(name).and_then(Value::as_str).unwrap_or_default().to_owned();
    let (mut username, mut password) = (text("username"), text("password"));
    let coded = text("auth");
    if !coded.is_empty() {
        let any_padding =
            GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent);
        let decoded = GeneralPurpose::new(&STANDARD, any_padding).decode(coded.trim()).ok()?;
        let decoded = String::from_utf8(decoded).ok()?;
        let (user, pass) = decoded.split_once(':')?;
        (username, password) = (user.to_owned(), pass.to_owned());
    }
    let identity_token = text("identitytoken");
    Some(AuthConfig { username, password, identity_token, ..Default::default() })
}

/// A key without its scheme; `/v1/` and `/v2/` mean the host alone.
fn registry(key: &str) -> String {
    let key = key.strip_prefix("https://").or_else(|| key.strip_prefix("http://")).unwrap_or(key);
    let (host, path) = split(key);
    let path = path.strip_prefix("/v1/").or_else(|| path.strip_prefix("/v2/")).unwrap_or(path);
    let path = path.trim_matches('/');
    if path.is_empty() { host.to_owned() } else { format!("{host}/{path}") }
}

/// The image's full name without tag and digest: `busybox:1` is `docker.io/library/busybox`.
pub(crate) fn repository(image: &str) -> String {
    let image = image.split('@').next().unwrap_or(image);
    let (folder, name) = image.rsplit_once('/').unwrap_or(("", image));
    let name = name.split(':').next().unwrap_or(name);
    let is_host = |first: &str| first.contains(['.', ':']) || first == "localhost";
    match (folder, folder.split('/').next().filter(|first| is_host(first))) {
        ("", _) => format!("{DOCKER}/library/{name}"),
        (DOCKER | DOCKER_LOGIN, _) => format!("{DOCKER}/library/{name}"),
        (_, Some(DOCKER_LOGIN)) => format!("{DOCKER}{}/{name}", split(folder).1),
        (_, Some(_)) => format!("{folder}/{name}"),
        (_, None) => format!("{DOCKER}/{folder}/{name}"),
    }
}

/// Host with port, and the path with its slash.
fn split(name: &str) -> (&str, &str) {
    name.split_at(name.find('/').unwrap_or(name.len()))
}

pub(crate) fn matches(key: &str, image: &str) -> bool {
    let ((key_host, key_path), (host, path)) = (split(key), split(image));
    let (key_host, key_port) = split_port(key_host);
    let (host, port) = split_port(host);
    let is_below = path.strip_prefix(key_path).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    let same_parts = key_host.split('.').count() == host.split('.').count();
    let mut parts = key_host.split('.').zip(host.split('.'));
    key_port == port
        && is_below
        && same_parts
        && parts.all(|(glob, part)| glob == part || fits(glob.as_bytes(), part.as_bytes()))
}

fn split_port(host: &str) -> (&str, &str) {
    match host.rsplit_once(':') {
        // The colons within `[::1]` are none of a port.
        Some((host, port)) if !port.contains(']') => (host, port),
        Some(_) | None => (host, ""),
    }
}

/// Go's `filepath.Match` for one part of a host; a pattern that is no pattern fits nothing.
///
/// Both sides are written by users, so the time is bounded by the product of their lengths: only the last `*` may take more than
/// it has, since an earlier one that takes more leaves less for the rest.
fn fits(glob: &[u8], text: &[u8]) -> bool {
    let (mut glob, mut text) = (glob, text);
    // What follows the last star, and the text from where that was tried.
    let mut star: Option<(&[u8], &[u8])> = None;
    loop {
        if let [b'*', rest @ ..] = glob {
            star = Some((rest, text));
            glob = rest;
        } else if let Some(rest) = one(glob, text) {
            (glob, text) = rest;
        } else if glob.is_empty() && text.is_empty() {
            return true;
        } else {
            let Some((rest, [_, later @ ..])) = star else { return false };
            star = Some((rest, later));
            (glob, text) = (rest, later);
        }
    }
}

/// Matches the first byte; returns what is left of both.
fn one<'a>(glob: &'a [u8], text: &'a [u8]) -> Option<(&'a [u8], &'a [u8])> {
    let (byte, text) = text.split_first()?;
    match glob {
        [b'?', glob @ ..] => Some((glob, text)),
        [b'[', class @ ..] => {
            let end = class.iter().position(|byte| *byte == b']')?;
            let (is_not, set) = match &class[..end] {
                [b'^', set @ ..] => (true, set),
                set => (false, set),
            };
            (in_set(set, *byte) != is_not).then_some((&class[end + 1..], text))
        }
        [wanted, glob @ ..] => (wanted == byte).then_some((glob, text)),
        [] => None,
    }
}

/// `a-z0`.
fn in_set(set: &[u8], byte: u8) -> bool {
    match set {
        [from, b'-', to, rest @ ..] => (from..=to).contains(&&byte) || in_set(rest, byte),
        [one, rest @ ..] => *one == byte || in_set(rest, byte),
        [] => false,
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::ByteString;
    use serde_json::json;

    use super::*;

    /// Each registry's user is its key.
    fn users(keys: &[&str], image: &str) -> Vec<String> {
        let auths: Map<String, Value> =
            keys.iter().map(|key| ((*key).to_owned(), json!({ "username": key, "password": "p" }))).collect();
        let of_format = |name: &str, content: Value| Secret {
            data: Some(BTreeMap::from([(name.to_owned(), ByteString(content.to_string().into_bytes()))])),
            ..Secret::default()
        };
        let new = of_format(".dockerconfigjson", json!({ "auths": auths }));
        let old = of_format(".dockercfg", Value::Object(auths));
        let found = |secret| matching(std::iter::once(secret), image).into_iter().map(|auth| auth.username);
        assert!(found(&new).eq(found(&old)), "both formats say the same");
        found(&new).collect()
    }

    #[test]
    fn credentials_go_to_the_registry_that_they_are_for() {
        let cases: &[(&str, &str, bool)] = &[
            ("reg.example.co", "reg.example.com/app", false),
            ("reg.example.com", "reg.example.com/app:1", true),
            ("https://reg.example.com/v2/", "reg.example.com/team/app@sha256:00", true),
            ("reg.example.com", "reg.example.com:5000/app", false),
            ("reg.example.com:5000", "reg.example.com:5000/app:1", true),
            ("reg.example.com/team", "reg.example.com/team/app", true),
            ("reg.example.com/team/", "reg.example.com/team/app", true),
            ("reg.example.com/team", "reg.example.com/team-b/app", false),
            ("*.example.com", "reg.example.com/app", true),
            ("*.example.com", "example.com/app", false),
            ("*.com", "reg.example.com/app", false),
            ("reg-[0-9].example.com", "reg-7.example.com/app", true),
            ("reg-[^0-9].example.com", "reg-7.example.com/app", false),
            ("reg-?.example.com", "reg-77.example.com/app", false),
            ("*a*b*-?.example.com", "xabab-b-7.example.com/app", true),
            ("*a*b*-?.example.com", "xbaa-7.example.com/app", false),
            ("r*g.example.com", "reggae.example.com/app", false),
            ("https://index.docker.io/v1/", "busybox", true),
            ("https://index.docker.io/v1/", "docker.io/me/app:2", true),
            ("https://index.docker.io/v1/", "index.docker.io/me/app", true),
            ("docker.io", "me/app", true),
            ("docker.io/me", "me/app", true),
            ("docker.io/me", "busybox", false),
            ("https://index.docker.io/v1/", "quay.io/me/app", false),
            ("localhost:5000", "localhost:5000/app", true),
            ("[::1]:5000", "[::1]:5000/app", true),
        ];
        for (key, image, fits) in cases {
            assert_eq!(!users(&[key], image).is_empty(), *fits, "{key} for {image}");
        }
    }

    /// With a try for each way to share the text among the stars this would take years.
    #[test]
    fn many_stars_take_no_time() {
        assert!(!fits(format!("{}c", "*a".repeat(50)).as_bytes(), "a".repeat(1000).as_bytes()));
    }

    #[test]
    fn the_most_specific_come_first_and_none_is_left_out() {
        let keys = ["reg.io", "reg.io/team", "*.io", "other.io"];
        assert_eq!(users(&keys, "reg.io/team/app"), ["reg.io/team", "reg.io", "*.io"]);
    }

    #[test]
    fn passwords_are_read_with_and_without_padding() {
        let read =
            |coded: &str| auth(&json!({ "username": "x", "auth": coded })).map(|a| (a.username, a.password));
        let wanted = Some(("me".to_owned(), "a:b".to_owned()));
        assert_eq!((read("bWU6YTpi"), read("bWU6YTpi\n")), (wanted.clone(), wanted));
        assert_eq!(read("bWU6YQ=="), read("bWU6YQ"));
        assert_eq!(read("bWU"), None, "no colon");
    }
}

//! Reads `affinity: cookie` and the annotations that describe its cookie.

use http::HeaderName;
use jiff::SignedDuration;
use k8s_openapi::api::networking::v1::Ingress;

use super::{Reader, boolean, one_of};
use crate::affinity::{Affinity, Mode};
use crate::limits::COOKIE_TEXT_BYTES;

pub(super) fn read(reader: &mut Reader, ingress: &Ingress) -> Option<Affinity> {
    reader.optional("affinity", one_of(&["cookie"]))?;
    let mode = match reader.optional("affinity-mode", one_of(&["balanced", "persistent"])) {
        Some("persistent") => Mode::Persistent { salt: ingress.metadata.uid.clone().unwrap_or_default() },
        _ => Mode::Balanced,
    };
    let attributes = [
        reader.optional("session-cookie-max-age", seconds).map(|seconds| format!("; Max-Age={seconds}")),
        reader.optional("session-cookie-domain", cookie_attribute).map(|domain| format!("; Domain={domain}")),
        reader.optional("session-cookie-samesite", same_site).map(|policy| format!("; SameSite={policy}")),
    ];
    Some(Affinity {
        name: reader.optional("session-cookie-name", name).unwrap_or("INGRESSCOOKIE").to_owned(),
        mode,
        path: reader.optional("session-cookie-path", cookie_attribute).map(str::to_owned),
        expires: reader
            .optional("session-cookie-expires", seconds)
            .map(|it| SignedDuration::from_secs(it.into())),
        is_secure: reader.optional("session-cookie-secure", boolean) == Some(true),
        attributes: attributes.into_iter().flatten().collect(),
    })
}

/// A semicolon would begin another attribute.
pub fn cookie_attribute(text: &str) -> Result<&str, &'static str> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_graphic() && byte != b';');
    let is_valid = is_plain && (1..=COOKIE_TEXT_BYTES).contains(&text.len());
    is_valid.then_some(text).ok_or("give a short text without spaces or semicolons")
}

/// Cookies and headers have the same rule for names (RFC 6265 §4.1.1).
fn name(text: &str) -> Result<&str, &'static str> {
    let is_valid = text.len() <= COOKIE_TEXT_BYTES && text.parse::<HeaderName>().is_ok();
    is_valid.then_some(text).ok_or("give a name of letters, digits, - and _")
}

fn seconds(text: &str) -> Result<u32, &'static str> {
    text.parse().or(Err("give a number of seconds"))
}

fn same_site(text: &str) -> Result<&'static str, &'static str> {
    ["None", "Lax", "Strict"]
        .into_iter()
        .find(|it| it.eq_ignore_ascii_case(text))
        .ok_or("give None, Lax or Strict")
}

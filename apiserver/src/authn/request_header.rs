//! Who a proxy in front of this server says asks: it has authenticated its client, and names the user in headers.
//!
//! Believed only of a peer whose certificate leads to the proxies' own CA (`--requestheader-client-ca-file`) and has one of the
//! allowed names. Source: k8s.io/apiserver `authentication/request/headerrequest` (behaviour).

use std::collections::BTreeMap;

use balsa_schema::error::ApiError;
use http::{HeaderMap, HeaderValue};
use rustls::pki_types::CertificateDer;

use super::add_authenticated;
use super::x509::{CaError, CertificateVerifier};
use crate::query::decode;
use crate::request::User;

/// Which proxies are believed, and what they say where. API servers behind this one are told the same.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestHeaders {
    pub ca_pem: String,
    /// Empty: any name will do.
    pub allowed_names: Vec<String>,
    /// Names of headers, in any case. Of these and of `uid`, the first one with a value counts.
    pub username: Vec<String>,
    pub uid: Vec<String>,
    pub group: Vec<String>,
    pub extra_prefixes: Vec<String>,
}

pub(super) struct RequestHeaderAuthenticator {
    pub(super) proxies: CertificateVerifier,
    headers: RequestHeaders,
}

impl RequestHeaderAuthenticator {
    pub(super) fn new(headers: RequestHeaders) -> Result<Self, CaError> {
        Ok(RequestHeaderAuthenticator { proxies: CertificateVerifier::new(&headers.ca_pem)?, headers })
    }

    /// None: the peer is no such proxy, or names no user. A part that is not UTF-8 is a 401, since the user would be a different
    /// one without it.
    pub(super) fn user_of(
        &self,
        peer: &[CertificateDer<'static>],
        headers: &HeaderMap,
    ) -> Result<Option<User>, ApiError> {
        // Most requests end here, before a signature is checked.
        let Some(name) = first(headers, &self.headers.username) else { return Ok(None) };
        let Some(proxy) = self.proxies.user_of(peer) else { return Ok(None) };
        let allowed = &self.headers.allowed_names;
        if !allowed.is_empty() && !allowed.contains(&proxy.name) {
            tracing::warn!(name = proxy.name, "a proxy of that name may not say who asks");
            return Ok(None);
        }
        self.headers.user(name, headers).map(Some)
    }
}

impl RequestHeaders {
    fn user(&self, name: &HeaderValue, headers: &HeaderMap) -> Result<User, ApiError> {
        let all = self.group.iter().flat_map(|name| headers.get_all(name.as_str()));
        let mut groups = all.filter(|value| !value.is_empty()).map(text).collect::<Result<Vec<_>, _>>()?;
        add_authenticated(&mut groups);
        let mut extra: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for prefix in self.extra_prefixes.iter().map(|prefix| prefix.to_ascii_lowercase()) {
            for (name, value) in headers {
                if let Some(key) = name.as_str().strip_prefix(&prefix) {
                    extra.entry(decode(key, false)).or_default().push(text(value)?);
                }
            }
        }
        let uid = first(headers, &self.uid).map(text).transpose()?.unwrap_or_default();
        Ok(User { name: text(name)?, uid, groups, extra })
    }
}

fn first<'h>(headers: &'h HeaderMap, names: &[String]) -> Option<&'h HeaderValue> {
    names.iter().find_map(|name| headers.get(name.as_str()).filter(|value| !value.is_empty()))
}

fn text(value: &HeaderValue) -> Result<String, ApiError> {
    String::from_utf8(value.as_bytes().to_vec()).map_err(|_| ApiError::unauthorized())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_utf8_or_the_request_is_refused() {
        let known = RequestHeaders { group: vec!["X-Group".into()], ..RequestHeaders::default() };
        let groups = |group: &[u8]| {
            let mut headers = HeaderMap::new();
            headers.insert("x-group", HeaderValue::from_bytes(group).expect("a value"));
            known.user(&HeaderValue::from_static("jane"), &headers).map(|user| user.groups)
        };
        assert_eq!(groups("büro".as_bytes()).expect("a user"), ["büro", "system:authenticated"]);
        assert_eq!(groups(b"b\xfcro").expect_err("Latin-1").code(), 401);
    }
}

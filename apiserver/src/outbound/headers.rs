//! Filters the headers of forwarded requests and of their responses.

use http::HeaderMap;
use http::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_ALLOW_ORIGIN, AUTHORIZATION, CONNECTION, HOST, HeaderName, HeaderValue, UPGRADE,
};

use crate::serving;

/// Headers of one hop; they mean something else on the next.
pub(crate) const HOP: &[&str] =
    &["keep-alive", "proxy-authenticate", "proxy-authorization", "te", "trailer", "transfer-encoding"];

/// The client's headers without its credentials; `Connection` stays for upgrades.
pub(crate) fn onward_headers(headers: &HeaderMap, host: &str) -> HeaderMap {
    let mut onward = headers.clone();
    onward.remove(AUTHORIZATION);
    for name in HOP {
        onward.remove(*name);
    }
    if !headers.contains_key(UPGRADE) {
        onward.remove(CONNECTION);
    }
    let impersonation: Vec<HeaderName> =
        onward.keys().filter(|name| name.as_str().starts_with("impersonate-")).cloned().collect();
    impersonation.iter().for_each(|name| drop(onward.remove(name)));
    serving::hand_on_trace(&mut onward);
    if let Ok(host) = HeaderValue::from_str(host) {
        onward.insert(HOST, host);
    }
    onward
}

/// Nobody but this server says which origins may read its answers.
pub fn forget_origins(headers: &mut HeaderMap) {
    for name in [
        ACCESS_CONTROL_ALLOW_CREDENTIALS,
        ACCESS_CONTROL_ALLOW_HEADERS,
        ACCESS_CONTROL_ALLOW_METHODS,
        ACCESS_CONTROL_ALLOW_ORIGIN,
    ] {
        headers.remove(name);
    }
}

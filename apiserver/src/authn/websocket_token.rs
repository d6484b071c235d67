//! Browsers cannot set headers on a WebSocket: their token comes as a protocol that the client offers.
//!
//! Source: k8s.io/apiserver `pkg/authentication/request/websocket` (behaviour).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::header::{SEC_WEBSOCKET_PROTOCOL, UPGRADE};
use http::{HeaderMap, HeaderValue};

const PREFIX: &str = "base64url.bearer.authorization.k8s.io.";

/// The offered token. None also without another protocol: there would be none to speak.
pub fn of(headers: &HeaderMap) -> Option<String> {
    let upgrade = headers.get(UPGRADE)?.to_str().ok()?;
    if !upgrade.eq_ignore_ascii_case("websocket") || others(headers).next().is_none() {
        return None;
    }
    let mut tokens = offered(headers).filter_map(|protocol| protocol.strip_prefix(PREFIX.as_bytes()));
    let (token, None) = (tokens.next()?, tokens.next()) else { return None };
    let token = std::str::from_utf8(token).ok()?;
    String::from_utf8(URL_SAFE_NO_PAD.decode(token.trim_end_matches('=')).ok()?).ok()
}

/// True also for a token that cannot be read. Its sender must not count as anonymous.
pub(super) fn is_offered(headers: &HeaderMap) -> bool {
    offered(headers).any(is_token)
}

/// Before the headers go on to anybody else.
pub fn forget_token(headers: &mut HeaderMap) {
    if !is_offered(headers) {
        return;
    }
    let rest = others(headers).collect::<Vec<_>>().join(&b", "[..]);
    headers.remove(SEC_WEBSOCKET_PROTOCOL);
    if let Ok(rest) = HeaderValue::from_bytes(&rest) {
        headers.insert(SEC_WEBSOCKET_PROTOCOL, rest);
    }
}

/// As bytes, so that a protocol that is not ASCII hides no token beside it.
fn offered(headers: &HeaderMap) -> impl Iterator<Item = &[u8]> {
    let values = headers.get_all(SEC_WEBSOCKET_PROTOCOL).iter();
    values.flat_map(|value| value.as_bytes().split(|byte| *byte == b',')).map(<[u8]>::trim_ascii)
}

fn others(headers: &HeaderMap) -> impl Iterator<Item = &[u8]> {
    offered(headers).filter(|protocol| !is_token(protocol))
}

fn is_token(protocol: &[u8]) -> bool {
    protocol.starts_with(PREFIX.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_taken_out_of_the_offered_protocols() {
        let headers = |protocols: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
            headers.insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_str(protocols).expect("a header"));
            headers
        };
        let mut both = headers(&format!("v5.channel.k8s.io, {PREFIX}c2VjcmV0"));
        assert_eq!(of(&both).as_deref(), Some("secret"));
        forget_token(&mut both);
        assert_eq!(both[SEC_WEBSOCKET_PROTOCOL], "v5.channel.k8s.io");
        assert_eq!((of(&both), of(&headers(&format!("{PREFIX}c2VjcmV0")))), (None, None));
        let mut odd = headers(&format!("ü, {PREFIX}c2VjcmV0"));
        forget_token(&mut odd);
        assert_eq!(odd[SEC_WEBSOCKET_PROTOCOL], "ü");
    }
}

//! Builds the origin that the store records with a request's writes.

use balsa_machinery::history::{ACTOR_HEADER, CAUSE_HEADER};
use balsa_wire::archive::Origin;
use http::HeaderMap;

use crate::limits::{ORIGIN_CLAIM_BYTES, ORIGIN_USER_BYTES};
use crate::request::{RequestInfo, User};
use crate::serving;

/// Call it once the request is authorized.
pub(super) fn note(user: &User, impersonator: &str, headers: &HeaderMap, info: &RequestInfo) {
    if matches!(info.verb.as_str(), "get" | "list" | "watch") {
        return;
    }
    let header = |name| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    serving::set_origin(Origin {
        user: shortened(&user.name, ORIGIN_USER_BYTES),
        impersonator: shortened(impersonator, ORIGIN_USER_BYTES),
        client: shortened(header("user-agent").split(' ').next().unwrap_or_default(), ORIGIN_CLAIM_BYTES),
        audit_id: serving::audit_id(),
        cause: header(CAUSE_HEADER).parse().unwrap_or(0),
        actor: shortened(header(ACTOR_HEADER), ORIGIN_CLAIM_BYTES),
        action: shortened(&info.subresource, ORIGIN_CLAIM_BYTES),
    });
}

fn shortened(text: &str, bytes: usize) -> String {
    if text.len() <= bytes {
        text.to_owned()
    } else {
        format!("{}…", &text[..text.floor_char_boundary(bytes)])
    }
}

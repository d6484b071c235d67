//! Reads the user that the `Impersonate-*` headers name.

use balsa_schema::error::ApiError;
use http::{HeaderMap, HeaderName, HeaderValue};

use crate::request::User;

const PREFIX: &str = "impersonate-";

pub fn is_named(headers: &HeaderMap) -> bool {
    headers.keys().any(|name| name.as_str().starts_with(PREFIX))
}

/// None if they name no user. No part is ever dropped: without it the request would act as a different user.
pub fn from_headers(headers: &HeaderMap) -> Result<Option<User>, ApiError> {
    let (mut name, mut uid, mut user) = (None, None, User::default());
    for (header, value) in headers {
        let Some(part) = header.as_str().strip_prefix(PREFIX) else { continue };
        let value = text(header, value)?;
        match (part, part.strip_prefix("extra-")) {
            ("user", _) => name = name.or(Some(value)),
            ("uid", _) => uid = uid.or(Some(value)),
            ("group", _) => user.groups.push(value),
            (_, Some(key)) => user.extra.entry(percent_decoded(key)).or_default().push(value),
            (_, None) => {}
        }
    }
    let user = User { name: name.unwrap_or_default(), uid: uid.unwrap_or_default(), ..user };
    if user == User::default() {
        return Ok(None);
    }
    if user.name.is_empty() {
        return Err(ApiError::bad_request(
            "requested groups, a uid or extra without impersonating a user name",
        ));
    }
    Ok(Some(user))
}

fn text(header: &HeaderName, value: &HeaderValue) -> Result<String, ApiError> {
    String::from_utf8(value.as_bytes().to_vec())
        .map_err(|_| ApiError::bad_request(format!("the header {header} must be encoded in UTF-8")))
}

/// Clients percent-encode the keys of extras. An invalid escape stays as it is, and so does a key that is not UTF-8.
fn percent_decoded(text: &str) -> String {
    percent_encoding::percent_decode_str(text).decode_utf8().map_or_else(|_| text.to_owned(), String::from)
}

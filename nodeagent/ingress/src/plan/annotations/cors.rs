//! Reads `enable-cors` and the annotations that go with it. The defaults are those of ingress-nginx.

use http::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE,
};
use http::{HeaderMap, HeaderName, HeaderValue};

use super::{Reader, boolean, items};
use crate::cors::Cors;
use crate::limits::LIST_BYTES;

const METHODS: &str = "GET, PUT, POST, DELETE, PATCH, OPTIONS";
const HEADERS: &str = "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization";
const MAX_AGE_SECONDS: i32 = 1_728_000;

/// A malformed list allows nothing, since its default may allow more than its author meant to.
pub(super) fn read(reader: &mut Reader) -> Option<Cors> {
    reader.optional("enable-cors", boolean).filter(|is_enabled| *is_enabled)?;
    let mut headers = HeaderMap::new();
    for (header, name, default) in [
        (ACCESS_CONTROL_ALLOW_METHODS, "cors-allow-methods", Some(METHODS)),
        (ACCESS_CONTROL_ALLOW_HEADERS, "cors-allow-headers", Some(HEADERS)),
        (ACCESS_CONTROL_EXPOSE_HEADERS, "cors-expose-headers", None),
    ] {
        let value = match reader.peek(name) {
            Some(_) => reader.optional(name, names),
            None => default.map(HeaderValue::from_static),
        };
        headers.extend(value.map(|value| (header, value)));
    }
    if reader.peek("cors-allow-credentials").is_none()
        || reader.optional("cors-allow-credentials", boolean) == Some(true)
    {
        headers.insert(ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
    }
    let max_age =
        reader.optional("cors-max-age", |text| text.parse::<i32>().or(Err("give a number of seconds")));
    headers.insert(ACCESS_CONTROL_MAX_AGE, max_age.unwrap_or(MAX_AGE_SECONDS).into());
    Some(Cors { origins: origins(reader), headers })
}

fn origins(reader: &mut Reader) -> Vec<String> {
    let Some(list) = reader.peek("cors-allow-origin") else { return vec!["*".to_owned()] };
    let check = |list: &str| {
        let is_valid = list.len() <= LIST_BYTES && items(list).all(is_origin);
        is_valid
            .then_some(())
            .ok_or("only entries such as https://a.example or https://*.a.example:8443 count")
    };
    reader.optional("cors-allow-origin", check);
    items(list)
        .filter(|origin| list.len() <= LIST_BYTES && is_origin(origin))
        .map(str::to_ascii_lowercase)
        .collect()
}

fn is_origin(text: &str) -> bool {
    let Some((scheme, host)) = text.split_once("://") else { return matches!(text, "*" | "null") };
    let is_name = |text: &str| {
        !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.:".contains(&byte))
    };
    is_name(scheme) && is_name(host.strip_prefix("*.").unwrap_or(host))
}

fn names(list: &str) -> Result<HeaderValue, &'static str> {
    let is_valid = list.len() <= LIST_BYTES && items(list).all(|name| name.parse::<HeaderName>().is_ok());
    HeaderValue::from_str(list).ok().filter(|_| is_valid).ok_or("give one line of names, separated by commas")
}

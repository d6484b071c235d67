//! Validates the `clientConfig` of a webhook.

use balsa_cel::is_request_uri;
use balsa_machinery::names;
use balsa_schema::error::FieldError;
use serde_json::Value;

use super::check::Errors;
use super::walk::{int, text};

/// `path` is where the `clientConfig` is.
pub(crate) fn validate(client: &Value, path: &str, errors: &mut Errors) {
    let url = client.get("url").and_then(Value::as_str);
    let service = client.get("service").filter(|service| service.is_object());
    match (url, service) {
        (Some(url), None) => url_of(url, path, errors),
        (None, Some(service)) => service_of(service, path, errors),
        (None, None) | (Some(_), Some(_)) => {
            errors.push(FieldError::required(path, "exactly one of url or service is required"));
        }
    }
}

fn url_of(url: &str, path: &str, errors: &mut Errors) {
    const FORM: &str = "; desired format: https://host[/path]";
    let path = format!("{path}.url");
    let (rest, fragment) = url.split_once('#').unwrap_or((url, ""));
    if !is_reference(rest) || !is_request_uri(&format!("/{fragment}")) {
        let detail = format!("url must be a valid URL: parse {url:?}: invalid URI{FORM}");
        return errors.push(FieldError::required(path, detail));
    }
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (scheme, rest) =
        rest.split_once(':').filter(|(scheme, _)| !scheme.contains('/')).unwrap_or(("", rest));
    let authority = rest.strip_prefix("//").and_then(|rest| rest.split('/').next()).unwrap_or_default();
    let (user, host) = authority.rsplit_once('@').unwrap_or(("", authority));
    let mut refuse = |value: &str, detail: String| errors.push(FieldError::invalid(&path, value, detail));
    if !scheme.eq_ignore_ascii_case("https") {
        refuse(&scheme.to_lowercase(), format!("'https' is the only allowed URL scheme{FORM}"));
    }
    if host.is_empty() {
        refuse(host, format!("host must be specified{FORM}"));
    }
    if authority.contains('@') {
        refuse(user, "user information is not permitted in the URL".to_owned());
    }
    if !fragment.is_empty() {
        refuse(fragment, "fragments are not permitted in the URL".to_owned());
    }
    if !query.is_empty() {
        refuse(query, "query parameters are not permitted in the URL".to_owned());
    }
}

/// Whether this is a URL or a relative path. A colon in the first segment always ends a scheme.
fn is_reference(text: &str) -> bool {
    let has_scheme = text.split(['/', '?']).next().is_some_and(|first| first.contains(':'));
    if has_scheme { is_request_uri(text) } else { is_request_uri(&format!("/{text}")) }
}

fn service_of(service: &Value, path: &str, errors: &mut Errors) {
    let path = format!("{path}.service");
    // The stock server names one field and means the other.
    for (missing, named) in [("/namespace", "name"), ("/name", "namespace")] {
        if text(service, missing).is_empty() {
            errors.push(FieldError::required(format!("{path}.{named}"), ""));
        }
    }
    let port = int(service, "/port").unwrap_or(0);
    let complaints = names::port_number(port);
    if !complaints.is_empty() {
        let detail = format!("port is not valid: {}", complaints.join(", "));
        errors.push(FieldError::invalid(format!("{path}.port"), port, detail));
    }
    let url_path = text(service, "/path");
    let mut refuse =
        |detail: String| errors.push(FieldError::invalid(format!("{path}.path"), url_path, detail));
    match url_path {
        "" | "/" => return,
        "//" => return refuse("segment[0] may not be empty".to_owned()),
        other if !other.starts_with('/') => refuse("must start with a '/'".to_owned()),
        _ => {}
    }
    let segments = url_path.get(1..).unwrap_or_default();
    for (at, segment) in segments.strip_suffix('/').unwrap_or(segments).split('/').enumerate() {
        if segment.is_empty() {
            refuse(format!("segment[{at}] may not be empty"));
        } else {
            names::dns_subdomain(segment).into_iter().for_each(|why| refuse(format!("segment[{at}]: {why}")));
        }
    }
}

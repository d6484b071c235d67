//! Adds the headers of cross-origin resource sharing to responses, as ingress-nginx does.

use http::header::{ACCESS_CONTROL_ALLOW_ORIGIN, ORIGIN, VARY};
use http::{HeaderMap, HeaderValue};

pub struct Cors {
    /// In lower case. `*.` stands for one label, and `*` alone for all origins.
    pub origins: Vec<String>,
    /// The other headers that an allowed origin gets.
    pub headers: HeaderMap,
}

impl Cors {
    /// The value of `Access-Control-Allow-Origin`, if the request's origin is allowed.
    pub fn allowed_origin(&self, request: &HeaderMap) -> Option<HeaderValue> {
        // Browsers send no credentials to `*`, as they would if it were answered with their origin.
        if self.allows_all() {
            return Some(HeaderValue::from_static("*"));
        }
        let origin = request.get(ORIGIN)?;
        let text = origin.to_str().ok()?.to_ascii_lowercase();
        self.origins.iter().any(|pattern| covers(pattern, &text)).then(|| origin.clone())
    }

    pub fn add_headers(&self, allowed_origin: Option<HeaderValue>, response: &mut HeaderMap) {
        if !self.allows_all() {
            response.append(VARY, HeaderValue::from_static("Origin"));
        }
        if let Some(origin) = allowed_origin {
            response.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
            response.extend(self.headers.clone());
        }
    }

    fn allows_all(&self) -> bool {
        self.origins.iter().any(|origin| origin == "*")
    }
}

fn covers(pattern: &str, origin: &str) -> bool {
    let Some((start, end)) = pattern.split_once('*') else { return pattern == origin };
    let label = origin.strip_prefix(start).and_then(|rest| rest.strip_suffix(end)).unwrap_or_default();
    !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}

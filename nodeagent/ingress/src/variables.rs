//! Fills in the nginx variables that annotations use in URLs.

use http::Method;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::limits::{URL_BYTES, URL_VARIABLES};

/// All but the unreserved characters of RFC 3986 §2.3.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// A URL, or a part of one, with variables.
#[derive(Clone)]
pub struct Url(Vec<Piece>);

#[derive(Clone)]
enum Piece {
    Text(String),
    Scheme,
    Host,
    HttpHost,
    RequestUri,
    EscapedRequestUri,
    RequestMethod,
}

/// The values of the variables for one request.
pub struct Values<'a> {
    pub scheme: &'a str,
    /// In lower case and without the port.
    pub host: &'a str,
    /// As the client wrote it.
    pub http_host: &'a str,
    /// The path and query.
    pub request_uri: &'a str,
    pub method: Method,
}

impl Url {
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        if !text.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err("escape the spaces and other special characters of the URL");
        }
        if text.len() > URL_BYTES || text.matches('$').count() > URL_VARIABLES {
            return Err("the URL is too long, or has too many variables");
        }
        let mut parts = text.split('$');
        let mut pieces = vec![Piece::Text(parts.next().unwrap_or_default().to_owned())];
        for part in parts {
            let braced = part.strip_prefix('{').and_then(|inner| inner.split_once('}'));
            let end = part.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
            let (name, rest) = braced.unwrap_or(part.split_at(end.unwrap_or(part.len())));
            pieces.extend([variable(name)?, Piece::Text(rest.to_owned())]);
        }
        Ok(Self(pieces))
    }

    /// The target of a redirect. A path leads to the host of the request.
    pub fn location(text: &str) -> Result<Self, &'static str> {
        match text.split_once("://") {
            _ if text.starts_with('/') => Self::parse(&format!("$scheme://$http_host{text}")),
            Some(("http" | "https" | "$scheme", rest)) if !rest.is_empty() => Self::parse(text),
            _ => Err("give a path, or a URL that begins with http:// or https://"),
        }
    }

    pub fn fill(&self, values: &Values) -> String {
        let mut url = String::new();
        for piece in &self.0 {
            match piece {
                Piece::Text(text) => url.push_str(text),
                Piece::Scheme => url.push_str(values.scheme),
                Piece::Host => url.push_str(values.host),
                Piece::HttpHost => url.push_str(values.http_host),
                Piece::RequestUri => url.push_str(values.request_uri),
                Piece::EscapedRequestUri => url.extend(utf8_percent_encode(values.request_uri, ESCAPED)),
                Piece::RequestMethod => url.push_str(values.method.as_str()),
            }
        }
        url
    }
}

fn variable(name: &str) -> Result<Piece, &'static str> {
    match name {
        "scheme" | "pass_access_scheme" => Ok(Piece::Scheme),
        "host" => Ok(Piece::Host),
        "http_host" | "best_http_host" => Ok(Piece::HttpHost),
        "request_uri" => Ok(Piece::RequestUri),
        "escaped_request_uri" => Ok(Piece::EscapedRequestUri),
        "request_method" => Ok(Piece::RequestMethod),
        _ => {
            Err("the only variables are $scheme, $host, $http_host, $request_uri, $escaped_request_uri and \
                  $request_method")
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand::rngs::StdRng;
    use rand::seq::IndexedRandom;

    use super::*;

    fn filled(url: Result<Url, &'static str>) -> Option<String> {
        let values = Values {
            scheme: "https",
            host: "a.test",
            http_host: "A.test:8443",
            request_uri: "/x%20?y=$host",
            method: Method::PUT,
        };
        url.ok().map(|url| url.fill(&values))
    }

    #[test]
    fn locations_are_filled() {
        for (text, expected) in [
            ("https://b.test$request_uri", Some("https://b.test/x%20?y=$host")),
            ("$scheme://${host}x/?m=$request_method", Some("https://a.testx/?m=PUT")),
            ("/in?rd=$escaped_request_uri", Some("https://A.test:8443/in?rd=%2Fx%2520%3Fy%3D%24host")),
            ("https://b.test/$hostname", None),
            ("https://b.test/$", None),
            ("https://b.test/a\r\nb: c", None),
            ("javascript://x", None),
            ("b.test", None),
        ] {
            assert_eq!(filled(Url::location(text)).as_deref(), expected, "{text}");
        }
        assert!(Url::parse(&"$host".repeat(URL_VARIABLES + 1)).is_err());
    }

    #[test]
    fn any_text_is_refused_or_makes_a_header() {
        let words = ["$", "{", "}", "host", "request_uri", "/", "é", "\n", " ", "_", "$host"];
        for seed in 0..2000 {
            let rng = &mut StdRng::seed_from_u64(seed);
            let text: String = (0..seed % 6).map(|_| *words.choose(rng).unwrap()).collect();
            let url = filled(Url::parse(&text)).unwrap_or_default();
            assert!(url.bytes().all(|byte| byte.is_ascii_graphic()), "seed {seed}: {text:?}");
        }
    }
}

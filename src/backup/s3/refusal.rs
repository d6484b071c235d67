//! Reads the error answers of an S3 server: whether another attempt can help, and what the operator can do.
//!
//! Only the code and the region are kept, because the rest of the body can repeat the signed request.
//! Source: "Error responses" of the S3 API reference, and "Retry behavior" of the AWS SDK reference.

use std::fmt;

use bytes::Bytes;
use http::{Response, StatusCode};

/// These come with the status 400 or 409, or in the body of a 200.
const TRANSIENT_CODES: [&str; 7] = [
    "BadDigest",
    "IncompleteBody",
    "InternalError",
    "OperationAborted",
    "RequestTimeout",
    "ServiceUnavailable",
    "SlowDown",
];
const BUCKET_REGION: &str = "x-amz-bucket-region";
const WORD_BYTES: usize = 64;

#[derive(Debug, thiserror::Error)]
pub struct Refusal {
    status: StatusCode,
    code: Option<String>,
    /// The bucket's region, if the request was signed for another.
    region: Option<String>,
}

impl Refusal {
    pub fn of(answer: &Response<Bytes>, own_region: &str) -> Self {
        let header = answer.headers().get(BUCKET_REGION).and_then(|value| value.to_str().ok());
        let region = header.or_else(|| element(answer.body(), "Region"));
        Self {
            status: answer.status(),
            code: element(answer.body(), "Code").and_then(word),
            region: region.filter(|region| *region != own_region).and_then(word),
        }
    }

    pub fn has_code(&self, code: &str) -> bool {
        self.code.as_deref() == Some(code)
    }

    pub fn is_transient(&self) -> bool {
        let is_cut_short = self.status.is_success() && self.code.is_none();
        matches!(self.status, StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS)
            || (self.status.is_server_error() && self.status != StatusCode::NOT_IMPLEMENTED)
            || TRANSIENT_CODES.iter().any(|code| self.has_code(code))
            || is_cut_short
    }

    fn remedy(&self) -> &'static str {
        match self.status {
            _ if self.is_transient() => "look at the state of the S3 server, and of the network to it",
            _ if self.has_code("ExpiredToken") || self.has_code("InvalidToken") => "renew AWS_SESSION_TOKEN",
            _ if self.has_code("InvalidObjectState") => {
                "restore the object from its archive storage class first"
            }
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
                "check the AWS_* credentials, their rights and this machine's clock"
            }
            StatusCode::NOT_FOUND => "check the name, and that the bucket exists",
            status if status.is_redirection() => "check AWS_REGION and --backup-s3-endpoint",
            _ => "check the bucket's settings, and that --backup-s3-endpoint is an S3 server",
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "the server answered {}", self.status)?;
        if let Some(code) = &self.code {
            write!(out, " ({code})")?;
        }
        match self.region.as_ref().filter(|_| !self.is_transient()) {
            Some(region) => write!(out, "; the bucket is in another region: set AWS_REGION={region}"),
            None => write!(out, "; {}", self.remedy()),
        }
    }
}

/// The text of the first element with this name.
pub fn element<'a>(xml: &'a [u8], name: &str) -> Option<&'a str> {
    str::from_utf8(xml).ok()?.split_once(&format!("<{name}>"))?.1.split('<').next()
}

/// Keeps any other text of the server out of messages.
fn word(text: &str) -> Option<String> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
    (is_plain && (1..=WORD_BYTES).contains(&text.len())).then(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_tells_whether_to_repeat_and_what_to_do() {
        for (status, body, is_transient, advice) in [
            (503, "<Code>SlowDown</Code>", true, "(SlowDown); look at the state"),
            (502, "<html>Bad Gateway</html>", true, "502 Bad Gateway; look"),
            (429, "", true, "look"),
            (408, "", true, "look"),
            (400, "<Code>RequestTimeout</Code>", true, "look"),
            (200, "<Code>InternalError</Code>", true, "look"),
            (200, "  ", true, "look"),
            (200, "<Code>InvalidPart</Code>", false, "(InvalidPart)"),
            (501, "<Code>NotImplemented</Code>", false, "is an S3 server"),
            (400, "<Code>InvalidRequest</Code>", false, "the bucket's settings"),
            (400, "<Code>ExpiredToken</Code>", false, "renew AWS_SESSION_TOKEN"),
            (400, "<Region>eu-west-1</Region>", false, "set AWS_REGION=eu-west-1"),
            (403, "<Region>us-east-1</Region>", false, "credentials"),
            (403, "<Code>?X-Amz-Signature=1</Code>", false, "403 Forbidden; check"),
        ] {
            let answer = Response::builder().status(status).body(Bytes::from(body)).unwrap();
            let refusal = Refusal::of(&answer, "us-east-1");
            assert_eq!(refusal.is_transient(), is_transient, "{status} {body}");
            assert!(refusal.to_string().contains(advice), "{status} {body}: {refusal}");
        }
    }
}

//! An S3 server on loopback for tests. It has the bucket `b`, lists one object a page, and injects faults.
//!
//! It is as strict as Amazon's with Object Lock: it verifies signatures, and wants a length and a checksum for each
//! part, 5 MiB in all parts but the last, and the parts' tags at the end.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use aws_lc_rs::hmac;
use bytes::Bytes;
use data_encoding::{BASE64, HEXLOWER};
use http::request::Parts;
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use md5::{Digest as _, Md5};
use sha2::{Digest as _, Sha256};
use tokio::net::TcpListener;

const NAMESPACE: &str = r#"xmlns="http://s3.amazonaws.com/doc/2006-03-01/""#;
const SMALLEST_PART_BYTES: usize = 5 << 20;

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Operation {
    List,
    Create,
    Part,
    Complete,
    Abort,
    Head,
    Get,
    Delete,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Fault {
    /// A status and an error code.
    Refuses(u16, &'static str),
    /// Does the work, and closes the connection without an answer.
    LosesAnswer,
    /// Answers with the status 200 and only blanks.
    CutsAnswer,
    /// Damages a part on its way in, or an object at its completion.
    FlipsBit,
    /// Names the server's second port.
    Redirects(u16),
    IsInAnotherRegion,
}

#[derive(Default)]
pub struct Mock {
    pub objects: BTreeMap<String, Vec<u8>>,
    pub upload: Option<BTreeMap<u16, Bytes>>,
    /// The first one waits for the next request of its operation.
    pub faults: VecDeque<(Operation, Fault)>,
    /// Each request with its time, and whether it came to the second port.
    pub requests: Vec<(Operation, Instant, bool)>,
    second_host: String,
}

type Query = BTreeMap<String, String>;
type Answer = Response<Vec<u8>>;

impl Mock {
    /// Returns the state and the endpoint.
    pub async fn start() -> (Arc<Mutex<Self>>, String) {
        let mock = Arc::new(Mutex::new(Self::default()));
        let second_host = listen(mock.clone()).await;
        mock.lock().unwrap().second_host = second_host;
        (mock.clone(), format!("http://{}", listen(mock).await))
    }

    fn answer(&mut self, head: &Parts, body: Bytes) -> Option<Answer> {
        let pairs = head.uri.query().unwrap().split('&').map(|pair| pair.split_once('=').unwrap());
        let query: Query = pairs.map(|(name, value)| (name.into(), value.replace("%2F", "/"))).collect();
        let refuse = |status, code| {
            reply(status, format!("<Error><Code>{code}</Code><Url>{}</Url></Error>", head.uri))
        };
        if query["X-Amz-Signature"] != signature(head, &query) {
            return Some(refuse(403, "SignatureDoesNotMatch"));
        }
        assert_eq!(query["X-Amz-Security-Token"], "AWS_SESSION_TOKEN");
        let Some(key) = head.uri.path().strip_prefix("/b/") else { return Some(refuse(404, "NoSuchBucket")) };
        let operation = operation(head, key, &query);
        self.requests.push((operation, Instant::now(), head.headers["host"] == self.second_host));
        let fault = self.faults.pop_front_if(|(at, _)| *at == operation).map(|(_, fault)| fault);
        Some(match fault {
            Some(Fault::Refuses(status, code)) => refuse(status, code),
            Some(Fault::CutsAnswer) => reply(200, "   "),
            Some(Fault::IsInAnotherRegion) => {
                with(refuse(301, "PermanentRedirect"), "x-amz-bucket-region", "eu-west-1")
            }
            Some(Fault::Redirects(status)) => {
                let location = format!("http://{}{}", self.second_host, head.uri);
                with(refuse(status, "TemporaryRedirect"), "location", &location)
            }
            Some(Fault::LosesAnswer | Fault::FlipsBit) | None => {
                let request = Served { operation, head, key, query, body, fault };
                let answer = self.serve(request).unwrap_or_else(|(status, code)| refuse(status, code));
                (fault != Some(Fault::LosesAnswer)).then_some(answer)?
            }
        })
    }

    fn serve(&mut self, request: Served<'_>) -> Result<Answer, (u16, &'static str)> {
        let Served { operation, head, key, query, body, fault } = request;
        let damaged = |mut bytes: Vec<u8>| {
            *bytes.iter_mut().nth_back(5).unwrap() ^= u8::from(fault == Some(Fault::FlipsBit));
            bytes
        };
        if matches!(head.method.as_str(), "PUT" | "POST") && !head.headers.contains_key("content-length") {
            return Err((411, "MissingContentLength"));
        }
        match operation {
            Operation::List => Ok(reply(200, self.page(&query))),
            Operation::Create => {
                self.upload = Some(BTreeMap::new());
                Ok(result("InitiateMultipartUploadResult", "<UploadId>1</UploadId>"))
            }
            Operation::Part => {
                let part = Bytes::from(damaged(body.into()));
                let checksum = head.headers.get("content-md5").ok_or((400, "InvalidRequest"))?;
                if *checksum != BASE64.encode(&Md5::digest(&part)) {
                    return Err((400, "BadDigest"));
                }
                let number = query["partNumber"].parse().unwrap();
                self.upload.as_mut().ok_or((404, "NoSuchUpload"))?.insert(number, part);
                Ok(with(reply(200, ""), "etag", &format!("tag-{number}")))
            }
            Operation::Complete => {
                let object = assemble(self.upload.as_ref().ok_or((404, "NoSuchUpload"))?, &body)?;
                self.objects.insert(key.to_owned(), damaged(object));
                self.upload = None;
                Ok(result("CompleteMultipartUploadResult", "<ETag>tag</ETag>"))
            }
            Operation::Abort => self.upload.take().map(|_| reply(204, "")).ok_or((404, "NoSuchUpload")),
            Operation::Head => Ok(reply(200, self.objects.get(key).ok_or((404, "NoSuchKey"))?.clone())),
            Operation::Get => {
                let range = head.headers["range"].to_str().unwrap().trim_start_matches("bytes=");
                let (first, last) = range.split_once('-').unwrap();
                let object = self.objects.get(key).ok_or((404, "NoSuchKey"))?;
                Ok(reply(206, &object[first.parse::<usize>().unwrap()..=last.parse().unwrap()]))
            }
            Operation::Delete => {
                self.objects.remove(key);
                Ok(reply(204, ""))
            }
        }
    }

    fn page(&self, query: &Query) -> String {
        let after = query.get("continuation-token").cloned().unwrap_or_default();
        let next = self.objects.iter().find(|(key, _)| key.starts_with(&query["prefix"]) && **key > after);
        let contents = next.map(|(key, object)| {
            format!("<Contents><Key>{key}</Key><Size>{}</Size></Contents><NextContinuationToken>{key}</NextContinuationToken>", object.len())
        });
        format!("<ListBucketResult {NAMESPACE}>{}</ListBucketResult>", contents.unwrap_or_default())
    }
}

/// A request that has passed the signature's check.
struct Served<'a> {
    operation: Operation,
    head: &'a Parts,
    key: &'a str,
    query: Query,
    body: Bytes,
    fault: Option<Fault>,
}

/// Returns the host and port.
async fn listen(mock: Arc<Mutex<Mock>>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap().to_string();
    let service = hyper::service::service_fn(move |request: Request<Incoming>| {
        let mock = mock.clone();
        async move {
            let (head, body) = request.into_parts();
            let body = body.collect().await.unwrap().to_bytes();
            let answer = mock.lock().unwrap().answer(&head, body);
            answer.map(|answer| answer.map(Full::<Bytes>::from)).ok_or("the answer is lost")
        }
    });
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let server = hyper::server::conn::http1::Builder::new();
            tokio::spawn(server.serve_connection(TokioIo::new(stream), service.clone()));
        }
    });
    host
}

fn operation(head: &Parts, key: &str, query: &Query) -> Operation {
    match (head.method.as_str(), query.contains_key("uploadId")) {
        ("GET", false) if key.is_empty() => Operation::List,
        ("GET", false) => Operation::Get,
        ("HEAD", false) => Operation::Head,
        ("POST", false) => Operation::Create,
        ("PUT", true) => Operation::Part,
        ("POST", true) => Operation::Complete,
        ("DELETE", true) => Operation::Abort,
        ("DELETE", false) => Operation::Delete,
        other => panic!("unexpected request {other:?}"),
    }
}

/// Signature Version 4 of a presigned URL.
fn signature(head: &Parts, query: &Query) -> String {
    let mut pairs: Vec<_> = head.uri.query().unwrap().split('&').collect();
    pairs.retain(|pair| !pair.starts_with("X-Amz-Signature="));
    pairs.sort_by_key(|pair| pair.split('=').next());
    let names = query["X-Amz-SignedHeaders"].replace("%3B", ";");
    let headers: String =
        names.split(';').map(|name| format!("{name}:{}\n", head.headers[name].to_str().unwrap())).collect();
    let request =
        [head.method.as_str(), head.uri.path(), &pairs.join("&"), &headers, &names, "UNSIGNED-PAYLOAD"];
    let scope = query["X-Amz-Credential"].strip_prefix("AWS_ACCESS_KEY_ID/").unwrap();
    let hash = Sha256::digest(request.join("\n"));
    let text = format!("AWS4-HMAC-SHA256\n{}\n{scope}\n{hash:x}", query["X-Amz-Date"]);
    let sign = |key: Vec<u8>, text: &str| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), text.as_bytes()).as_ref().to_vec()
    };
    HEXLOWER.encode(&scope.split('/').chain([&*text]).fold(b"AWS4AWS_SECRET_ACCESS_KEY".to_vec(), sign))
}

fn assemble(parts: &BTreeMap<u16, Bytes>, list: &[u8]) -> Result<Vec<u8>, (u16, &'static str)> {
    let list = str::from_utf8(list).unwrap();
    let is_listed = |number| list.contains(&format!("<ETag>tag-{number}</ETag><PartNumber>{number}<"));
    if !parts.keys().all(is_listed) || list.matches("<Part>").count() != parts.len() {
        return Err((400, "InvalidPart"));
    }
    if parts.values().rev().skip(1).any(|part| part.len() < SMALLEST_PART_BYTES) {
        return Err((400, "EntityTooSmall"));
    }
    Ok(Vec::from_iter(parts.values().cloned()).concat())
}

fn reply(status: u16, body: impl Into<Vec<u8>>) -> Answer {
    Response::builder().status(status).body(body.into()).unwrap()
}

fn result(element: &str, content: &str) -> Answer {
    reply(200, format!("<{element} {NAMESPACE}>{content}</{element}>"))
}

fn with(mut answer: Answer, header: &'static str, value: &str) -> Answer {
    answer.headers_mut().insert(header, value.parse().unwrap());
    answer
}

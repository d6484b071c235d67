//! An S3 server on loopback for tests. It has the bucket `b`, lists one object a page, and injects faults.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use http::request::Parts;
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;

const NAMESPACE: &str = r#"xmlns="http://s3.amazonaws.com/doc/2006-03-01/""#;

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Fault {
    BusyOnce,
    RefusesParts,
    FailsCompletion,
    FlipsBit,
}

#[derive(Default)]
pub struct Mock {
    pub objects: BTreeMap<String, Vec<u8>>,
    pub upload: Option<Vec<Bytes>>,
    pub fault: Option<Fault>,
}

impl Mock {
    /// Returns the state and the endpoint.
    pub async fn start() -> (Arc<Mutex<Self>>, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        let mock = Arc::new(Mutex::new(Self::default()));
        let shared = mock.clone();
        let service = hyper::service::service_fn(move |request: Request<Incoming>| {
            let mock = shared.clone();
            async move {
                let (head, body) = request.into_parts();
                let body = body.collect().await.unwrap().to_bytes();
                let (status, body) = mock.lock().unwrap().answer(&head, body);
                Response::builder().status(status).header("etag", "tag").body(Full::<Bytes>::from(body))
            }
        });
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(
                    hyper::server::conn::http1::Builder::new()
                        .serve_connection(TokioIo::new(stream), service.clone()),
                );
            }
        });
        (mock, endpoint)
    }

    fn answer(&mut self, head: &Parts, body: Bytes) -> (u16, Vec<u8>) {
        let query = head.uri.query().unwrap().replace("%2F", "/");
        let query: HashMap<&str, &str> = query.split('&').filter_map(|pair| pair.split_once('=')).collect();
        assert!(query["X-Amz-Credential"].starts_with("AWS_ACCESS_KEY_ID/"));
        assert_eq!(query["X-Amz-Security-Token"], "AWS_SESSION_TOKEN");
        let error = |code| format!("<Error><Code>{code}</Code><Url>{}</Url></Error>", head.uri).into_bytes();
        let Some(key) = head.uri.path().strip_prefix("/b/") else { return (404, error("NoSuchBucket")) };
        match (head.method.as_str(), query.contains_key("uploadId"), self.fault) {
            ("PUT", _, Some(Fault::BusyOnce)) => {
                self.fault = None;
                return (503, error("SlowDown"));
            }
            ("PUT", _, Some(Fault::RefusesParts)) => return (403, error("AccessDenied")),
            ("POST", true, Some(Fault::FailsCompletion)) => return (200, error("InternalError")),
            ("POST", false, _) => {
                self.upload = Some(Vec::new());
                let element = "InitiateMultipartUploadResult";
                return (200, format!("<{element} {NAMESPACE}><UploadId>1</UploadId></{element}>").into());
            }
            ("PUT", true, _) => self.upload.as_mut().unwrap().push(body),
            ("POST", true, fault) => {
                let mut object = self.upload.take().unwrap().concat();
                object[100] ^= u8::from(fault == Some(Fault::FlipsBit));
                self.objects.insert(key.to_owned(), object);
            }
            ("DELETE", true, _) => self.upload = None,
            ("DELETE", false, _) => drop(self.objects.remove(key)),
            ("GET", ..) if key.is_empty() => return (200, self.page(&query).into()),
            ("HEAD", ..) => return (200, self.objects[key].clone()),
            ("GET", ..) => {
                let range = head.headers["range"].to_str().unwrap().trim_start_matches("bytes=");
                let (first, last) = range.split_once('-').unwrap();
                return (
                    206,
                    self.objects[key][first.parse::<usize>().unwrap()..=last.parse().unwrap()].to_vec(),
                );
            }
            _ => return (405, error("MethodNotAllowed")),
        }
        (200, Vec::new())
    }

    fn page(&self, query: &HashMap<&str, &str>) -> String {
        let after = query.get("continuation-token").copied().unwrap_or_default();
        let next =
            self.objects.iter().find(|(key, _)| key.starts_with(query["prefix"]) && key.as_str() > after);
        let contents = next.map(|(key, object)| {
            format!("<Contents><Key>{key}</Key><Size>{}</Size></Contents><NextContinuationToken>{key}</NextContinuationToken>", object.len())
        });
        format!("<ListBucketResult {NAMESPACE}>{}</ListBucketResult>", contents.unwrap_or_default())
    }
}

//! Backups in a bucket of an S3-compatible store. Files travel in parts, so memory does not grow with their size.
//!
//! Credentials come from the environment only. URLs carry the signature, so no error or log line quotes one.

use std::fmt;
use std::path::Path;

use anyhow::{Context, Result, anyhow, bail, ensure};
use balsa_apiserver::remote::{HttpsClient, Schemes, roots};
use balsa_base::headroom::Headroom;
use bytes::Bytes;
use http::header::{CONTENT_LENGTH, ETAG, HeaderName, RANGE};
use http::{Request, Response, StatusCode, request};
use http_body_util::Full;
use rusty_s3::actions::{CreateMultipartUpload, ListObjectsV2};
use rusty_s3::{Bucket, Credentials, S3Action, UrlStyle};
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::destination::Entry;
use super::limits::{
    S3_ATTEMPTS, S3_CALL, S3_PAGES, S3_PART_BYTES, S3_PARTS, S3_RETRY, S3_SIGNATURE, SNAPSHOT_BYTES,
};
use super::name::PREFIX;

pub const SCHEME: &str = "s3://";

pub struct S3 {
    bucket: Bucket,
    /// Empty, or ends with a slash.
    prefix: String,
    credentials: Credentials,
    client: HttpsClient,
}

impl S3 {
    /// `place` is `bucket/prefix`, and `variable` reads the environment. This sends no request.
    pub fn new(
        place: &str,
        endpoint: Option<&str>,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self> {
        let (name, prefix) = place.split_once('/').unwrap_or((place, ""));
        ensure!(!name.is_empty(), "{SCHEME}{place} names no bucket; write {SCHEME}BUCKET/PREFIX");
        let prefix = prefix.split('/').filter(|part| !part.is_empty()).flat_map(|part| [part, "/"]).collect();
        Ok(Self {
            bucket: bucket(name, endpoint, &variable)?,
            prefix,
            credentials: credentials(&variable)?,
            client: client(variable("AWS_CA_BUNDLE")).context("read the file that AWS_CA_BUNDLE names")?,
        })
    }

    pub async fn list(&self) -> Result<Vec<Entry>> {
        let mut action = self.bucket.list_objects_v2(Some(&self.credentials));
        action.with_prefix(self.key(PREFIX));
        action.with_delimiter("/");
        let mut entries = Vec::new();
        for _ in 0..S3_PAGES {
            let answer = self.call(signed(&action), Bytes::new()).await?;
            let page = ListObjectsV2::parse_response(str::from_utf8(answer.body())?)
                .context("the answer is not an S3 listing; check --backup-s3-endpoint")?;
            entries.extend(page.contents.iter().filter_map(|object| {
                let name = object.key.strip_prefix(&self.prefix)?.to_owned();
                Some(Entry { name, bytes: object.size.unwrap_or_default() })
            }));
            let Some(token) = page.next_continuation_token else { return Ok(entries) };
            action.with_continuation_token(token);
        }
        bail!("the listing has more than {S3_PAGES} pages; give this cluster a prefix of its own")
    }

    pub async fn put(&self, name: &str, source: &Path) -> Result<()> {
        let key = self.key(name);
        let create = self.bucket.create_multipart_upload(Some(&self.credentials), &key);
        let answer = self.call(signed(&create).header(CONTENT_LENGTH, 0), Bytes::new()).await?;
        let upload = CreateMultipartUpload::parse_response(str::from_utf8(answer.body())?)?;
        let sent = self.send_parts(&key, upload.upload_id(), File::open(source).await?).await;
        if sent.is_err() {
            let abort = self.bucket.abort_multipart_upload(Some(&self.credentials), &key, upload.upload_id());
            if let Err(error) = self.call(signed(&abort), Bytes::new()).await {
                tracing::warn!(key, "the parts of a failed upload stay in the bucket: {error:#}");
            }
        }
        sent
    }

    pub async fn get(&self, name: &str, target: &Path) -> Result<()> {
        let key = self.key(name);
        let head = self.bucket.head_object(Some(&self.credentials), &key);
        let bytes: u64 = header(&self.call(signed(&head), Bytes::new()).await?, &CONTENT_LENGTH)?.parse()?;
        ensure!(bytes <= SNAPSHOT_BYTES, "with {bytes} bytes, it is larger than any backup");
        let get = self.bucket.get_object(Some(&self.credentials), &key);
        let mut file = File::create(target).await?;
        let mut headroom = Headroom::default();
        for first in (0..bytes).step_by(S3_PART_BYTES) {
            let last = bytes.min(first + S3_PART_BYTES as u64) - 1;
            let request = signed(&get).header(RANGE, format!("bytes={first}-{last}"));
            let part = self.call(request, Bytes::new()).await?.into_body();
            headroom.admit(&file, part.len())?;
            file.write_all(&part).await?;
        }
        Ok(file.flush().await?)
    }

    pub async fn delete(&self, name: &str) -> Result<()> {
        let request = signed(&self.bucket.delete_object(Some(&self.credentials), &self.key(name)));
        self.call(request, Bytes::new()).await.map(drop)
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    async fn send_parts(&self, key: &str, upload: &str, mut file: File) -> Result<()> {
        let mut tags = Vec::new();
        for number in 1..=S3_PARTS {
            let mut part = Vec::new();
            if (&mut file).take(S3_PART_BYTES as u64).read_to_end(&mut part).await? == 0 {
                break;
            }
            let action = self.bucket.upload_part(Some(&self.credentials), key, number, upload);
            tags.push(header(&self.call(signed(&action), part.into()).await?, &ETAG)?);
        }
        let tags: Vec<&str> = tags.iter().map(String::as_str).collect();
        let complete =
            self.bucket.complete_multipart_upload(Some(&self.credentials), key, upload, tags.into_iter());
        let answer = self.call(signed(&complete), complete.body().into()).await?;
        // This call can report a failure after it has sent the status 200.
        ensure!(element(answer.body(), "Code").is_none(), refusal(&answer));
        Ok(())
    }

    /// Repeats the request after a broken connection or an error of the server.
    async fn call(&self, request: request::Builder, body: Bytes) -> Result<Response<Bytes>> {
        let request = request.body(Full::new(body))?;
        let mut answer = self.call_once(request.clone()).await;
        for _ in 1..S3_ATTEMPTS {
            if answer.as_ref().is_ok_and(|answer| !answer.status().is_server_error()) {
                break;
            }
            tokio::time::sleep(S3_RETRY).await;
            answer = self.call_once(request.clone()).await;
        }
        let answer = answer.with_context(|| {
            format!("no answer from {}", self.bucket.base_url().origin().ascii_serialization())
        })?;
        ensure!(answer.status().is_success(), refusal(&answer));
        Ok(answer)
    }

    async fn call_once(&self, request: Request<Full<Bytes>>) -> Result<Response<Bytes>> {
        let answer = tokio::time::timeout(S3_CALL, self.client.ask(request, S3_PART_BYTES)).await?;
        answer.map_err(|error| anyhow!(error))
    }
}

impl fmt::Display for S3 {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{SCHEME}{}/{}", self.bucket.name(), self.prefix)
    }
}

fn bucket(name: &str, endpoint: Option<&str>, variable: impl Fn(&str) -> Option<String>) -> Result<Bucket> {
    let first = |names: [&str; 2]| names.into_iter().find_map(&variable);
    let region = first(["AWS_REGION", "AWS_DEFAULT_REGION"]).unwrap_or_else(|| "us-east-1".to_owned());
    let endpoint = endpoint.map(str::to_owned).or_else(|| first(["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]));
    // Amazon's wildcard certificate does not cover a bucket name with dots.
    let style = if endpoint.is_some() || name.contains('.') { UrlStyle::Path } else { UrlStyle::VirtualHost };
    let endpoint = endpoint.unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
    let wrong =
        || format!("cannot address the bucket {name} at {endpoint}; an endpoint is https://HOST[:PORT]");
    Bucket::new(endpoint.parse().with_context(wrong)?, style, name.to_owned(), region).with_context(wrong)
}

fn credentials(variable: impl Fn(&str) -> Option<String>) -> Result<Credentials> {
    let (key, secret) = variable("AWS_ACCESS_KEY_ID")
        .zip(variable("AWS_SECRET_ACCESS_KEY"))
        .context("backups in S3 need credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, here or in /etc/balsa/environment")?;
    Ok(match variable("AWS_SESSION_TOKEN") {
        Some(token) => Credentials::new_with_token(key, secret, token),
        None => Credentials::new(key, secret),
    })
}

fn client(ca_file: Option<String>) -> Result<HttpsClient> {
    let roots =
        roots(ca_file.map(|path| crate::host::presence::read(path.as_ref())).transpose()?.as_deref())?;
    let tls = balsa_base::tls_client::anonymous(balsa_base::server_cert::verifier(roots));
    Ok(HttpsClient::direct(Schemes::HttpToo, tls))
}

fn signed<'a, A: S3Action<'a>>(action: &A) -> request::Builder {
    Request::builder().method(A::METHOD.to_str()).uri(action.sign(S3_SIGNATURE).as_str())
}

fn header(answer: &Response<Bytes>, name: &HeaderName) -> Result<String> {
    let value = answer.headers().get(name).with_context(|| format!("the server's answer has no {name}"))?;
    Ok(value.to_str()?.to_owned())
}

/// Quotes only the error code, because the rest of the body can repeat the signed request.
fn refusal(answer: &Response<Bytes>) -> String {
    let remedy = match answer.status() {
        StatusCode::FORBIDDEN => "check the AWS_* credentials, their rights and this machine's clock",
        StatusCode::NOT_FOUND => "check the name, and that the bucket exists",
        StatusCode::MOVED_PERMANENTLY | StatusCode::BAD_REQUEST => {
            "check AWS_REGION and --backup-s3-endpoint"
        }
        _ => "look at the state of the S3 server",
    };
    let code = element(answer.body(), "Code").map(|code| format!(" ({code:.64})")).unwrap_or_default();
    format!("the server answered {}{code}; {remedy}", answer.status())
}

fn element<'a>(xml: &'a [u8], name: &str) -> Option<&'a str> {
    str::from_utf8(xml).ok()?.split_once(&format!("<{name}>"))?.1.split('<').next()
}

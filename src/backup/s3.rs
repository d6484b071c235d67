//! Backups in a bucket of an S3-compatible store. Files travel in parts, so memory does not grow with their size.
//!
//! Credentials come from the environment only. URLs carry the signature, so no error or log line quotes one.

mod refusal;
mod transport;

use std::fmt;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use balsa_apiserver::remote::{HttpsClient, Schemes, roots};
use balsa_base::headroom::Headroom;
use balsa_base::task::spawn_blocking;
use bytes::Bytes;
use data_encoding::BASE64;
use http::Response;
use http::header::{CONTENT_LENGTH, ETAG, HeaderName};
use md5::{Digest, Md5};
use rusty_s3::actions::{CreateMultipartUpload, ListObjectsV2};
use rusty_s3::{Bucket, Credentials, UrlStyle};
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::destination::Entry;
use super::limits::{S3_PAGES, S3_PART_BYTES, S3_PARTS, S3_RETRY, SNAPSHOT_BYTES};
use super::name::PREFIX;
use refusal::Refusal;
use transport::{Call, Transport};

pub const SCHEME: &str = "s3://";

pub struct S3 {
    /// Empty, or ends with a slash.
    prefix: String,
    pub(super) transport: Transport,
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
        let transport = Transport {
            bucket: bucket(name, endpoint, &variable)?,
            credentials: credentials(&variable)?,
            client: client(variable("AWS_CA_BUNDLE")).context("read the file that AWS_CA_BUNDLE names")?,
            retry: S3_RETRY,
        };
        Ok(Self { prefix, transport })
    }

    pub async fn list(&self) -> Result<Vec<Entry>> {
        let mut action = self.bucket().list_objects_v2(None);
        action.with_prefix(self.key(PREFIX));
        action.with_delimiter("/");
        let mut entries = Vec::new();
        for _ in 0..S3_PAGES {
            let answer = self.transport.send(Call::of(&action)).await?;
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
        let file = File::open(source).await?;
        let answer =
            self.transport.send(Call::of(&self.bucket().create_multipart_upload(None, &key))).await?;
        let upload = CreateMultipartUpload::parse_response(str::from_utf8(answer.body())?)?;
        let sent = self.upload(&key, upload.upload_id(), file).await;
        if sent.is_err() {
            let abort = Call::of(&self.bucket().abort_multipart_upload(None, &key, upload.upload_id()));
            if let Err(error) = self.transport.send(abort).await
                && !is_upload_gone(&error)
            {
                tracing::warn!(key, "the parts of a failed upload stay in the bucket: {error:#}");
            }
        }
        sent
    }

    pub async fn get(&self, name: &str, target: &Path) -> Result<()> {
        let key = self.key(name);
        let bytes = self.size(&key).await?;
        ensure!(bytes <= SNAPSHOT_BYTES, "with {bytes} bytes, it is larger than any backup");
        let mut file = File::create(target).await?;
        let mut headroom = Headroom::default();
        for first in (0..bytes).step_by(S3_PART_BYTES) {
            let length = (bytes - first).min(S3_PART_BYTES as u64);
            let range = format!("bytes={first}-{}", first + length - 1);
            let call = Call::of(&self.bucket().get_object(None, &key)).with_header("range", range);
            let part = self.transport.send(call).await?.into_body();
            // Otherwise a wrong answer would pass for a damaged backup.
            ensure!(
                part.len() as u64 == length,
                "the server sent {} bytes for a range of {length}",
                part.len()
            );
            headroom.admit(&file, part.len())?;
            file.write_all(&part).await?;
        }
        Ok(file.flush().await?)
    }

    pub async fn delete(&self, name: &str) -> Result<()> {
        let call = Call::of(&self.bucket().delete_object(None, &self.key(name)));
        self.transport.send(call).await.map(drop)
    }

    fn bucket(&self) -> &Bucket {
        &self.transport.bucket
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    async fn size(&self, key: &str) -> Result<u64> {
        let answer = self.transport.send(Call::of(&self.bucket().head_object(None, key))).await?;
        Ok(header(&answer, &CONTENT_LENGTH)?.parse()?)
    }

    async fn upload(&self, key: &str, upload: &str, mut file: File) -> Result<()> {
        let bytes = file.metadata().await?.len();
        let mut tags = Vec::new();
        for number in 1..=S3_PARTS {
            let mut part = Vec::new();
            if (&mut file).take(S3_PART_BYTES as u64).read_to_end(&mut part).await? == 0 {
                break;
            }
            let call = Call::of(&self.bucket().upload_part(None, key, number, upload));
            let call = spawn_blocking(move || with_checksum(call, part)).await?;
            tags.push(header(&self.transport.send(call).await?, &ETAG)?);
        }
        let tags: Vec<&str> = tags.iter().map(String::as_str).collect();
        let complete = self.bucket().complete_multipart_upload(None, key, upload, tags.into_iter());
        let call = Call::of(&complete).with_body(complete.body().into());
        match self.transport.send(call).await {
            // An attempt whose answer was lost may have completed the upload.
            Err(error) if is_upload_gone(&error) && self.size(key).await.ok() == Some(bytes) => Ok(()),
            outcome => outcome.map(drop),
        }
    }
}

impl fmt::Display for S3 {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{SCHEME}{}/{}", self.bucket().name(), self.prefix)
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

/// A bucket with Object Lock refuses a part without a checksum. Unlike the newer ones, MD5 is known to all S3 servers.
fn with_checksum(call: Call, part: Vec<u8>) -> Call {
    call.with_header("content-md5", BASE64.encode(&Md5::digest(&part))).with_body(part.into())
}

fn is_upload_gone(error: &anyhow::Error) -> bool {
    error.downcast_ref::<Refusal>().is_some_and(|refusal| refusal.has_code("NoSuchUpload"))
}

fn header(answer: &Response<Bytes>, name: &HeaderName) -> Result<String> {
    let value = answer.headers().get(name).with_context(|| format!("the server's answer has no {name}"))?;
    Ok(value.to_str()?.to_owned())
}

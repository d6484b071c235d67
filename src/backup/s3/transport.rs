//! Sends one call to an S3 server: signs it, follows temporary redirects, and repeats it with back-off.
//!
//! Every attempt begins at the configured endpoint, because a temporary redirect holds for one request only.
//! Source: "Request redirection and the REST API" of the S3 guide.

use std::collections::BTreeMap;

use anyhow::{Context, Result, anyhow, bail, ensure};
use balsa_apiserver::remote::HttpsClient;
use balsa_base::backoff::{Backoff, jittered};
use bytes::Bytes;
use http::header::{CONTENT_LENGTH, LOCATION};
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use jiff::Timestamp;
use rusty_s3::{Bucket, Credentials, Method, S3Action};
use tokio::time::{Instant, sleep, timeout};

use super::refusal::{Refusal, element};
use crate::backup::limits::{S3_ATTEMPTS, S3_CALL, S3_PART_BYTES, S3_PATIENCE, S3_REDIRECTS, S3_SIGNATURE};

pub struct Transport {
    pub bucket: Bucket,
    pub credentials: Credentials,
    pub client: HttpsClient,
    pub retry: Backoff,
}

/// A request that is not signed yet.
pub struct Call {
    method: Method,
    url: String,
    /// The names are in lower case.
    headers: BTreeMap<&'static str, String>,
    body: Bytes,
}

impl Call {
    /// `action` must have no credentials.
    pub fn of<'a, A: S3Action<'a>>(action: &A) -> Self {
        let url = action.sign(S3_SIGNATURE).into();
        Self { method: A::METHOD, url, headers: BTreeMap::new(), body: Bytes::new() }
    }

    pub fn with_header(mut self, name: &'static str, value: String) -> Self {
        self.headers.insert(name, value);
        self
    }

    pub fn with_body(self, body: Bytes) -> Self {
        Self { body, ..self }
    }

    /// The server sends the status of a POST before it has done the work, so only the body tells of success.
    fn has_succeeded(&self, answer: &Response<Bytes>) -> bool {
        let has_result = || {
            let text = String::from_utf8_lossy(answer.body());
            text.contains("MultipartUploadResult") && element(answer.body(), "Code").is_none()
        };
        answer.status().is_success() && (self.method != Method::Post || has_result())
    }
}

impl Transport {
    /// If the server has refused the call, the error is a [`Refusal`].
    pub async fn send(&self, call: Call) -> Result<Response<Bytes>> {
        let started = Instant::now();
        let mut attempts = 0;
        loop {
            let error = match self.attempt(&call).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            attempts += 1;
            let is_transient =
                error.is::<NoAnswer>() || error.downcast_ref().is_some_and(Refusal::is_transient);
            if !is_transient || attempts == S3_ATTEMPTS || started.elapsed() > S3_PATIENCE {
                return Err(error);
            }
            let pause = jittered(self.retry.nth(attempts - 1));
            tracing::warn!("a call to S3 is repeated in {pause:.1?}: {error:#}");
            sleep(pause).await;
        }
    }

    async fn attempt(&self, call: &Call) -> Result<Response<Bytes>> {
        let mut target = call.url.clone();
        for _ in 0..=S3_REDIRECTS {
            let answer = self.exchange(self.signed(call, &target)?).await?;
            if call.has_succeeded(&answer) {
                return Ok(answer);
            }
            // A 301 has no location. It means that the region or the endpoint is wrong.
            let is_temporary = matches!(answer.status(), StatusCode::FOUND | StatusCode::TEMPORARY_REDIRECT);
            match answer.headers().get(LOCATION).filter(|_| is_temporary) {
                Some(location) => target = self.redirected(&target, location.to_str()?)?,
                None => return Err(Refusal::of(&answer, self.bucket.region()).into()),
            }
        }
        bail!("the server redirected a request more than {S3_REDIRECTS} times; check --backup-s3-endpoint")
    }

    async fn exchange(&self, request: Request<Full<Bytes>>) -> Result<Response<Bytes>> {
        let server = request.uri().authority().map(ToString::to_string).unwrap_or_default();
        let answer = timeout(S3_CALL, self.client.ask(request, S3_PART_BYTES)).await;
        answer
            .unwrap_or_else(|late| Err(late.into()))
            .map_err(|error| anyhow!(error).context(NoAnswer(server)))
    }

    /// The signature covers the host, so it is made anew for each `target`. The query is always that of the call.
    fn signed(&self, call: &Call, target: &str) -> Result<Request<Full<Bytes>>> {
        let base = self.bucket.base_url();
        let query: BTreeMap<String, String> = base.join(&call.url)?.query_pairs().into_owned().collect();
        // A caching proxy may change the range.
        let signed_headers = call.headers.iter().filter(|(name, _)| **name != "range");
        let url = rusty_s3::signing::sign(
            &Timestamp::now(),
            call.method,
            base.join(target)?,
            self.credentials.key(),
            self.credentials.secret(),
            self.credentials.token(),
            self.bucket.region(),
            S3_SIGNATURE.as_secs(),
            query.iter().map(|(name, value)| (name.as_str(), value.as_str())),
            signed_headers.map(|(name, value)| (*name, value.as_str())),
        );
        let mut request = Request::builder().method(call.method.to_str()).uri(url.as_str());
        for (name, value) in &call.headers {
            request = request.header(*name, value);
        }
        if matches!(call.method, Method::Post | Method::Put) {
            request = request.header(CONTENT_LENGTH, call.body.len());
        }
        Ok(request.body(Full::new(call.body.clone()))?)
    }

    /// A backup holds the cluster's keys, so a redirect must not take it off TLS.
    pub fn redirected(&self, from: &str, location: &str) -> Result<String> {
        let from = self.bucket.base_url().join(from)?;
        let to = from.join(location).context("the server redirected a request to an invalid URL")?;
        ensure!(
            to.scheme() == "https" || to.scheme() == from.scheme(),
            "the server redirected a request to a URL without TLS; check --backup-s3-endpoint"
        );
        Ok(to.into())
    }
}

#[derive(Debug, thiserror::Error)]
#[error("no answer from {0}")]
struct NoAnswer(String);

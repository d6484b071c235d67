//! A webhook that a kubeconfig file names: a review goes there as JSON, and comes back with its answer.
//!
//! Source: k8s.io/apiserver `pkg/util/webhook` (which failures are tried again, and how often).

use std::error::Error;
use std::path::Path;
use std::time::Duration;

use balsa_base::flags::duration;
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, RETRY_AFTER, USER_AGENT};
use http::{HeaderValue, Request, Response, StatusCode, Uri};
use http_body_util::Full;
use serde_json::Value;

use super::https::Schemes;
use super::kubeconfig::{Connection, KubeconfigError};
use crate::egress::Egress;
use crate::limits;
use crate::request::User;
use crate::sharing::{Consumer, Slots};

pub struct RemoteWebhook {
    connection: Connection,
    url: Uri,
    timeout: Duration,
    /// One that hangs must not use up the connections of this process.
    calls: Slots,
}

/// Why there is no answer.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct CallError {
    message: String,
    is_transient: bool,
}

impl RemoteWebhook {
    /// `timeout` is for one question with all its attempts.
    pub(crate) fn load(
        path: &Path,
        schemes: Schemes,
        timeout: Duration,
        egress: &Egress,
    ) -> Result<RemoteWebhook, KubeconfigError> {
        let connection = Connection::from_kubeconfig(path, schemes, egress)?;
        let url = with_timeout(&connection.server, timeout);
        Ok(RemoteWebhook { connection, url, timeout, calls: Slots::new(limits::WEBHOOK_CALLS) })
    }

    /// Posts a body once. Nothing is read from the answer but whether it is a success.
    pub async fn tell(&self, body: Bytes) -> Result<(), CallError> {
        let told = tokio::time::timeout(self.timeout, self.post(body)).await;
        told.unwrap_or_else(|_| Err(self.failed("context deadline exceeded", false))).map(drop)
    }

    /// Posts a value and reads the answer. What may pass by itself is tried again, with growing pauses.
    pub async fn ask(&self, body: &Value) -> Result<Value, CallError> {
        self.ask_for(&Consumer::of(&User::anonymous()), body).await
    }

    /// As `ask`, for one user or address, whose questions cannot take all connections.
    pub(crate) async fn ask_for(&self, consumer: &Consumer, body: &Value) -> Result<Value, CallError> {
        let body = Bytes::from(body.to_string());
        let attempts = async {
            let _place = self.calls.acquire(consumer).await;
            let mut pause = limits::WEBHOOK_RETRY_PAUSE;
            for _ in 1..limits::WEBHOOK_ATTEMPTS {
                match self.attempt(body.clone()).await {
                    Err(error) if error.is_transient => {
                        tracing::debug!(%error, "a webhook is asked again");
                        tokio::time::sleep(pause.mul_f64(rand::random_range(1.0..1.2))).await;
                        pause = pause.mul_f64(1.5);
                    }
                    settled => return settled,
                }
            }
            self.attempt(body.clone()).await
        };
        tokio::time::timeout(self.timeout, attempts)
            .await
            .unwrap_or_else(|_| Err(self.failed("context deadline exceeded", false)))
    }

    fn failed(&self, why: &str, is_transient: bool) -> CallError {
        CallError { message: format!("Post \"{}\": {why}", self.url), is_transient }
    }

    async fn attempt(&self, body: Bytes) -> Result<Value, CallError> {
        let answer = self.post(body).await?;
        serde_json::from_slice(answer.body())
            .map_err(|error| self.failed(&format!("the answer is not JSON: {error}"), false))
    }

    async fn post(&self, body: Bytes) -> Result<Response<Bytes>, CallError> {
        let mut request = Request::post(&self.url)
            .header(CONTENT_TYPE, "application/json")
            .header(ACCEPT, "application/json, */*")
            .header(USER_AGENT, "balsa-apiserver");
        if let Some(value) = self.authorization().await? {
            request = request.header(AUTHORIZATION, value);
        }
        let request =
            request.body(Full::new(body)).map_err(|error| self.failed(&error.to_string(), false))?;
        let answer = self.connection.https.ask(request, limits::REVIEW_ANSWER_BYTES).await;
        let answer = answer.map_err(|error| {
            let cause = innermost(error.as_ref());
            let is_reset = cause
                .downcast_ref::<std::io::Error>()
                .is_some_and(|error| error.kind() == std::io::ErrorKind::ConnectionReset);
            self.failed(&cause.to_string(), is_reset)
        })?;
        if answer.status().is_success() { Ok(answer) } else { Err(refusal(&answer)) }
    }

    async fn authorization(&self) -> Result<Option<HeaderValue>, CallError> {
        self.connection.credential.header().await.map_err(|why| self.failed(&why, false))
    }
}

/// Go clients tell the server how long they wait.
fn with_timeout(server: &Uri, timeout: Duration) -> Uri {
    let mark = if server.query().is_some() { '&' } else { '?' };
    let text = format!("{server}{mark}timeout={}", duration::print(timeout));
    text.parse().unwrap_or_else(|_| server.clone())
}

fn refusal(answer: &Response<Bytes>) -> CallError {
    let status = answer.status();
    let said = serde_json::from_slice::<Value>(answer.body()).unwrap_or_default();
    let message = match said["message"].as_str() {
        Some(message) if said["kind"] == "Status" => message.to_owned(),
        _ => {
            let text: String = String::from_utf8_lossy(answer.body()).trim().chars().take(512).collect();
            match status {
                StatusCode::UNAUTHORIZED => {
                    "the server has asked for the client to provide credentials".to_owned()
                }
                StatusCode::NOT_FOUND => "the server could not find the requested resource".to_owned(),
                status if status.is_server_error() => {
                    format!("an error on the server ({text:?}) has prevented the request from succeeding")
                }
                status => format!("the server responded with the status code {}", status.as_u16()),
            }
        }
    };
    let is_transient = matches!(
        status,
        StatusCode::INTERNAL_SERVER_ERROR | StatusCode::GATEWAY_TIMEOUT | StatusCode::TOO_MANY_REQUESTS
    ) || answer.headers().contains_key(RETRY_AFTER);
    CallError { message, is_transient }
}

/// The outer ones only say that a call failed.
fn innermost<'a>(mut error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    while let Some(cause) = error.source() {
        error = cause;
    }
    error
}

//! Clients of the JSON gateway, each with an HTTP/1.1 connection of its own.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use balsa_base::http_client;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::Request;
use http::header::HOST;
use http_body_util::{BodyExt, Full};
use serde_json::json;

use super::ordinary;
use super::socket::{Socket, authority};
use crate::sample::Sample;

const CLIENTS: usize = 8;

/// Asks for the first `limit` keys of the list, again and again.
pub async fn pages(endpoint: &str, limit: usize, round: Duration) -> Result<Sample> {
    let range =
        json!({"key": STANDARD.encode("list/"), "range_end": STANDARD.encode("list0"), "limit": limit});
    let request = Request::post("/v3/kv/range").header(HOST, authority(endpoint)?.0);
    let request = request.body(Full::new(Bytes::from(range.to_string())))?;
    let mut clients = Vec::new();
    for _ in 0..CLIENTS {
        let mut sender = http_client::handshake(Socket::speaking(endpoint, b"http/1.1").await?).await?;
        let request = request.clone();
        clients.push(async move {
            let (started, mut latencies) = (Instant::now(), Vec::new());
            while started.elapsed() < round {
                let asked = Instant::now();
                sender.ready().await?;
                let answer = sender.send_request(request.clone()).await?;
                ensure!(answer.status().is_success(), "the gateway answered {}", answer.status());
                answer.into_body().collect().await?;
                latencies.push(asked.elapsed());
            }
            Ok(latencies)
        });
    }
    ordinary::together(clients).await
}

//! The probes that speak HTTP. Each opens a new connection, and no part of a body gets into an error.

use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use balsa_base::{http_client, unverified};
use balsa_history::cluster::with_query;
use http::{Request, StatusCode};
use http_body_util::BodyExt;
use serde_json::Value;
use tokio_rustls::TlsConnector;

use super::resolver::Resolver;
use crate::api::expectation::parse_url;
use crate::limits::RESPONSE_BYTES;

pub async fn http(resolver: &Resolver, url: &str, wanted: Option<u16>, contains: Option<&str>) -> Result<()> {
    let (status, body) = get(resolver, url).await?;
    ensure!(
        wanted.map_or(status.is_success() || status.is_redirection(), |wanted| status == wanted),
        "the status is {status}"
    );
    ensure!(
        contains.is_none_or(|text| String::from_utf8_lossy(&body).contains(text)),
        "the body lacks the text"
    );
    Ok(())
}

pub async fn prometheus(resolver: &Resolver, url: &str, query: &str) -> Result<()> {
    let endpoint = format!("{}/api/v1/query", url.trim_end_matches('/').trim_end_matches("/api/v1/query"));
    let (status, body) = get(resolver, &with_query(&endpoint, &vec![("query", query.to_owned())])).await?;
    ensure!(status.is_success(), "the status is {status}: check the query and the URL");
    let response: Value =
        serde_json::from_slice(&body).context("read the response, which may have too many series")?;
    ensure!(
        response["data"]["resultType"] == "vector",
        "the query must return an instant vector, as in sum(up) >= 2"
    );
    ensure!(!response["data"]["result"][0].is_null(), "the query returns no series");
    Ok(())
}

/// Reads only the start of a long body.
async fn get(resolver: &Resolver, url: &str) -> Result<(StatusCode, Vec<u8>)> {
    let uri = parse_url(url)?;
    let (authority, is_tls) =
        (uri.authority().context("the URL has no host")?, uri.scheme_str() == Some("https"));
    let stream =
        resolver.connect(authority.host(), uri.port_u16().unwrap_or(if is_tls { 443 } else { 80 })).await?;
    let mut sender = if is_tls {
        let config = unverified::client_config(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
        let name = authority.host().trim_matches(['[', ']']).to_owned().try_into()?;
        http_client::handshake(TlsConnector::from(Arc::new(config)).connect(name, stream).await?).await?
    } else {
        http_client::handshake(stream).await?
    };
    let path = uri.path_and_query().map_or("/".to_owned(), ToString::to_string);
    let request = Request::get(path)
        .header("host", authority.as_str())
        .header("user-agent", "balsa-chaos")
        .header("connection", "close");
    let (mut response, mut body) = (sender.send_request(request.body(String::new())?).await?, Vec::new());
    while body.len() < RESPONSE_BYTES
        && let Some(frame) = response.frame().await
    {
        body.extend_from_slice(&frame?.into_data().unwrap_or_default());
    }
    Ok((response.status(), body))
}

//! Carries a kept program from a control plane to another machine, in pieces, over the route `program` of the service.

use std::io::SeekFrom;

use anyhow::{Context, Result, ensure};
use balsa_apiserver::error::ApiError;
use balsa_apiserver::http::body::{self, Answer};
use balsa_apiserver::request::User;
use data_encoding::BASE64;
use serde::{Deserialize, Serialize};
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};

use super::digest::Digest;
use super::order::Offer;
use super::programs::Programs;
use crate::machine::leaves::MACHINE;
use crate::machine::service::{self, Service};
use crate::status::survey::client_at;
use crate::up::layout::Layout;

/// A piece passes a link of 1 Mbit/s within a call's deadline.
const PIECE_BYTES: u64 = 2 << 20;

#[derive(Serialize, Deserialize)]
pub struct Request {
    program: Digest,
    offset: u64,
}

/// Answers with a JSON string in base64.
pub async fn answer(service: &Service, user: &User, request: Request) -> Result<Answer, ApiError> {
    service.caller(user).await?;
    let mut piece = Vec::with_capacity(PIECE_BYTES as usize);
    let read = async {
        let mut file = File::open(Programs::of(&service.settings.layout).path(&request.program)).await?;
        file.seek(SeekFrom::Start(request.offset)).await?;
        file.take(PIECE_BYTES).read_to_end(&mut piece).await
    };
    read.await
        .map_err(|error| service::refused(format!("this control plane cannot read the program: {error}")))?;
    Ok(body::json(http::StatusCode::OK, format!("\"{}\"", BASE64.encode(&piece)).into_bytes()))
}

/// Adds the program to those that this machine keeps, if it has the digest of the offer.
pub(super) async fn fetch(layout: &Layout, offer: &Offer) -> Result<()> {
    let programs = Programs::of(layout);
    if programs.has(&offer.program).await {
        return Ok(());
    }
    let download = async {
        let client = client_at(layout, MACHINE, &offer.source)?;
        let mut file = File::create(programs.incoming()).await?;
        let mut request = Request { program: offer.program.clone(), offset: 0 };
        while request.offset < offer.size_bytes {
            let piece =
                BASE64.decode(service::call::<String>(&client, "program", &request).await?.as_bytes())?;
            ensure!(!piece.is_empty(), "it ends early");
            file.write_all(&piece).await?;
            request.offset += piece.len() as u64;
        }
        Ok(file.flush().await?)
    };
    programs
        .adopt(&offer.program, download.await.with_context(|| format!("fetch it from {}", offer.source)))
        .await
}

//! `program`: serves a kept binary in pieces, to a machine that is upgrading.

use std::io::SeekFrom;

use balsa_apiserver::body::{self, Answer};
use balsa_apiserver::request::User;
use balsa_schema::error::ApiError;
use data_encoding::BASE64;
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncSeekExt};

use super::{Service, refused};
use crate::cluster::upgrade::Programs;
use crate::cluster::upgrade::transfer::Request;

/// A piece passes a link of 1 Mbit/s within a call's deadline.
const PIECE_BYTES: u64 = 2 << 20;

/// Answers with a JSON string in base64.
pub async fn answer(service: &Service, user: &User, request: Request) -> Result<Answer, ApiError> {
    service.caller(user).await?;
    let mut piece = Vec::with_capacity(PIECE_BYTES as usize);
    let read = async {
        let mut file = File::open(Programs::of(&service.settings.layout).path(&request.program)).await?;
        file.seek(SeekFrom::Start(request.offset)).await?;
        file.take(PIECE_BYTES).read_to_end(&mut piece).await
    };
    read.await.map_err(|error| refused(format!("this control plane cannot read the program: {error}")))?;
    Ok(body::json(http::StatusCode::OK, format!("\"{}\"", BASE64.encode(&piece)).into_bytes()))
}

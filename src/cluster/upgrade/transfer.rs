//! Carries a kept program from a control plane to another machine, in pieces, over the route `program` of the service.

use anyhow::{Context, Result, ensure};
use data_encoding::BASE64;
use serde::{Deserialize, Serialize};
use tokio::fs::File;
use tokio::io::AsyncWriteExt;

use super::programs::Programs;
use crate::cluster::machines::digest::Digest;
use crate::cluster::machines::leaves::MACHINE;
use crate::cluster::machines::protocol;
use crate::cluster::machines::upgrade_order::Offer;
use crate::cluster::status::survey::client_at;
use crate::host::layout::Layout;

#[derive(Serialize, Deserialize)]
pub struct Request {
    pub program: Digest,
    pub offset: u64,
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
                BASE64.decode(protocol::call::<String>(&client, "program", &request).await?.as_bytes())?;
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

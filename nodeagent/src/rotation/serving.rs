//! `serverTLSBootstrap`: gets and renews the serving certificate through CertificateSigningRequests.
//!
//! Until the first one is approved, the file holds a self-signed pair.

use std::net::IpAddr;
use std::path::PathBuf;

use balsa_base::atomic_file;
use balsa_client::{Client, ClientConfig};
use jiff::Timestamp;
use tracing::warn;

use super::{Error, due_second, request};
use crate::limits;

pub struct Serving {
    /// Holds certificate and key.
    pub file: PathBuf,
    pub client: ClientConfig,
    pub node_name: String,
    pub addresses: Vec<IpAddr>,
}

impl Serving {
    /// Runs until it is dropped.
    pub async fn run(self) {
        let mut pause = limits::ROTATION_BACKOFF.first;
        loop {
            pause = match self.renew_if_due().await {
                Ok(()) => limits::ROTATION_BACKOFF.first,
                Err(error) => {
                    warn!(
                        error = &error as &dyn std::error::Error,
                        "the serving certificate was not renewed"
                    );
                    limits::ROTATION_BACKOFF.after(pause)
                }
            };
            tokio::time::sleep(pause).await;
        }
    }

    async fn renew_if_due(&self) -> Result<(), Error> {
        let pem = tokio::fs::read(&self.file).await?;
        let is_signed = x509_parser::pem::parse_x509_pem(&pem).is_ok_and(|(_, block)| {
            block.parse_x509().is_ok_and(|it| it.issuer().as_raw() != it.subject().as_raw())
        });
        if is_signed && Some(Timestamp::now().as_second()) < due_second(&pem) {
            return Ok(());
        }
        let mut hosts = vec![self.node_name.clone()];
        hosts.extend(self.addresses.iter().map(IpAddr::to_string));
        let pem = request::signed(Client::new(self.client.clone())?, &self.node_name, &hosts).await?;
        Ok(atomic_file::write_async(&self.file, &pem, 0o600).await?)
    }
}

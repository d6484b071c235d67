//! Renews the agent's client certificate through a CertificateSigningRequest.
//! With `rotateCertificates`, this happens at two thirds of its life.
//!
//! The new key is made here and is saved only together with its certificate. The client re-reads the files by itself.

pub(crate) mod request;
mod save;
pub(crate) mod serving;

use std::path::PathBuf;

use balsa_client::{Client, ClientConfig, Credential};
use jiff::Timestamp;
use tracing::{info, warn};

use crate::api_link::USER_AGENT;
use crate::metrics::{self, Certificate};
use crate::{blocking, limits};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Kubeconfig(#[from] balsa_client::ConfigError),
    #[error("the kubeconfig has no client certificate: give it one, or switch rotateCertificates off")]
    NoCertificate,
    #[error("send the signing request")]
    Api(#[from] balsa_client::Error),
    #[error("make a key and a signing request")]
    Key(#[from] rcgen::Error),
    #[error("signing request {name} {outcome}")]
    NotSigned { name: String, outcome: &'static str },
    #[error("save the new certificate")]
    Save(#[from] std::io::Error),
}

#[derive(Debug, Clone)]
pub struct Rotation {
    pub kubeconfig: PathBuf,
    /// Receives the new certificate, unless the kubeconfig already keeps certificate and key in one file.
    pub cert_dir: PathBuf,
    pub node_name: String,
}

impl Rotation {
    /// Runs until it is dropped.
    pub async fn run(self) {
        let mut pause = limits::ROTATION_BACKOFF.first;
        loop {
            pause = match self.renew_if_due(Timestamp::now()).await {
                Ok(()) => limits::ROTATION_BACKOFF.first,
                Err(error) => {
                    metrics::renewal_failed(Certificate::Client);
                    warn!(error = &error as &dyn std::error::Error, "the client certificate was not renewed");
                    limits::ROTATION_BACKOFF.after(pause)
                }
            };
            tokio::time::sleep(pause).await;
        }
    }

    pub async fn renew_if_due(&self, now: Timestamp) -> Result<(), Error> {
        let config = ClientConfig::from_kubeconfig(&self.kubeconfig, USER_AGENT)?;
        let Credential::ClientCert { cert_pem, .. } = &config.credential else {
            return Err(Error::NoCertificate);
        };
        if now.as_second() < note_validity(Certificate::Client, cert_pem, now).ok_or(Error::NoCertificate)? {
            return Ok(());
        }
        let pem = request::signed(Client::new(config)?, &self.node_name, &[]).await?;
        let rotation = self.clone();
        blocking::run(move || save::credential(&rotation, &pem)).await?;
        info!("the client certificate was renewed");
        Ok(())
    }
}

/// Records the time that the certificate has left, and returns the second from which it is due for renewal.
fn note_validity(certificate: Certificate, pem: &[u8], now: Timestamp) -> Option<i64> {
    let mut blocks = x509_parser::pem::Pem::iter_from_buffer(pem).map_while(Result::ok);
    let block = blocks.find(|block| block.label == "CERTIFICATE")?;
    let validity = block.parse_x509().ok()?.validity().clone();
    let (start, end) = (validity.not_before.timestamp(), validity.not_after.timestamp());
    metrics::certificate_expires_in(certificate, end - now.as_second());
    Some(start + (end - start) * 2 / 3)
}

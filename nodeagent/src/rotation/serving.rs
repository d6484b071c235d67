//! `serverTLSBootstrap`: gets and renews the serving certificate through CertificateSigningRequests.
//!
//! Until the first one is approved, the file holds a self-signed pair.

use std::net::IpAddr;
use std::path::PathBuf;

use balsa_base::atomic_file;
use balsa_client::{Client, ClientConfig};
use jiff::Timestamp;
use tracing::warn;
use x509_parser::extensions::GeneralName;

use super::{Error, note_validity, request};
use crate::limits;
use crate::metrics::{self, Certificate};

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
        let mut received_at = None;
        loop {
            pause = match self.renew_if_due(&mut received_at).await {
                Ok(()) => limits::ROTATION_BACKOFF.first,
                Err(error) => {
                    metrics::renewal_failed(Certificate::Server);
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

    async fn renew_if_due(&self, received_at: &mut Option<Timestamp>) -> Result<(), Error> {
        let (pem, now) = (tokio::fs::read(&self.file).await?, Timestamp::now());
        let mut hosts = vec![self.node_name.clone()];
        hosts.extend(self.addresses.iter().map(IpAddr::to_string));
        // A signer that drops a name, or whose clock is ahead, would only give the same answer again.
        let is_final = received_at.is_some_and(|at| at <= now);
        let due = note_validity(Certificate::Server, &pem, now);
        if (is_final || fits(&pem, &hosts, now)) && Some(now.as_second()) < due {
            return Ok(());
        }
        let pem = request::signed(Client::new(self.client.clone())?, &self.node_name, &hosts).await?;
        atomic_file::write_async(&self.file, &pem, atomic_file::PRIVATE).await?;
        *received_at = Some(Timestamp::now());
        Ok(())
    }
}

/// Whether a CA signed the certificate for all of `hosts`, and its validity has begun.
fn fits(pem: &[u8], hosts: &[String], now: Timestamp) -> bool {
    let Ok((_, block)) = x509_parser::pem::parse_x509_pem(pem) else { return false };
    let Ok(certificate) = block.parse_x509() else { return false };
    let Ok(Some(names)) = certificate.subject_alternative_name() else { return false };
    let is_named = |host: &String| {
        names.value.general_names.iter().any(|name| match (name, host.parse::<IpAddr>()) {
            (GeneralName::DNSName(name), _) => name.eq_ignore_ascii_case(host),
            (GeneralName::IPAddress(bytes), Ok(IpAddr::V4(address))) => *bytes == address.octets(),
            (GeneralName::IPAddress(bytes), Ok(IpAddr::V6(address))) => *bytes == address.octets(),
            _ => false,
        })
    };
    certificate.issuer().as_raw() != certificate.subject().as_raw()
        && certificate.validity().not_before.timestamp() <= now.as_second()
        && hosts.iter().all(is_named)
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DnType, Issuer, KeyPair};

    use super::*;

    #[test]
    fn a_new_address_or_an_earlier_clock_needs_a_new_certificate() {
        let hosts = ["node", "192.0.2.1", "2001:db8::1"].map(str::to_owned);
        let mut params = CertificateParams::new(hosts.to_vec()).unwrap();
        params.distinguished_name.push(DnType::CommonName, "system:node:node");
        let issuer = Issuer::new(CertificateParams::default(), KeyPair::generate().unwrap());
        let (key, now) = (KeyPair::generate().unwrap(), Timestamp::now());
        let pem = params.signed_by(&key, &issuer).unwrap().pem();
        assert!(fits(pem.as_bytes(), &hosts, now));
        assert!(!fits(pem.as_bytes(), &["192.0.2.2".to_owned()], now));
        assert!(!fits(pem.as_bytes(), &hosts, Timestamp::UNIX_EPOCH));
        assert!(!fits(params.self_signed(&key).unwrap().pem().as_bytes(), &hosts, now));
    }
}

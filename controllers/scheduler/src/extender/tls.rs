//! The `tlsConfig` of an extender. A certificate goes unchecked only if the file says `insecure`.

use std::sync::Arc;

use balsa_base::unverified::AnyServer;
use balsa_base::{server_cert, tls_client};
use k8s_openapi::ByteString;
use rustls::RootCertStore;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use serde::Deserialize;
use tokio_rustls::TlsConnector;

use super::endpoint::Failure;
use crate::parse::{ensure, read};

#[derive(Clone, Default, Deserialize, PartialEq)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct TlsEntry {
    insecure: bool,
    server_name: String,
    ca_file: String,
    ca_data: ByteString,
    cert_file: String,
    cert_data: ByteString,
    key_file: String,
    key_data: ByteString,
}

impl TlsEntry {
    pub fn connector(&self, host: &str) -> Result<(TlsConnector, ServerName<'static>), Failure> {
        let mut roots = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(&pem(&self.ca_data, &self.ca_file)?) {
            roots.add(certificate?)?;
        }
        ensure(
            roots.is_empty() == self.insecure,
            "give either certificates in caFile or caData, or insecure: true",
        )?;
        let verifier: Arc<dyn ServerCertVerifier> = if self.insecure {
            Arc::new(AnyServer::new(&rustls::crypto::aws_lc_rs::default_provider()))
        } else {
            server_cert::verifier(roots)
        };
        let (chain, key) = (pem(&self.cert_data, &self.cert_file)?, pem(&self.key_data, &self.key_file)?);
        ensure(chain.is_empty() == key.is_empty(), "give both a client certificate and its key, or neither")?;
        let config = tls_client::config(verifier, (!chain.is_empty()).then_some((&chain, &key)))?;
        let name = if self.server_name.is_empty() { host } else { &self.server_name };
        Ok((Arc::new(config).into(), name.to_owned().try_into()?))
    }
}

/// The data wins over the file.
fn pem(data: &ByteString, file: &str) -> Result<Vec<u8>, String> {
    if data.0.is_empty() && !file.is_empty() {
        read(file.as_ref()).map(String::into_bytes)
    } else {
        Ok(data.0.clone())
    }
}

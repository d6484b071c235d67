//! Builds the TLS settings of a client from a verifier ([`crate::server_cert`], [`crate::unverified`]) and an identity.

use std::sync::Arc;

use rustls::ClientConfig;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::aws_lc_rs;

use crate::certified_key::client_identity;

/// A client without a certificate. Set `client_auth_cert_resolver` for one that is renewed while the process runs.
pub fn anonymous(verifier: Arc<dyn ServerCertVerifier>) -> ClientConfig {
    ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("the provider has the default protocol versions")
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth()
}

/// `identity` is a certificate chain and its key, in PEM.
pub fn config(
    verifier: Arc<dyn ServerCertVerifier>,
    identity: Option<(&[u8], &[u8])>,
) -> Result<ClientConfig, rustls::Error> {
    let mut config = anonymous(verifier);
    if let Some((chain, key)) = identity {
        config.client_auth_cert_resolver = client_identity(chain, key)?;
    }
    Ok(config)
}

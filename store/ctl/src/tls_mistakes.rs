//! Explains common TLS mistakes, such as plain text to a TLS port or the wrong PEM file.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::failure::Failure;
use super::tls;

/// A client's preface and an empty SETTINGS frame. Source: RFC 9113 §3.4.
const HTTP2_GREETING: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// The addresses that this command has connected to without TLS. Cheap to clone.
///
/// A TLS port takes such a connection, and only the first call on it fails. So the ports are examined after a failure.
#[derive(Debug, Clone, Default)]
pub struct PlainEndpoints(Arc<Mutex<BTreeSet<String>>>);

impl PlainEndpoints {
    pub fn note(&self, endpoint: &str) {
        let address = endpoint.trim_start_matches("http://").trim_end_matches('/');
        if !address.contains("://") {
            self.0.lock().insert(address.to_owned());
        }
    }

    /// Adds a line with the remedy to `failure` if one of the ports expects TLS.
    pub async fn explain(&self, failure: Failure, patience: Duration) -> Failure {
        // A TLS port breaks the connection at once: it neither answers nor keeps silent.
        if failure.text.starts_with("etcdserver: ") || failure == Failure::deadline() {
            return failure;
        }
        match self.remedy(patience).await {
            Some(remedy) => failure.within(|text| format!("{text}\n{remedy}").trim_start().to_owned()),
            None => failure,
        }
    }

    /// Examines the ports noted since the last call, within `patience`.
    pub async fn remedy(&self, patience: Duration) -> Option<String> {
        let addresses = std::mem::take(&mut *self.0.lock());
        let search = async {
            for address in addresses {
                if expects_tls(&address).await.unwrap_or(false) {
                    return Some(address);
                }
            }
            None
        };
        let address = tokio::time::timeout(patience, search).await.ok()??;
        Some(format!(
            "{address} expects TLS: use --endpoints=https://{address} with --cacert, and with --cert and --key if it asks for a client certificate"
        ))
    }
}

/// Sends no credentials and no request, so the server's certificate need not be verified.
async fn expects_tls(address: &str) -> io::Result<bool> {
    let mut plain = TcpStream::connect(address).await?;
    plain.write_all(HTTP2_GREETING).await?;
    // An HTTP/2 server answers with a short frame, whose length begins with a zero.
    if matches!(plain.read_u8().await, Ok(0)) {
        return Ok(false);
    }
    let connector = TlsConnector::from(Arc::new(balsa_base::tls_client::anonymous(tls::anyone())));
    let stream = TcpStream::connect(address).await?;
    Ok(match connector.connect(stream.peer_addr()?.ip().into(), stream).await {
        Ok(_) => true,
        Err(error) => matches!(error.downcast(), Ok(rustls::Error::AlertReceived(_))),
    })
}

/// Refuses a file for `--cert` or `--cacert` that holds no certificate.
pub fn check_certificate(flag: &str, path: &Path, pem: &[u8]) -> Result<(), Failure> {
    let mistake = match (has::<CertificateDer<'_>>(pem), has::<PrivateKeyDer<'_>>(pem)) {
        (true, _) => return Ok(()),
        (false, true) => "holds a private key, which belongs to --key",
        (false, false) => "holds no certificate",
    };
    Err(Failure::bad_args(format!(
        "{flag} {} {mistake}: give {flag} the file with BEGIN CERTIFICATE",
        path.display()
    )))
}

/// Refuses a file for `--key` that holds no private key.
pub fn check_key(path: &Path, pem: &[u8]) -> Result<(), Failure> {
    let mistake = match (has::<PrivateKeyDer<'_>>(pem), has::<CertificateDer<'_>>(pem)) {
        (true, _) => return Ok(()),
        (false, true) => "holds a certificate, which belongs to --cert",
        (false, false) => "holds no unencrypted private key",
    };
    Err(Failure::bad_args(format!(
        "--key {} {mistake}: give --key the file with BEGIN PRIVATE KEY",
        path.display()
    )))
}

fn has<T: PemObject>(pem: &[u8]) -> bool {
    T::pem_slice_iter(pem).next().is_some()
}

//! Certificates as `openssl x509 -req -CA … -CAkey …` makes them, good from 2020 to 2120.

use std::time::Duration;

use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConnection, ServerConnection};

use super::*;

const CA: &[u8] = include_bytes!("../../tests/version_1/ca.crt");
const CA_KEY: &[u8] = include_bytes!("../../tests/version_1/ca.key");
const CLIENT: &[u8] = include_bytes!("../../tests/version_1/client.crt");
const CLIENT_KEY: &[u8] = include_bytes!("../../tests/version_1/client.key");
const ELLIPTIC: &[u8] = include_bytes!("../../tests/version_1/elliptic.crt");
const ELLIPTIC_KEY: &[u8] = include_bytes!("../../tests/version_1/elliptic.key");
const REVOKED: &[u8] = include_bytes!("../../tests/version_1/revoked.crt");
/// By another authority of the same name.
const FORGED: &[u8] = include_bytes!("../../tests/version_1/forged.crt");
const LIST: &[u8] = include_bytes!("../../tests/version_1/list.crl");

const IN_2030: u64 = 1_900_000_000;
const IN_2017: u64 = 1_500_000_000;
const IN_2130: u64 = 5_050_000_000;

fn certificate(pem: &[u8]) -> CertificateDer<'static> {
    CertificateDer::from_pem_slice(pem).expect("a certificate")
}

fn verifier(is_with_list: bool) -> ClientVerifier {
    let mut roots = RootCertStore::empty();
    roots.add(certificate(CA)).expect("an authority");
    let provider = Arc::new(crypto::aws_lc_rs::default_provider());
    let lists = is_with_list.then(|| CertificateRevocationListDer::from_pem_slice(LIST).expect("a list"));
    let authority = Authority { roots: Arc::new(roots), provider, is_mandatory: true };
    authority.verifier(lists.into_iter().collect()).expect("a verifier")
}

fn check(verifier: &ClientVerifier, certificate: &CertificateDer<'_>, at: u64) -> String {
    let now = UnixTime::since_unix_epoch(Duration::from_secs(at));
    match verifier.verify_client_cert(certificate, &[], now) {
        Ok(_) => "good".to_owned(),
        Err(error) => error.to_string(),
    }
}

#[test]
fn version_1_counts_while_signature_dates_and_revocation_are_right() {
    let mut changed = certificate(CLIENT).to_vec();
    let last = changed.len() - 1;
    changed[last] ^= 1;
    let cases = [
        (false, certificate(CLIENT), IN_2030, "good"),
        (false, certificate(ELLIPTIC), IN_2030, "good"),
        (false, certificate(REVOKED), IN_2030, "good"),
        (true, certificate(CLIENT), IN_2030, "good"),
        (true, certificate(REVOKED), IN_2030, "invalid peer certificate: Revoked"),
        (false, certificate(FORGED), IN_2030, "invalid peer certificate: BadSignature"),
        (false, changed.into(), IN_2030, "invalid peer certificate: BadSignature"),
        (false, certificate(CLIENT), IN_2017, "invalid peer certificate: NotValidYet"),
        (false, certificate(CLIENT), IN_2130, "invalid peer certificate: Expired"),
    ];
    for (index, (is_with_list, certificate, at, expected)) in cases.into_iter().enumerate() {
        assert_eq!(check(&verifier(is_with_list), &certificate, at), expected, "case {index}");
    }
}

/// What the server says of a client that shows `cert` and signs with `key`.
fn handshake(
    cert: &[u8],
    key: &[u8],
    version: &'static rustls::SupportedProtocolVersion,
) -> Result<(), Error> {
    let provider = Arc::new(crypto::aws_lc_rs::default_provider());
    let secret =
        |pem| provider.key_provider.load_private_key(PrivateKeyDer::from_pem_slice(pem).expect("a key"));
    let shown = CertifiedKey::new(vec![certificate(cert)], secret(key).expect("usable"));
    let client = rustls::ClientConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&[version])
        .expect("a version")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(crate::unverified::AnyServer::new(&provider)))
        .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(shown)));
    let own = CertifiedKey::new(vec![certificate(CA)], secret(CA_KEY).expect("usable"));
    let server = rustls::ServerConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&[version])
        .expect("a version")
        .with_client_cert_verifier(Arc::new(verifier(true)))
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(own)));
    let name = "localhost".try_into().expect("a name");
    let mut client = ClientConnection::new(Arc::new(client), name).expect("a client");
    let mut server = ServerConnection::new(Arc::new(server)).expect("a server");
    let mut wire = Vec::new();
    while client.is_handshaking() || server.is_handshaking() {
        wire.clear();
        client.write_tls(&mut wire).expect("memory");
        server.read_tls(&mut wire.as_slice()).expect("memory");
        server.process_new_packets()?;
        wire.clear();
        server.write_tls(&mut wire).expect("memory");
        client.read_tls(&mut wire.as_slice()).expect("memory");
        client.process_new_packets()?;
    }
    Ok(())
}

#[test]
fn the_client_must_hold_the_key_of_its_certificate() {
    for version in [&rustls::version::TLS12, &rustls::version::TLS13] {
        assert_eq!(handshake(CLIENT, CLIENT_KEY, version), Ok(()), "{version:?}");
        assert_eq!(handshake(ELLIPTIC, ELLIPTIC_KEY, version), Ok(()), "{version:?}");
        assert!(handshake(REVOKED, ELLIPTIC_KEY, version).is_err(), "{version:?}");
        assert!(handshake(ELLIPTIC, CLIENT_KEY, version).is_err(), "{version:?}");
    }
}

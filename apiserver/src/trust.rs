//! Verifies webhooks and aggregated API servers against a `caBundle`.

use std::sync::Arc;

use balsa_base::server_cert;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::RootCertStore;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

/// `bundle` is PEM in base64, as objects have it. Empty: those count that the machine trusts.
pub fn verifier(bundle: &str) -> Result<Arc<dyn ServerCertVerifier>, String> {
    let pem = (!bundle.is_empty()).then(|| STANDARD.decode(bundle)).transpose();
    of_pem(pem.map_err(|error| unusable(&error))?.as_deref())
}

fn unusable(why: &dyn std::fmt::Display) -> String {
    format!("unable to load root certificates: {why}")
}

pub(crate) fn of_pem(pem: Option<&[u8]>) -> Result<Arc<dyn ServerCertVerifier>, String> {
    let mut roots = RootCertStore::empty();
    if let Some(pem) = pem {
        for certificate in CertificateDer::pem_slice_iter(pem) {
            let certificate = certificate.map_err(|error| unusable(&error))?;
            roots.add(certificate).map_err(|error| unusable(&error))?;
        }
    } else {
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    }
    if roots.is_empty() {
        return Err(unusable(&"no root trust anchors were provided"));
    }
    Ok(server_cert::verifier(roots))
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, SystemTime};

    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
    use rustls::pki_types::{ServerName, UnixTime};

    use super::*;

    #[test]
    fn a_server_may_be_its_own_authority() {
        let mut params = CertificateParams::new(vec!["api.a.svc".to_owned()]).expect("a name");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_before = (SystemTime::now() - Duration::from_secs(60)).into();
        params.not_after = (SystemTime::now() + Duration::from_secs(60)).into();
        let own = params.self_signed(&KeyPair::generate().expect("a key")).expect("a certificate");
        let other = params.self_signed(&KeyPair::generate().expect("a key")).expect("a certificate");
        let verifier = verifier(&STANDARD.encode(own.pem())).expect("a bundle");
        let verify = |shown: &rcgen::Certificate, name: &'static str, seconds: u64| {
            let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).expect("after 1970");
            let now = UnixTime::since_unix_epoch(now + Duration::from_secs(seconds));
            let name = ServerName::try_from(name).expect("a name");
            verifier.verify_server_cert(shown.der(), &[], &name, &[], now).is_ok()
        };
        assert!(verify(&own, "api.a.svc", 0));
        assert!(!verify(&own, "api.b.svc", 0), "another name");
        assert!(!verify(&own, "api.a.svc", 3600), "it has expired");
        assert!(!verify(&other, "api.a.svc", 0), "another certificate of the same name");
    }
}

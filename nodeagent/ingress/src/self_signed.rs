//! Makes the certificate for the hosts of Ingresses that have none.

use std::sync::Arc;

use balsa_base::certified_key::certified_key;
use rcgen::{CertificateParams, DnType, KeyPair};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::sign::CertifiedKey;

/// Its key is never stored, and it is valid for no real name, so a client that trusts it gains nothing else.
pub fn certificate() -> Arc<CertifiedKey> {
    let key = KeyPair::generate().expect("the system has random numbers");
    let mut params = CertificateParams::new(["ingress.invalid".to_owned()]).expect("the name is ASCII");
    params.distinguished_name.push(DnType::CommonName, "Balsa Ingress Default Certificate");
    let leaf = params.self_signed(&key).expect("the parameters are valid");
    let pair = certified_key(vec![leaf.der().clone()], PrivatePkcs8KeyDer::from(key.serialize_der()).into());
    Arc::new(pair.expect("the certificate was made for this key"))
}

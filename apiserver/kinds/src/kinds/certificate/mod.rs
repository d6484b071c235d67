//! `certificates.k8s.io/v1beta1`: the trust anchors of signers, and the certificates that nodes request for pods.
//!
//! The bounds in these files are stock's, and part of the API. The rights on signers are checked in `authz/signer.rs`.

mod pod_key;
pub(super) mod pod_request;
mod pod_status;
pub(super) mod trust_bundle;

use balsa_machinery::names;
use x509_parser::prelude::{FromDer, X509Certificate};

use super::bounds::{LABEL_BYTES, SUBDOMAIN_BYTES};
use super::cursor::{Cursor, NameRule};

/// The type of PEM blocks that hold a certificate.
const CERTIFICATE: &str = "CERTIFICATE";
/// Room for `domain/namespace.name`.
const SIGNER_BYTES: usize = 2 * SUBDOMAIN_BYTES + LABEL_BYTES + 2;

pub(super) fn signer_name(name: Cursor) {
    if !name.required() {
        return;
    }
    let Some((domain, path)) = name.text().split_once('/').filter(|(_, path)| !path.contains('/')) else {
        return name
            .invalid("must be a fully qualified domain and path of the form 'example.com/signer-name'");
    };
    name.at_most_bytes(SIGNER_BYTES);
    if domain.len() > SUBDOMAIN_BYTES {
        name.too_long(SUBDOMAIN_BYTES);
    }
    if !domain.contains('.') {
        name.invalid_as(domain, "should be a domain with at least two segments separated by dots");
    }
    for (part, rule) in [(domain, names::dns_label as NameRule), (path, names::dns_subdomain)] {
        if let Some((label, why)) = part.split('.').find_map(|label| Some((label, rule(label).pop()?))) {
            name.invalid_as(part, format!("validating label {label:?}: {why}"));
        }
    }
}

/// Checks the `status.certificate` of a signing request: one or more PEM certificates, and no other block.
pub(super) fn check_issued(pem: &[u8]) -> Result<(), String> {
    let blocks = pem::parse_many(pem).unwrap_or_default();
    if blocks.is_empty() {
        return Err("must contain at least one CERTIFICATE PEM block".to_owned());
    }
    for block in &blocks {
        if block.tag() != CERTIFICATE {
            return Err(format!("only CERTIFICATE PEM blocks are allowed, found {:?}", block.tag()));
        }
        if block.headers().iter().next().is_some() {
            return Err("no PEM block headers are permitted".to_owned());
        }
        certificate(block).ok_or("x509: malformed certificate")?;
    }
    Ok(())
}

fn certificate(block: &pem::Pem) -> Option<X509Certificate<'_>> {
    whole(X509Certificate::from_der(block.contents()))
}

/// The result of a DER parser, unless bytes are left over.
fn whole<T, E>(parsed: Result<(&[u8], T), E>) -> Option<T> {
    parsed.ok().and_then(|(rest, value)| rest.is_empty().then_some(value))
}

//! The public key of a PodCertificateRequest, and the proof that the requester holds its private key.
//!
//! The key comes in a self-signed PKCS#10 request or, in the deprecated form, beside a signature of the pod's UID.

use aws_lc_rs::signature::{self, UnparsedPublicKey, VerificationAlgorithm};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use x509_parser::oid_registry::{OID_EC_P256, OID_NIST_EC_P384, OID_NIST_EC_P521, OID_SIG_ED25519};
use x509_parser::prelude::{FromDer, SubjectPublicKeyInfo, X509CertificationRequest};
use x509_parser::public_key::PublicKey;

use super::whole;
use crate::kinds::cursor::Cursor;
use crate::walk::remove;

const STUB: &str = "stubPKCS10Request";
const KEY: &str = "pkixPublicKey";
const PROOF: &str = "proofOfPossession";
/// The bound of each of the three, decoded.
const FIELD_BYTES: usize = 10 * 1024;

/// The algorithms that a type of key may sign a stub with. The first one is that of the deprecated proof.
type Algorithms = &'static [&'static dyn VerificationAlgorithm];

static ED25519: Algorithms = &[&signature::ED25519];
static P256: Algorithms = &[
    &signature::ECDSA_P256_SHA256_ASN1,
    &signature::ECDSA_P256_SHA384_ASN1,
    &signature::ECDSA_P256_SHA512_ASN1,
];
static P384: Algorithms = &[
    &signature::ECDSA_P384_SHA256_ASN1,
    &signature::ECDSA_P384_SHA384_ASN1,
    &signature::ECDSA_P384_SHA512_ASN1,
];
static P521: Algorithms = &[
    &signature::ECDSA_P521_SHA256_ASN1,
    &signature::ECDSA_P521_SHA384_ASN1,
    &signature::ECDSA_P521_SHA512_ASN1,
];
static RSA: Algorithms = &[
    &signature::RSA_PSS_2048_8192_SHA256,
    &signature::RSA_PSS_2048_8192_SHA384,
    &signature::RSA_PSS_2048_8192_SHA512,
    &signature::RSA_PKCS1_2048_8192_SHA256,
    &signature::RSA_PKCS1_2048_8192_SHA384,
    &signature::RSA_PKCS1_2048_8192_SHA512,
];

/// Typed clients write the unused form as nulls or empty texts, which must not count as a change of the spec.
pub(super) fn drop_empty(spec: &mut Value) {
    for field in [STUB, KEY, PROOF] {
        if spec[field].as_str().is_none_or(str::is_empty) {
            remove(spec, field);
        }
    }
}

pub(super) fn validate(spec: Cursor) {
    let fields = [STUB, KEY, PROOF].map(|field| spec.at(field));
    if let Some(long) = fields.iter().find(|field| decoded(**field).len() > FIELD_BYTES) {
        return long.too_long(FIELD_BYTES);
    }
    match fields.map(|field| field.is_set()) {
        [true, false, false] => stub(spec.at(STUB)),
        [false, true, true] => key_and_proof(spec),
        _ => spec.invalid_whole(
            "exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be set",
        ),
    }
}

/// Whether this is the key that the spec asks a certificate for.
pub(super) fn is_requested(spec: Cursor, key: &SubjectPublicKeyInfo) -> bool {
    match whole(X509CertificationRequest::from_der(&decoded(spec.at(STUB)))) {
        Some(request) => request.certification_request_info.subject_pki.raw == key.raw,
        None => decoded(spec.at(KEY)) == key.raw,
    }
}

fn decoded(field: Cursor) -> Vec<u8> {
    STANDARD.decode(field.text()).unwrap_or_default()
}

fn stub(field: Cursor) {
    let der = decoded(field);
    let Some(request) = whole(X509CertificationRequest::from_der(&der)) else {
        return field.invalid_whole("must be a valid PKCS#10 CSR");
    };
    let signed = &request.certification_request_info;
    match algorithms(&signed.subject_pki) {
        Ok(any) if verifies(any, &signed.subject_pki, signed.raw, &request.signature_value.data) => {}
        Ok(_) => field.invalid_whole("invalid signature"),
        Err(why) => field.invalid_whole(why),
    }
}

fn key_and_proof(spec: Cursor) {
    let (der, proof) = (decoded(spec.at(KEY)), decoded(spec.at(PROOF)));
    let Some(key) = whole(SubjectPublicKeyInfo::from_der(&der)) else {
        return spec.at(KEY).invalid("must be a valid PKIX-serialized public key");
    };
    match algorithms(&key) {
        Ok(any) if verifies(&any[..1], &key, spec.text_of("podUID").as_bytes(), &proof) => {}
        Ok(_) => spec.at(PROOF).invalid_whole("could not verify proof-of-possession signature"),
        Err(why) => spec.at(KEY).invalid_whole(why),
    }
}

fn algorithms(key: &SubjectPublicKeyInfo) -> Result<Algorithms, &'static str> {
    match key.parsed() {
        Ok(PublicKey::RSA(rsa)) => match rsa.modulus.iter().skip_while(|byte| **byte == 0).count() * 8 {
            3072 | 4096 => Ok(RSA),
            _ => Err("RSA keys must have modulus size 3072 or 4096"),
        },
        Ok(PublicKey::EC(_)) => match key.algorithm.parameters.as_ref().and_then(|curve| curve.as_oid().ok())
        {
            Some(curve) if curve == OID_EC_P256 => Ok(P256),
            Some(curve) if curve == OID_NIST_EC_P384 => Ok(P384),
            Some(curve) if curve == OID_NIST_EC_P521 => Ok(P521),
            _ => Err("elliptic public keys must use curve P256, P384, or P521"),
        },
        _ if key.algorithm.algorithm == OID_SIG_ED25519 => Ok(ED25519),
        _ => Err("unknown public key type; supported types are Ed25519, ECDSA, and RSA"),
    }
}

fn verifies(algorithms: Algorithms, key: &SubjectPublicKeyInfo, message: &[u8], signature: &[u8]) -> bool {
    let key = &key.subject_public_key.data;
    algorithms
        .iter()
        .any(|algorithm| UnparsedPublicKey::new(*algorithm, key).verify(message, signature).is_ok())
}

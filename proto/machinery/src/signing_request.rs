//! Parses the PKCS#10 request (RFC 2986) in `spec.request` of a CertificateSigningRequest.
//!
//! Validation, admission, the approver and the signer all call [`SigningRequest::parse`], so the subject that is checked is the
//! subject that is signed. As in kube-apiserver, only the first PEM block counts. A damaged first block is an error and is
//! never skipped, since PEM parsers disagree on which block comes next.

use aws_lc_rs::signature::{self, UnparsedPublicKey, VerificationAlgorithm};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use x509_parser::asn1_rs::Tag;
use x509_parser::oid_registry::{
    OID_EC_P256, OID_KEY_TYPE_EC_PUBLIC_KEY, OID_NIST_EC_P384, OID_NIST_EC_P521, OID_PKCS1_RSAENCRYPTION,
    OID_SIG_ED25519,
};
use x509_parser::prelude::{FromDer, GeneralName, ParsedExtension, X509CertificationRequest};
use x509_parser::x509::{AttributeTypeAndValue, SubjectPublicKeyInfo};

/// Tags of `GeneralName` (RFC 5280 §4.2.1.6).
pub const EMAIL: u64 = 1;
pub const DNS: u64 = 2;
pub const URI: u64 = 6;
pub const IP: u64 = 7;

/// A request whose signature has been verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SigningRequest {
    pub subject_der: Vec<u8>,
    pub public_key_der: Vec<u8>,
    pub common_names: Vec<String>,
    /// They become the groups of a client certificate.
    pub organizations: Vec<String>,
    /// Tag and content of each DNS, IP, e-mail and URI name. All other requested extensions are dropped.
    pub alternative_names: Vec<(u64, Vec<u8>)>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("PEM block type must be CERTIFICATE REQUEST")]
    Pem,
    #[error("the PEM block is not a PKCS#10 request")]
    Syntax,
    #[error("the common name and the organizations of the subject must be text")]
    Subject,
    #[error("the key must be RSA, Ed25519, or ECDSA with P-256, P-384 or P-521")]
    KeyType,
    #[error("the signature of the request does not match its public key")]
    Signature,
}

impl SigningRequest {
    pub fn parse(pem: &[u8]) -> Result<SigningRequest, Error> {
        let der = first_block(pem).ok_or(Error::Pem)?;
        let Ok(([], request)) = X509CertificationRequest::from_der(&der) else { return Err(Error::Syntax) };
        verify(&request)?;
        let info = &request.certification_request_info;
        let extensions = request.requested_extensions().into_iter().flatten();
        let names = extensions.flat_map(|extension| match extension {
            ParsedExtension::SubjectAlternativeName(names) => names.general_names.as_slice(),
            _ => &[],
        });
        Ok(SigningRequest {
            subject_der: info.subject.as_raw().to_vec(),
            public_key_der: info.subject_pki.raw.to_vec(),
            common_names: info.subject.iter_common_name().map(text).collect::<Result<_, _>>()?,
            organizations: info.subject.iter_organization().map(text).collect::<Result<_, _>>()?,
            alternative_names: names.filter_map(tagged).collect(),
        })
    }

    /// Parses the field as JSON carries it.
    pub fn from_base64(field: &str) -> Result<SigningRequest, Error> {
        SigningRequest::parse(&decode(field).ok_or(Error::Pem)?)
    }
}

/// The content of the first PEM block, if that block is a well-formed request.
fn first_block(pem: &[u8]) -> Option<Vec<u8>> {
    let pem = String::from_utf8_lossy(pem);
    let (before, block) = pem.split_once("-----BEGIN")?;
    let (content, _) =
        block.strip_prefix(" CERTIFICATE REQUEST-----")?.split_once("\n-----END CERTIFICATE REQUEST-----")?;
    let has_own_line = (before.is_empty() || before.ends_with('\n'))
        && content.trim_start_matches([' ', '\t', '\r']).starts_with('\n');
    decode(content).filter(|_| has_own_line)
}

fn decode(base64: &str) -> Option<Vec<u8>> {
    STANDARD.decode(base64.split_ascii_whitespace().collect::<String>()).ok()
}

/// The signature only proves possession of the key, so any algorithm that fits the key is accepted.
fn verify(request: &X509CertificationRequest<'_>) -> Result<(), Error> {
    let info = &request.certification_request_info;
    let verifies = |algorithm: &&'static dyn VerificationAlgorithm| {
        let key = UnparsedPublicKey::new(*algorithm, &info.subject_pki.subject_public_key.data);
        key.verify(info.raw, &request.signature_value.data).is_ok()
    };
    let algorithms = algorithms(&info.subject_pki).ok_or(Error::KeyType)?;
    if algorithms.iter().any(verifies) { Ok(()) } else { Err(Error::Signature) }
}

fn algorithms(key: &SubjectPublicKeyInfo<'_>) -> Option<Vec<&'static dyn VerificationAlgorithm>> {
    let key_type = &key.algorithm.algorithm;
    let curve = key.algorithm.parameters.as_ref().and_then(|curve| curve.as_oid().ok());
    Some(match curve.filter(|_| *key_type == OID_KEY_TYPE_EC_PUBLIC_KEY) {
        Some(curve) if curve == OID_EC_P256 => vec![
            &signature::ECDSA_P256_SHA256_ASN1,
            &signature::ECDSA_P256_SHA384_ASN1,
            &signature::ECDSA_P256_SHA512_ASN1,
        ],
        Some(curve) if curve == OID_NIST_EC_P384 => vec![
            &signature::ECDSA_P384_SHA384_ASN1,
            &signature::ECDSA_P384_SHA256_ASN1,
            &signature::ECDSA_P384_SHA512_ASN1,
        ],
        Some(curve) if curve == OID_NIST_EC_P521 => vec![
            &signature::ECDSA_P521_SHA512_ASN1,
            &signature::ECDSA_P521_SHA384_ASN1,
            &signature::ECDSA_P521_SHA256_ASN1,
        ],
        None if *key_type == OID_SIG_ED25519 => vec![&signature::ED25519],
        None if *key_type == OID_PKCS1_RSAENCRYPTION => vec![
            &signature::RSA_PKCS1_1024_8192_SHA256_FOR_LEGACY_USE_ONLY,
            &signature::RSA_PKCS1_2048_8192_SHA384,
            &signature::RSA_PKCS1_1024_8192_SHA512_FOR_LEGACY_USE_ONLY,
            &signature::RSA_PKCS1_1024_8192_SHA1_FOR_LEGACY_USE_ONLY,
            &signature::RSA_PSS_2048_8192_SHA256,
            &signature::RSA_PSS_2048_8192_SHA384,
            &signature::RSA_PSS_2048_8192_SHA512,
        ],
        _ => return None,
    })
}

/// Decodes every string type that Go decodes: a server in Go would see `system:masters` in a BMPString too.
fn text(part: &AttributeTypeAndValue<'_>) -> Result<String, Error> {
    let bytes = part.as_slice();
    match part.attr_value().tag() {
        Tag::BmpString if bytes.len().is_multiple_of(2) => {
            let units: Vec<u16> =
                bytes.chunks(2).map(|pair| u16::from_be_bytes([pair[0], pair[1]])).collect();
            let text = String::from_utf16(&units).map_err(|_| Error::Subject)?;
            Ok(text.trim_end_matches('\0').to_owned())
        }
        Tag::T61String => Ok(bytes.iter().copied().map(char::from).collect()),
        _ => part.as_str().map(str::to_owned).map_err(|_| Error::Subject),
    }
}

fn tagged(name: &GeneralName<'_>) -> Option<(u64, Vec<u8>)> {
    match *name {
        GeneralName::RFC822Name(text) => Some((EMAIL, text.into())),
        GeneralName::DNSName(text) => Some((DNS, text.into())),
        GeneralName::URI(text) => Some((URI, text.into())),
        GeneralName::IPAddress(octets) => Some((IP, octets.into())),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `O=team, O=ops, CN=ann` and `DNS:a.example`, with a P-521 key.
    const ANN: &str = "\
-----BEGIN CERTIFICATE REQUEST-----
MIIBlDCB9wIBADArMQ0wCwYDVQQKDAR0ZWFtMQwwCgYDVQQKDANvcHMxDDAKBgNV
BAMMA2FubjCBmzAQBgcqhkjOPQIBBgUrgQQAIwOBhgAEAPA7GZUlxv7MrOo0UdCl
ykC83Vt/ktTJTWWdmhPPISoFH5hfBATLtqGyMoxq2KXpahspJB1b0h6M7Kaoh3tG
7KyiAAP1gudtQlw/JAWRC9awAgJ5B3NAfg19oN00fgLbJPxtGbjD5OULvb5XHAQE
oHrC8kGb36n+7fd0Qmn29+IsC0s3oCcwJQYJKoZIhvcNAQkOMRgwFjAUBgNVHREE
DTALgglhLmV4YW1wbGUwCgYIKoZIzj0EAwQDgYsAMIGHAkIBSgd2ukOkkIMZf7jE
qNgQCP1EJinx9jWrsYeZULy57Vsyh/8x3AdVIhcmtsyPcjdz/UbS7/TNL1O8Ob2t
EgmoT5wCQR1ZcJCDGasbkRU8OwexRDY+T32WYUh1K2+Nm+vuu9V44DyiRzAqnxtY
Vizao8C8sOag5Ajs4tqXrd1MayPULAtg
-----END CERTIFICATE REQUEST-----
";

    /// `O=system:masters, CN=bob` in BMPStrings, with an Ed25519 key.
    const BOB: &str = "\
-----BEGIN CERTIFICATE REQUEST-----
MIG3MGsCAQAwODElMCMGA1UECh4cAHMAeQBzAHQAZQBtADoAbQBhAHMAdABlAHIA
czEPMA0GA1UEAx4GAGIAbwBiMCowBQYDK2VwAyEAIkb2kzOByJ9jM4KBzt/jXOH0
rb3vxA4D5mWET6pVztSgADAFBgMrZXADQQDFGSqQIBx+aweFbnjCdnggUgXfEFnN
bmKO9/LUog5nbl7e/OpBGbvkZ2X/X0QTW8fp2ZE1sEPcMoHvaghe/cUH
-----END CERTIFICATE REQUEST-----
";

    fn groups(pem: &str) -> Result<String, Error> {
        SigningRequest::parse(pem.as_bytes()).map(|request| request.organizations.join(" "))
    }

    #[test]
    fn only_the_first_block_counts_and_it_is_never_skipped() {
        for pem in [format!("{ANN}{BOB}"), format!("a comment\n{ANN}"), ANN.replace('\n', "\r\n")] {
            assert_eq!(groups(&pem).as_deref(), Ok("team ops"), "{pem}");
        }
        assert_eq!(groups(&format!("{BOB}{ANN}")).as_deref(), Ok("system:masters"));
        for first in [
            BOB.replace("CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST"),
            BOB.replace("END CERTIFICATE REQUEST", "END CERTIFICATE"),
            BOB.replacen("-----\n", "-----\n!", 1),
            format!("x\r{BOB}"),
            format!("{}\n", BOB.replace('\n', "\r")),
        ] {
            assert_eq!(groups(&format!("{first}{ANN}")), Err(Error::Pem), "{first}");
        }
    }

    #[test]
    fn the_signature_covers_all_that_is_returned() {
        let request = SigningRequest::from_base64(&STANDARD.encode(ANN)).unwrap();
        assert_eq!(request.common_names, ["ann"]);
        assert_eq!(request.alternative_names, [(DNS, b"a.example".to_vec())]);
        let pem = |der: &[u8]| {
            let content = STANDARD.encode(der);
            format!("-----BEGIN CERTIFICATE REQUEST-----\n{content}\n-----END CERTIFICATE REQUEST-----")
        };
        let mut der = first_block(ANN.as_bytes()).unwrap();
        assert_eq!(groups(&pem(&[der.as_slice(), &[0]].concat())), Err(Error::Syntax));
        let at = der.windows(4).position(|bytes| bytes == b"team").unwrap();
        der[at] = b'b';
        assert_eq!(groups(&pem(&der)), Err(Error::Signature));
    }
}

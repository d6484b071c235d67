//! Checks the certificates that Go accepts from a peer and webpki, by which rustls verifies, does not:
//!
//! - X.509 version 1, which `openssl x509 -req` makes;
//! - those with `CA:TRUE`, which `openssl req -x509` makes;
//! - one that is itself in the trusted bundle, without its issuer.
//!
//! Such a certificate must be a trusted root or be signed by one directly, be within its dates, and allow the purpose.
//! Not supported, and so refused: intermediate certificates between it and the root, and roots with name constraints.
//! Source: Go `crypto/x509`, which etcd and Kubernetes verify with (behaviour).

use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{TrustAnchor, UnixTime};
use rustls::{CertificateError, RootCertStore};
use x509_parser::asn1_rs::Any;
use x509_parser::extensions::ParsedExtension;
use x509_parser::prelude::{FromDer, X509Certificate, X509Version};

#[derive(Clone, Copy)]
pub(crate) enum Purpose {
    Client,
    Server,
}

/// The certificate of the peer itself.
pub(crate) struct Leaf<'a> {
    der: &'a [u8],
    pub parsed: X509Certificate<'a>,
}

impl<'a> Leaf<'a> {
    pub fn read(der: &'a [u8]) -> Option<Self> {
        let (rest, parsed) = X509Certificate::from_der(der).ok()?;
        rest.is_empty().then_some(Self { der, parsed })
    }

    pub fn is_version_1(&self) -> bool {
        self.parsed.version() == X509Version::V1 && self.parsed.extensions().is_empty()
    }

    /// Whether it is one of the three kinds that this module is for.
    pub fn is_beyond_webpki(&self, roots: &RootCertStore) -> bool {
        self.is_version_1() || self.parsed.is_ca() || roots.roots.iter().any(|root| self.is_root(root))
    }

    /// Returns the root that vouches for it.
    pub fn verify<'r>(
        &self,
        roots: &'r RootCertStore,
        algorithms: &WebPkiSupportedAlgorithms,
        purpose: Purpose,
        now: UnixTime,
    ) -> Result<&'r TrustAnchor<'static>, CertificateError> {
        self.check_dates(now)?;
        self.check_extensions(purpose)?;
        let signed = Signed::read(self.der).ok_or(CertificateError::BadEncoding)?;
        if self.parsed.tbs_certificate.signature != self.parsed.signature_algorithm {
            return Err(CertificateError::BadEncoding);
        }
        // Name constraints apply to alternative names, which version 1 does not have.
        let usable =
            || roots.roots.iter().filter(|root| root.name_constraints.is_none() || self.is_version_1());
        let issuer = content(self.parsed.issuer().as_raw());
        let mut issuers = usable().filter(|root| Some(root.subject.as_ref()) == issuer).peekable();
        let refusal = match issuers.peek() {
            Some(_) => CertificateError::BadSignature,
            None => CertificateError::UnknownIssuer,
        };
        let signer = issuers.find(|root| signed.is_signed_by(root, algorithms));
        signer.or_else(|| usable().find(|root| self.is_root(root))).ok_or(refusal)
    }

    /// A root is a name and a key. The handshake proves that the peer holds that key, with which it could sign any certificate.
    fn is_root(&self, root: &TrustAnchor<'_>) -> bool {
        content(self.parsed.subject().as_raw()) == Some(root.subject.as_ref())
            && content(self.parsed.public_key().raw) == Some(root.subject_public_key_info.as_ref())
    }

    fn check_dates(&self, now: UnixTime) -> Result<(), CertificateError> {
        let (now, validity) = (i64::try_from(now.as_secs()).unwrap_or(i64::MAX), self.parsed.validity());
        if now < validity.not_before.timestamp() {
            return Err(CertificateError::NotValidYet);
        }
        if now > validity.not_after.timestamp() {
            return Err(CertificateError::Expired);
        }
        Ok(())
    }

    fn check_extensions(&self, purpose: Purpose) -> Result<(), CertificateError> {
        for extension in self.parsed.extensions() {
            match extension.parsed_extension() {
                ParsedExtension::ExtendedKeyUsage(usage) => {
                    let is_named = match purpose {
                        Purpose::Client => usage.client_auth,
                        Purpose::Server => usage.server_auth,
                    };
                    if !is_named && !usage.any {
                        return Err(CertificateError::InvalidPurpose);
                    }
                }
                ParsedExtension::ParseError { .. } => return Err(CertificateError::BadEncoding),
                ParsedExtension::BasicConstraints(_)
                | ParsedExtension::KeyUsage(_)
                | ParsedExtension::SubjectAlternativeName(_) => {}
                _ if extension.critical => return Err(CertificateError::UnhandledCriticalExtension),
                _ => {}
            }
        }
        Ok(())
    }
}

/// Trust anchors hold names and keys without their tag and length.
fn content(der: &[u8]) -> Option<&[u8]> {
    Element::read(der).map(|element| element.content)
}

/// One value of DER.
struct Element<'a> {
    /// With tag and length.
    whole: &'a [u8],
    content: &'a [u8],
    /// What follows it.
    rest: &'a [u8],
}

impl<'a> Element<'a> {
    fn read(input: &'a [u8]) -> Option<Element<'a>> {
        let (rest, any) = Any::from_der(input).ok()?;
        Some(Element { whole: &input[..input.len() - rest.len()], content: any.data, rest })
    }

    /// The bits of a BIT STRING of whole octets.
    fn bits(&self) -> Option<&'a [u8]> {
        self.content.split_first().filter(|(unused, _)| **unused == 0).map(|(_, bits)| bits)
    }
}

/// The three parts of a certificate or revocation list: what is signed, how, and the signature.
pub(crate) struct Signed<'a> {
    body: &'a [u8],
    algorithm: &'a [u8],
    signature: &'a [u8],
}

impl<'a> Signed<'a> {
    pub fn read(der: &'a [u8]) -> Option<Signed<'a>> {
        let body = Element::read(Element::read(der)?.content)?;
        let algorithm = Element::read(body.rest)?;
        let signature = Element::read(algorithm.rest)?.bits()?;
        Some(Signed { body: body.whole, algorithm: algorithm.content, signature })
    }

    pub fn is_signed_by(&self, authority: &TrustAnchor<'_>, algorithms: &WebPkiSupportedAlgorithms) -> bool {
        let Some(key) = Key::of_content(authority.subject_public_key_info.as_ref()) else { return false };
        let mut fitting = algorithms.all.iter().filter(|algorithm| {
            algorithm.public_key_alg_id().as_ref() == key.algorithm
                && algorithm.signature_alg_id().as_ref() == self.algorithm
        });
        fitting.any(|algorithm| algorithm.verify_signature(key.bits, self.body, self.signature).is_ok())
    }
}

/// A public key and what it is for, as webpki's algorithms name it.
pub(crate) struct Key<'a> {
    pub algorithm: &'a [u8],
    pub bits: &'a [u8],
}

impl<'a> Key<'a> {
    pub fn read(info: &'a [u8]) -> Option<Key<'a>> {
        Key::of_content(Element::read(info)?.content)
    }

    /// Trust anchors hold the info without its tag and length.
    fn of_content(info: &'a [u8]) -> Option<Key<'a>> {
        let algorithm = Element::read(info)?;
        Some(Key { algorithm: algorithm.content, bits: Element::read(algorithm.rest)?.bits()? })
    }
}

#[cfg(test)]
mod lenient_cert_test;

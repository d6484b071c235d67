//! Reads the names and dates of a certificate, and says when it is due for renewal.

use std::net::IpAddr;

use jiff::Timestamp;
use sha2::{Digest, Sha256};
use x509_parser::prelude::{FromDer, GeneralName, Pem, X509Certificate, X509Name};

/// The attribute of a subject that Kubernetes reads as the user's uid.
pub(super) const UID_ATTRIBUTE: [u64; 8] = [1, 3, 6, 1, 4, 1, 57683, 2];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertInfo {
    pub common_name: String,
    pub organizations: Vec<String>,
    /// DNS names and addresses.
    pub sans: Vec<String>,
    pub not_before: Timestamp,
    pub not_after: Timestamp,
    /// SHA-256 of the SubjectPublicKeyInfo in hex, by which kubeadm pins a CA.
    pub key_hash: String,
    /// This certificate alone.
    pub pem: String,
    pub(super) uid: String,
    pub(super) is_ca: bool,
    pub(super) der: Vec<u8>,
    public_key: Vec<u8>,
}

impl CertInfo {
    /// The readable certificates of a bundle, in order.
    pub fn read_all(pem: &str) -> Vec<Self> {
        let blocks = Pem::iter_from_buffer(pem.as_bytes()).map_while(Result::ok);
        blocks.filter_map(|block| Self::from_der(&block.contents)).collect()
    }

    /// The first certificate.
    pub fn read(pem: &str) -> Option<Self> {
        Self::read_all(pem).into_iter().next()
    }

    /// Two thirds of its life have passed at this time.
    pub fn renew_at(&self) -> Timestamp {
        self.not_after - self.not_after.duration_since(self.not_before) / 3
    }

    pub fn is_signed_by(&self, authority: &CertInfo) -> bool {
        let parsed =
            X509Certificate::from_der(&self.der).ok().zip(X509Certificate::from_der(&authority.der).ok());
        parsed.is_some_and(|((_, leaf), (_, ca))| leaf.verify_signature(Some(ca.public_key())).is_ok())
    }

    pub(super) fn holds_key(&self, key: &rcgen::KeyPair) -> bool {
        self.public_key == key.public_key_raw()
    }

    fn from_der(der: &[u8]) -> Option<Self> {
        let (_, certificate) = X509Certificate::from_der(der).ok()?;
        let (subject, validity) = (certificate.subject(), certificate.validity());
        let names = certificate.subject_alternative_name().ok()?;
        let time = |seconds| Timestamp::from_second(seconds).unwrap_or(Timestamp::MAX);
        let lines = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
        Some(Self {
            common_name: subject.iter_common_name().find_map(|part| part.as_str().ok()).unwrap_or("").into(),
            organizations: subject
                .iter_organization()
                .flat_map(|part| part.as_str())
                .map(Into::into)
                .collect(),
            sans: names.iter().flat_map(|found| &found.value.general_names).filter_map(san_text).collect(),
            not_before: time(validity.not_before.timestamp()),
            not_after: time(validity.not_after.timestamp()),
            key_hash: data_encoding::HEXLOWER.encode(&Sha256::digest(certificate.public_key().raw)),
            pem: pem::encode_config(&pem::Pem::new("CERTIFICATE", der), lines),
            uid: uid_in(subject).unwrap_or_default(),
            is_ca: certificate.is_ca(),
            der: der.to_vec(),
            public_key: certificate.public_key().subject_public_key.data.to_vec(),
        })
    }
}

/// Empty if the subject has no uid. `None` if it has several, or an empty one, which upstream refuses too.
pub(crate) fn uid_in(subject: &X509Name<'_>) -> Option<String> {
    let mut uids = subject
        .iter_attributes()
        .filter(|part| part.attr_type().iter().is_some_and(|arcs| arcs.eq(UID_ATTRIBUTE)));
    let Some(first) = uids.next() else { return Some(String::new()) };
    first.as_str().ok().filter(|uid| !uid.is_empty() && uids.next().is_none()).map(str::to_owned)
}

fn san_text(name: &GeneralName<'_>) -> Option<String> {
    match name {
        GeneralName::DNSName(dns) => Some((*dns).to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            Some(v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from)).ok()?.to_string())
        }
        _ => None,
    }
}

//! A certificate authority on disk and the leaves it signs.
//!
//! Keys are EC P-256. The CA and every leaf have distinct subjects: OpenSSL takes a leaf whose subject
//! equals its issuer for self-signed and refuses it.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use balsa_base::atomic_file;
use jiff::Timestamp;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, DnType, ExtendedKeyUsagePurpose,
    IsCa, Issuer, KeyPair, KeyUsagePurpose, PublicKeyData, SanType,
};
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;

use super::cert_info::UID_ATTRIBUTE;
use super::{CertInfo, PkiError, files};

const CA_LIFETIME: Duration = Duration::from_secs(10 * 365 * 24 * 60 * 60);
/// How long a leaf lasts unless told otherwise; kubeadm's value.
pub const DEFAULT_LIFETIME: Duration = Duration::from_secs(365 * 24 * 60 * 60);
/// Clocks of clients may be behind ours. A certificate is backdated by this, or by a tenth of a short life.
const CLOCK_SKEW: Duration = Duration::from_secs(60 * 60);

/// A certificate with its private key, both PEM.
#[derive(Clone)]
pub struct CertKey {
    pub cert_pem: String,
    pub key_pem: String,
}

/// What a leaf is for; decides subject, names and extended key usages.
#[derive(Clone, Debug)]
pub enum Usage {
    Client {
        common_name: String,
        organizations: Vec<String>,
    },
    Server {
        common_name: String,
        sans: Vec<String>,
    },
    /// Both at once, as members of a store are to each other.
    Peer {
        common_name: String,
        sans: Vec<String>,
    },
}

impl Usage {
    fn common_name(&self) -> &str {
        match self {
            Usage::Client { common_name, .. }
            | Usage::Server { common_name, .. }
            | Usage::Peer { common_name, .. } => common_name,
        }
    }

    fn organizations(&self) -> &[String] {
        match self {
            Usage::Client { organizations, .. } => organizations,
            Usage::Server { .. } | Usage::Peer { .. } => &[],
        }
    }

    fn sans(&self) -> &[String] {
        match self {
            Usage::Client { .. } => &[],
            Usage::Server { sans, .. } | Usage::Peer { sans, .. } => sans,
        }
    }

    fn extended(&self) -> Vec<ExtendedKeyUsagePurpose> {
        use ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
        match self {
            Usage::Client { .. } => vec![ClientAuth],
            Usage::Server { .. } => vec![ServerAuth],
            Usage::Peer { .. } => vec![ServerAuth, ClientAuth],
        }
    }
}

pub struct Authority {
    certificate_pem: String,
    /// The certificate of the bundle that belongs to the key.
    signer: CertInfo,
    pub(super) lifetime: Duration,
    uid: Option<String>,
    issuer: Issuer<'static, KeyPair>,
    pub(super) ownership: Ownership,
}

/// Which leaf certificates of a directory may be replaced.
#[derive(Clone)]
pub(super) enum Ownership {
    /// All of them: Balsa made the directory.
    Exclusive,
    /// Only those that the directory's CA has signed and that are not among the `given` files, which flags name.
    Shared { given: Vec<PathBuf> },
}

impl Authority {
    /// Loads the pair, or creates it when neither file is there.
    pub fn ensure(cert_path: &Path, key_path: &Path, common_name: &str) -> Result<Self, PkiError> {
        match (files::read_if_there(cert_path)?, files::read_if_there(key_path)?) {
            (Some(cert_pem), Some(key_pem)) => Self::load(cert_path, cert_pem, key_path, &key_pem),
            (None, None) => Self::create(cert_path, key_path, common_name),
            (Some(_), None) => {
                Err(PkiError::HalfPair { missing: key_path.to_owned(), present: cert_path.to_owned() })
            }
            (None, Some(_)) => {
                Err(PkiError::HalfPair { missing: cert_path.to_owned(), present: key_path.to_owned() })
            }
        }
    }

    /// Loads the pair, and never creates one. The certificate file may be a bundle.
    #[expect(clippy::disallowed_methods, reason = "the server itself never calls it")]
    pub fn open(cert_path: &Path, key_path: &Path) -> Result<Self, PkiError> {
        let read = |path: &Path| {
            std::fs::read_to_string(path).map_err(|source| PkiError::Read { path: path.to_owned(), source })
        };
        Self::load(cert_path, read(cert_path)?, key_path, &read(key_path)?)
    }

    /// Sets how long the leaves last.
    pub fn with_lifetime(self, lifetime: Duration) -> Self {
        Self { lifetime, ..self }
    }

    /// Sets the user's uid that the leaves name.
    pub fn with_uid(self, uid: Option<String>) -> Self {
        Self { uid, ..self }
    }

    pub fn signer(&self) -> &CertInfo {
        &self.signer
    }

    /// Returns a certificate in PEM for the key of a PKCS#10 request. Nothing else of the request is used.
    pub fn sign(&self, request_pem: &str, usage: &Usage) -> Result<String, PkiError> {
        let request = CertificateSigningRequestParams::from_pem(request_pem)
            .map_err(|_| PkiError::Request { subject: usage.common_name().to_owned() })?;
        self.certify(&request.public_key, usage)
    }

    /// The whole bundle.
    pub fn certificate_pem(&self) -> &str {
        &self.certificate_pem
    }

    pub fn issue(&self, usage: &Usage) -> Result<CertKey, PkiError> {
        let key = new_key(usage.common_name())?;
        Ok(CertKey { cert_pem: self.certify(&key, usage)?, key_pem: key.serialize_pem() })
    }

    /// The certificate, in PEM.
    fn certify(&self, key: &impl PublicKeyData, usage: &Usage) -> Result<String, PkiError> {
        let subject = usage.common_name();
        let issue_error = |source| PkiError::Issue { subject: subject.to_owned(), source };
        let count = usage.organizations().len();
        if count > 1 {
            return Err(PkiError::Organizations { subject: subject.to_owned(), count });
        }
        let mut params = CertificateParams::new(usage.sans().to_vec()).map_err(issue_error)?;
        name(&mut params, subject, usage.organizations());
        if let Some(uid) = &self.uid {
            params.distinguished_name.push(DnType::CustomDnType(UID_ATTRIBUTE.to_vec()), uid.as_str());
        }
        set_lifetime(&mut params, self.lifetime);
        // rcgen would derive the serial number from the key, which a renewal keeps.
        params.serial_number = Some(rand::random::<[u8; 16]>().to_vec().into());
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature, KeyUsagePurpose::KeyEncipherment];
        params.extended_key_usages = usage.extended();
        params.use_authority_key_identifier_extension = true;
        Ok(params.signed_by(key, &self.issuer).map_err(issue_error)?.pem())
    }

    /// `<name>.crt` and `<name>.key` in `directory`: reused while good. A certificate that is not, or not there, is issued
    /// anew; a key that is there is never replaced, since others may rely on it.
    pub fn ensure_leaf(&self, directory: &Path, name: &str, usage: &Usage) -> Result<CertKey, PkiError> {
        let cert_path = directory.join(format!("{name}.crt"));
        let key_path = directory.join(format!("{name}.key"));
        let (found_cert, found_key) = (files::read_if_there(&cert_path)?, files::read_if_there(&key_path)?);
        if let Some(cert_pem) = found_cert.clone().filter(|pem| !self.may_replace(&cert_path, pem)) {
            let key_pem = found_key.ok_or(PkiError::HalfPair { missing: key_path, present: cert_path })?;
            return Ok(CertKey { cert_pem, key_pem });
        }
        let usage = &self.keeping_names(usage, found_cert.as_deref());
        let Some(key_pem) = found_key else {
            let issued = self.issue(usage)?;
            files::write_atomically(&key_path, issued.key_pem.as_bytes(), atomic_file::PRIVATE)?;
            files::write_atomically(&cert_path, issued.cert_pem.as_bytes(), atomic_file::PUBLIC)?;
            return Ok(issued);
        };
        let key = read_key(&key_path, &key_pem)?;
        if let Some(cert_pem) = found_cert
            && self.is_good(&cert_pem, &key, usage)
        {
            return Ok(CertKey { cert_pem, key_pem });
        }
        let cert_pem = self.certify(&key, usage)?;
        files::write_atomically(&cert_path, cert_pem.as_bytes(), atomic_file::PUBLIC)?;
        Ok(CertKey { cert_pem, key_pem })
    }

    fn may_replace(&self, path: &Path, pem: &str) -> bool {
        let Ownership::Shared { given } = &self.ownership else { return true };
        !given.iter().any(|other| files::is_same(path, other))
            && CertInfo::read(pem).is_some_and(|found| found.is_signed_by(&self.signer))
    }

    /// In a shared directory, another tool may have put names into a certificate that clients rely on.
    fn keeping_names(&self, usage: &Usage, found_pem: Option<&str>) -> Usage {
        let mut usage = usage.clone();
        if let (Ownership::Shared { .. }, Usage::Server { sans, .. }, Some(found)) =
            (&self.ownership, &mut usage, found_pem.and_then(CertInfo::read))
        {
            sans.extend(found.sans);
            sans.sort();
            sans.dedup();
        }
        usage
    }

    fn load(cert_path: &Path, cert_pem: String, key_path: &Path, key_pem: &str) -> Result<Self, PkiError> {
        let broken_cert = || PkiError::Broken { path: cert_path.to_owned(), what: "certificate" };
        let key = read_key(key_path, key_pem)?;
        let mut bundle = CertInfo::read_all(&cert_pem);
        if bundle.is_empty() {
            return Err(broken_cert());
        }
        bundle.retain(|certificate| certificate.is_ca);
        if bundle.is_empty() {
            return Err(PkiError::Broken { path: cert_path.to_owned(), what: "CA certificate" });
        }
        let Some(signer) = bundle.into_iter().find(|certificate| certificate.holds_key(&key)) else {
            return Err(PkiError::Mismatch { key: key_path.to_owned(), certificate: cert_path.to_owned() });
        };
        if signer.not_after <= Timestamp::now() {
            return Err(PkiError::CaExpired { path: cert_path.to_owned() });
        }
        let issuer = Issuer::from_ca_cert_der(&signer.der.clone().into(), key).map_err(|_| broken_cert())?;
        Ok(Self {
            certificate_pem: cert_pem,
            signer,
            lifetime: DEFAULT_LIFETIME,
            uid: None,
            issuer,
            ownership: Ownership::Exclusive,
        })
    }

    fn create(cert_path: &Path, key_path: &Path, common_name: &str) -> Result<Self, PkiError> {
        let CertKey { cert_pem, key_pem } = Self::generate(common_name)?;
        // The key goes first: a certificate without its key could never be repaired.
        files::write_private(key_path, &key_pem)?;
        files::write_public(cert_path, &cert_pem)?;
        Self::load(cert_path, cert_pem, key_path, &key_pem)
    }

    /// Makes the certificate and key of a new authority, in memory.
    pub fn generate(common_name: &str) -> Result<CertKey, PkiError> {
        let issue_error = |source| PkiError::Issue { subject: common_name.to_owned(), source };
        let key = new_key(common_name)?;
        let mut params = CertificateParams::default();
        name(&mut params, common_name, &[]);
        set_lifetime(&mut params, CA_LIFETIME);
        // The clock may be ahead at a first boot, and a CA is not renewed when it is corrected.
        params.not_before = SystemTime::UNIX_EPOCH.into();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![
            KeyUsagePurpose::DigitalSignature,
            KeyUsagePurpose::KeyEncipherment,
            KeyUsagePurpose::KeyCertSign,
        ];
        params.subject_alt_names = vec![SanType::DnsName(common_name.try_into().map_err(issue_error)?)];
        let certificate = params.self_signed(&key).map_err(issue_error)?;
        Ok(CertKey { cert_pem: certificate.pem(), key_pem: key.serialize_pem() })
    }

    fn is_good(&self, cert_pem: &str, key: &KeyPair, usage: &Usage) -> bool {
        CertInfo::read(cert_pem).is_some_and(|certificate| {
            certificate.holds_key(key)
                && certificate.is_signed_by(&self.signer)
                && (certificate.not_before..certificate.renew_at()).contains(&Timestamp::now())
                && certificate.common_name == usage.common_name()
                && self.uid.as_ref().is_none_or(|uid| *uid == certificate.uid)
                && certificate.organizations == usage.organizations()
                && usage.sans().iter().all(|san| certificate.sans.contains(san))
        })
    }
}

/// The first private key of a file; others of its sections, such as the parameters that openssl writes, are passed over.
pub fn read_key(path: &Path, pem: &str) -> Result<KeyPair, PkiError> {
    let key = PrivateKeyDer::from_pem_slice(pem.as_bytes()).ok();
    let key = key.and_then(|key| KeyPair::try_from(&key).ok());
    key.ok_or_else(|| PkiError::Broken { path: path.to_owned(), what: "private key" })
}

pub fn new_key(subject: &str) -> Result<KeyPair, PkiError> {
    KeyPair::generate().map_err(|source| PkiError::Issue { subject: subject.to_owned(), source })
}

fn name(params: &mut CertificateParams, common_name: &str, organizations: &[String]) {
    let mut subject = rcgen::DistinguishedName::new();
    for organization in organizations {
        subject.push(DnType::OrganizationName, organization.as_str());
    }
    subject.push(DnType::CommonName, common_name);
    params.distinguished_name = subject;
}

fn set_lifetime(params: &mut CertificateParams, lifetime: Duration) {
    let now = SystemTime::now();
    params.not_before = (now - CLOCK_SKEW.min(lifetime / 10)).into();
    params.not_after = (now + lifetime).into();
}

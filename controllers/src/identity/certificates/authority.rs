//! Issues X.509 certificates (RFC 5280 §4.1).
//!
//! The DER is written here because rcgen keeps one value per attribute of a subject, and a user has one `O` for each group.

use std::time::Duration;

use balsa_controller_runtime::reconcile::world::settings::Files;
use base64::prelude::{BASE64_STANDARD, Engine};
use jiff::Timestamp;
use rcgen::{KeyPair, SigningKey};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::prelude::{ParsedExtension, parse_x509_certificate};
use yasna::models::{ObjectIdentifier, TaggedDerValue};
use yasna::{DERWriter, DERWriterSeq, Tag, construct_der, tags};

use super::request::Request;

/// A certificate is valid this long before it is issued, for clocks that are behind.
const BACKDATE: Duration = Duration::from_secs(300);
/// The backdating counts towards a lifetime from this length on (stock: the same).
const LONG_LIVED: Duration = Duration::from_secs(8 * 3600);

/// Bits of the key usage extension.
const KEY_USAGES: [(&str, usize); 10] = [
    ("signing", 0),
    ("digital signature", 0),
    ("content commitment", 1),
    ("key encipherment", 2),
    ("data encipherment", 3),
    ("key agreement", 4),
    ("cert sign", 5),
    ("crl sign", 6),
    ("encipher only", 7),
    ("decipher only", 8),
];
const PURPOSES: [(&str, &[u64]); 13] = [
    ("any", &[2, 5, 29, 37, 0]),
    ("server auth", &[1, 3, 6, 1, 5, 5, 7, 3, 1]),
    ("client auth", &[1, 3, 6, 1, 5, 5, 7, 3, 2]),
    ("code signing", &[1, 3, 6, 1, 5, 5, 7, 3, 3]),
    ("email protection", &[1, 3, 6, 1, 5, 5, 7, 3, 4]),
    ("s/mime", &[1, 3, 6, 1, 5, 5, 7, 3, 4]),
    ("ipsec end system", &[1, 3, 6, 1, 5, 5, 7, 3, 5]),
    ("ipsec tunnel", &[1, 3, 6, 1, 5, 5, 7, 3, 6]),
    ("ipsec user", &[1, 3, 6, 1, 5, 5, 7, 3, 7]),
    ("timestamping", &[1, 3, 6, 1, 5, 5, 7, 3, 8]),
    ("ocsp signing", &[1, 3, 6, 1, 5, 5, 7, 3, 9]),
    ("microsoft sgc", &[1, 3, 6, 1, 4, 1, 311, 10, 3, 3]),
    ("netscape sgc", &[2, 16, 840, 1, 113_730, 4, 1]),
];

/// Extensions, as arcs below 2.5.29.
const KEY_USAGE: u64 = 15;
const ALTERNATIVE_NAMES: u64 = 17;
const BASIC_CONSTRAINTS: u64 = 19;
const AUTHORITY_KEY_ID: u64 = 35;
const EXTENDED_KEY_USAGE: u64 = 37;

pub struct Authority {
    key: KeyPair,
    algorithm_der: Vec<u8>,
    subject_der: Vec<u8>,
    key_id: Option<Vec<u8>>,
    not_after: Timestamp,
}

impl Authority {
    pub fn load(files: &Files) -> Result<Self, String> {
        let no_cert = |cause: String| format!("{} gives no certificate in PEM: {cause}", files.cert);
        let no_key = |cause: String| format!("{} gives no private key in PEM: {cause}", files.key);
        let bundle: Vec<_> = CertificateDer::pem_file_iter(&files.cert)
            .and_then(Iterator::collect)
            .map_err(|error| no_cert(error.to_string()))?;
        let bundle: Vec<_> = bundle.iter().flat_map(|der| parse_x509_certificate(der)).collect();
        if bundle.is_empty() {
            return Err(no_cert("no items found".to_owned()));
        }
        let key = PrivateKeyDer::from_pem_file(&files.key).map_err(|error| no_key(error.to_string()))?;
        let key = KeyPair::try_from(&key).map_err(|error| no_key(error.to_string()))?;
        // The file holds two certificates while a CA is being replaced.
        let (_, cert) = bundle
            .iter()
            .find(|(_, cert)| cert.public_key().subject_public_key.data == key.public_key_raw())
            .ok_or_else(|| format!("{} is not the key of a certificate in {}", files.key, files.cert))?;
        let key_id = cert.extensions().iter().find_map(|extension| match extension.parsed_extension() {
            ParsedExtension::SubjectKeyIdentifier(id) => Some(id.0.to_vec()),
            _ => None,
        });
        Ok(Self {
            algorithm_der: algorithm_of(&key)
                .ok_or_else(|| no_key("use RSA, ECDSA or Ed25519".to_owned()))?,
            key,
            subject_der: cert.subject().as_raw().to_vec(),
            key_id,
            not_after: Timestamp::from_second(cert.validity().not_after.timestamp())
                .unwrap_or(Timestamp::MAX),
        })
    }

    /// Returns PEM. The certificate never outlives the authority.
    pub fn issue(&self, request: &Request, lifetime: Duration, now: Timestamp) -> Result<String, String> {
        if self.not_after <= now {
            return Err(format!("the signing certificate expired at {}: replace it", self.not_after));
        }
        let start = if lifetime < LONG_LIVED { now } else { now - BACKDATE };
        let end = start.checked_add(lifetime).unwrap_or(Timestamp::MAX).min(self.not_after);
        let body = sequence(|body| {
            // 2 means version 3.
            body.next().write_tagged(Tag::context(0), |version| version.write_u8(2));
            body.next().write_bigint_bytes(uuid::Uuid::new_v4().as_bytes(), true);
            body.next().write_der(&self.algorithm_der);
            body.next().write_der(&self.subject_der);
            body.next().write_sequence(|validity| {
                write_time(validity.next(), now - BACKDATE);
                write_time(validity.next(), end);
            });
            body.next().write_der(&request.subject_der);
            body.next().write_der(&request.public_key_der);
            body.next().write_tagged(Tag::context(3), |out| {
                out.write_sequence(|list| self.write_extensions(list, request))
            });
        });
        let signature = self.key.sign(&body).map_err(|error| error.to_string())?;
        Ok(pem(&sequence(|certificate| {
            certificate.next().write_der(&body);
            certificate.next().write_der(&self.algorithm_der);
            certificate.next().write_bitvec_bytes(&signature, signature.len() * 8);
        })))
    }

    fn write_extensions(&self, list: &mut DERWriterSeq<'_>, request: &Request) {
        let has_no_subject = request.subject_der == sequence(|_| {});
        let mut add = |id: u64, value: Vec<u8>| {
            list.next().write_sequence(|extension| {
                extension.next().write_oid(&ObjectIdentifier::from_slice(&[2, 5, 29, id]));
                let is_critical = matches!(id, KEY_USAGE | BASIC_CONSTRAINTS)
                    || (id == ALTERNATIVE_NAMES && has_no_subject);
                if is_critical {
                    extension.next().write_bool(true);
                }
                extension.next().write_bytes(&value);
            });
        };
        let bits = requested(&KEY_USAGES, request);
        if let Some(last) = bits.last() {
            let mask = bits.iter().fold(0u16, |mask, bit| mask | (0x8000 >> bit)).to_be_bytes();
            add(KEY_USAGE, construct_der(|out| out.write_bitvec_bytes(&mask[..=last / 8], last + 1)));
        }
        let purposes = requested(&PURPOSES, request);
        if !purposes.is_empty() {
            let oids = purposes.into_iter().map(ObjectIdentifier::from_slice);
            add(EXTENDED_KEY_USAGE, sequence(|list| oids.for_each(|oid| list.next().write_oid(&oid))));
        }
        // Empty constraints mean that the certificate is no authority.
        add(BASIC_CONSTRAINTS, sequence(|_| {}));
        if let Some(id) = &self.key_id {
            add(AUTHORITY_KEY_ID, tagged_list(&[(0, id.clone())]));
        }
        if !request.names.is_empty() {
            add(ALTERNATIVE_NAMES, tagged_list(&request.names));
        }
    }
}

fn requested<T: Copy>(table: &[(&str, T)], request: &Request) -> Vec<T> {
    table
        .iter()
        .filter(|(name, _)| request.usages.iter().any(|usage| usage == name))
        .map(|(_, value)| *value)
        .collect()
}

fn algorithm_of(key: &KeyPair) -> Option<Vec<u8>> {
    use rustls::pki_types::alg_id;
    let known = [
        (&rcgen::PKCS_RSA_SHA256, alg_id::RSA_PKCS1_SHA256),
        (&rcgen::PKCS_ECDSA_P256_SHA256, alg_id::ECDSA_SHA256),
        (&rcgen::PKCS_ECDSA_P384_SHA384, alg_id::ECDSA_SHA384),
        (&rcgen::PKCS_ECDSA_P521_SHA512, alg_id::ECDSA_SHA512),
        (&rcgen::PKCS_ED25519, alg_id::ED25519),
    ];
    let (_, id) = known.iter().find(|(algorithm, _)| *algorithm == key.algorithm())?;
    Some(sequence(|out| out.next().write_der(id)))
}

fn sequence(write: impl FnOnce(&mut DERWriterSeq<'_>)) -> Vec<u8> {
    construct_der(|out| out.write_sequence(write))
}

fn tagged_list(items: &[(u64, Vec<u8>)]) -> Vec<u8> {
    sequence(|list| {
        for (tag, content) in items {
            list.next().write_tagged_implicit(Tag::context(*tag), |out| out.write_bytes(content));
        }
    })
}

/// Years before 2050 have two digits (RFC 5280 §4.1.2.5).
fn write_time(out: DERWriter<'_>, time: Timestamp) {
    let text = time.strftime("%Y%m%d%H%M%SZ").to_string();
    let (tag, text) = if text.as_str() < "2050" {
        (tags::TAG_UTCTIME, &text[2..])
    } else {
        (tags::TAG_GENERALIZEDTIME, &text[..])
    };
    out.write_tagged_der(&TaggedDerValue::from_tag_and_bytes(tag, text.into()));
}

fn pem(der: &[u8]) -> String {
    let lines: Vec<_> = der.chunks(48).map(|line| BASE64_STANDARD.encode(line)).collect();
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", lines.join("\n"))
}

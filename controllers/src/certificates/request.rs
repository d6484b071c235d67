//! What a PKCS#10 request asks for, and whether the rules of its signer permit it.
//!
//! Of the requested extensions only DNS, IP, e-mail and URI names are kept: a request cannot make itself an authority.

use x509_parser::prelude::{FromDer, GeneralName, ParsedExtension, X509CertificationRequest, parse_x509_pem};
use x509_parser::x509::AttributeTypeAndValue;

use super::{APISERVER_CLIENT, Csr, KUBELET_CLIENT, KUBELET_SERVING};

/// Tags of `GeneralName` (RFC 5280 §4.2.1.6).
const EMAIL: u64 = 1;
const DNS: u64 = 2;
const URI: u64 = 6;
const IP: u64 = 7;

pub struct Request {
    pub subject_der: Vec<u8>,
    pub public_key_der: Vec<u8>,
    /// Tag and content of each alternative name.
    pub names: Vec<(u64, Vec<u8>)>,
    pub usages: Vec<String>,
    pub common_names: Vec<String>,
    organizations: Vec<String>,
}

impl Request {
    /// The error is the message of the condition `Failed`.
    pub fn checked(csr: &Csr) -> Result<Self, String> {
        let request = Self::parse(csr).ok_or("the request is no PEM PKCS#10 with a valid signature")?;
        match csr.spec.signer_name.as_str() {
            KUBELET_SERVING if request.names.is_empty() => {
                return Err("DNS or IP subjectAltName is required".to_owned());
            }
            KUBELET_SERVING => request.check_kubelet("server auth", &[DNS, IP])?,
            KUBELET_CLIENT => request.check_kubelet("client auth", &[])?,
            APISERVER_CLIENT => request.check_usages(&["client auth"])?,
            _ => {}
        }
        Ok(request)
    }

    fn parse(csr: &Csr) -> Option<Self> {
        let (_, pem) = parse_x509_pem(&csr.spec.request.0).ok()?;
        let (_, request) = X509CertificationRequest::from_der(&pem.contents).ok()?;
        request.verify_signature().ok()?;
        let names =
            request.requested_extensions().into_iter().flatten().flat_map(|extension| match extension {
                ParsedExtension::SubjectAlternativeName(names) => names.general_names.as_slice(),
                _ => &[],
            });
        let info = &request.certification_request_info;
        let text = |part: &AttributeTypeAndValue<'_>| part.as_str().unwrap_or_default().to_owned();
        Some(Self {
            subject_der: info.subject.as_raw().to_vec(),
            public_key_der: info.subject_pki.raw.to_vec(),
            names: names.filter_map(tagged).collect(),
            usages: csr.spec.usages.clone().unwrap_or_default(),
            common_names: info.subject.iter_common_name().map(text).collect(),
            organizations: info.subject.iter_organization().map(text).collect(),
        })
    }

    fn check_kubelet(&self, purpose: &str, permitted: &[u64]) -> Result<(), String> {
        if self.organizations != ["system:nodes"] {
            return Err("subject organization is not system:nodes".to_owned());
        }
        // Servers disagree on which of several common names counts.
        if !matches!(self.common_names.as_slice(), [name] if name.starts_with("system:node:")) {
            return Err("subject common name does not begin with system:node:".to_owned());
        }
        for (tag, word) in [(DNS, "DNS"), (EMAIL, "Email"), (IP, "IP"), (URI, "URI")] {
            if !permitted.contains(&tag) && self.names.iter().any(|name| name.0 == tag) {
                return Err(format!("{word} subjectAltNames are not allowed"));
            }
        }
        self.check_usages(&["digital signature", purpose])
    }

    fn check_usages(&self, required: &[&str]) -> Result<(), String> {
        let usages: Vec<&str> = self.usages.iter().map(String::as_str).collect();
        let permitted = [required, &["digital signature", "key encipherment"]].concat();
        if let Some(usage) = usages.iter().find(|usage| !permitted.contains(usage)) {
            return Err(format!("invalid usage for this signer: {usage}"));
        }
        let missing = required.iter().find(|usage| !usages.contains(usage));
        missing.map_or(Ok(()), |usage| Err(format!("missing required usage: {usage}")))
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

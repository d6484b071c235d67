//! What a PKCS#10 request asks for, and whether the rules of its signer permit it.
//!
//! Of the requested extensions only DNS, IP, e-mail and URI names are kept: a request cannot make itself an authority.

use balsa_machinery::signing_request::{DNS, EMAIL, IP, SigningRequest, URI};

use super::{APISERVER_CLIENT, Csr, KUBELET_CLIENT, KUBELET_SERVING};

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
        let request = Self::parse(csr)?;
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

    fn parse(csr: &Csr) -> Result<Self, String> {
        let request = SigningRequest::parse(&csr.spec.request.0).map_err(|why| why.to_string())?;
        Ok(Self {
            subject_der: request.subject_der,
            public_key_der: request.public_key_der,
            names: request.alternative_names,
            usages: csr.spec.usages.clone().unwrap_or_default(),
            common_names: request.common_names,
            organizations: request.organizations,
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

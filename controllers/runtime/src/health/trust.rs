//! Identifies a client by its certificate, or by the headers of a front proxy that has one.
//!
//! The authorities come from the flags' files, else from the ConfigMap that the apiserver publishes. They are loaded for each
//! connection, so a rotation needs no restart.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_base::client_cert::{Authority, ClientVerifier};
use http::HeaderMap;
use k8s_openapi::api::authentication::v1::UserInfo;
use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use x509_parser::parse_x509_certificate;

use super::flags::SecurityFlags;
use crate::error::{Error, read_file};

#[derive(Default)]
pub struct Trust {
    client_ca_pem: String,
    proxy_ca_pem: String,
    proxy_names: Vec<String>,
    username_headers: Vec<String>,
    uid_headers: Vec<String>,
    group_headers: Vec<String>,
    extra_prefixes: Vec<String>,
}

impl Trust {
    pub fn load(flags: &SecurityFlags, published: &BTreeMap<String, String>) -> Result<Self, Error> {
        let authorities = |flag: &'static str, path: &str| {
            if path.is_empty() {
                return Ok(published.get(flag).cloned().unwrap_or_default());
            }
            let pem = read_file(flag, path)?;
            verifier(&pem)
                .map(|_| pem)
                .ok_or_else(|| Error::flag(flag, format!("{path} holds no PEM certificate")))
        };
        let list = |flag: &str, given: &[String]| -> Vec<String> {
            if flags.requestheader_client_ca_file.is_empty() {
                return published
                    .get(flag)
                    .and_then(|json| serde_json::from_str(json).ok())
                    .unwrap_or_default();
            }
            given.iter().filter(|word| !word.is_empty()).cloned().collect()
        };
        Ok(Self {
            client_ca_pem: authorities("client-ca-file", &flags.client_ca_file)?,
            proxy_ca_pem: authorities("requestheader-client-ca-file", &flags.requestheader_client_ca_file)?,
            proxy_names: list("requestheader-allowed-names", &flags.requestheader_allowed_names),
            username_headers: list("requestheader-username-headers", &flags.requestheader_username_headers),
            uid_headers: list("requestheader-uid-headers", &flags.requestheader_uid_headers),
            group_headers: list("requestheader-group-headers", &flags.requestheader_group_headers),
            extra_prefixes: list(
                "requestheader-extra-headers-prefix",
                &flags.requestheader_extra_headers_prefix,
            ),
        })
    }

    /// Accepts certificates of both authorities, and clients without one.
    pub fn handshake_verifier(&self) -> Option<ClientVerifier> {
        verifier(&format!("{}\n{}", self.client_ca_pem, self.proxy_ca_pem))
    }

    pub fn user(&self, chain: &[CertificateDer<'_>], headers: &HeaderMap) -> Option<UserInfo> {
        let (leaf, intermediates) = chain.split_first()?;
        let is_signed_by = |pem: &str| {
            verifier(pem).is_some_and(|verifier| {
                verifier.verify_client_cert(leaf, intermediates, UnixTime::now()).is_ok()
            })
        };
        let (_, certificate) = parse_x509_certificate(leaf).ok()?;
        let subject = certificate.subject();
        let name = subject.iter_common_name().last()?.as_str().ok()?.to_owned();
        if (self.proxy_names.is_empty() || self.proxy_names.contains(&name))
            && let Some(user) = self.named_in(headers)
            && is_signed_by(&self.proxy_ca_pem)
        {
            return Some(user);
        }
        let groups = subject.iter_organization().filter_map(|group| group.as_str().ok());
        is_signed_by(&self.client_ca_pem).then(|| authenticated(name, groups.map(str::to_owned).collect()))
    }

    fn named_in(&self, headers: &HeaderMap) -> Option<UserInfo> {
        let values = |names: &[String]| -> Vec<String> {
            let values =
                names.iter().flat_map(|name| headers.get_all(name)).filter_map(|value| value.to_str().ok());
            values.filter(|value| !value.is_empty()).map(str::to_owned).collect()
        };
        let extra = headers.keys().filter_map(|name| {
            let key = self
                .extra_prefixes
                .iter()
                .find_map(|prefix| name.as_str().strip_prefix(&prefix.to_lowercase()))?;
            Some((key.replace("%2f", "/"), values(&[name.to_string()])))
        });
        let user =
            authenticated(values(&self.username_headers).into_iter().next()?, values(&self.group_headers));
        Some(UserInfo {
            uid: values(&self.uid_headers).into_iter().next(),
            extra: Some(extra.collect()),
            ..user
        })
    }
}

fn authenticated(name: String, mut groups: Vec<String>) -> UserInfo {
    if name != "system:anonymous" {
        groups.push("system:authenticated".to_owned());
    }
    UserInfo { username: Some(name), groups: Some(groups), ..UserInfo::default() }
}

/// `None` if the text holds no certificate.
fn verifier(pem: &str) -> Option<ClientVerifier> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).map_while(Result::ok));
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    Authority { roots: Arc::new(roots), provider, is_mandatory: false }.verifier(Vec::new()).ok()
}

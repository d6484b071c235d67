//! Several certificates on one port: a client that asks for a name is shown the first one that has it.

use std::sync::Arc;

use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::reloading_cert::ReloadingCert;

#[derive(Debug)]
pub struct NamedCert {
    /// In lower case, with `*` for one label. Empty: those of the certificate.
    pub names: Vec<String>,
    pub cert: ReloadingCert,
}

#[derive(Debug)]
pub struct NamedCerts {
    /// Those with names of their own come before those that only have the certificate's.
    pub named: Vec<NamedCert>,
    pub usual: ReloadingCert,
}

impl ResolvesServerCert for NamedCerts {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let chosen = hello.server_name().and_then(|wanted| self.find(&wanted.to_lowercase()));
        Some(chosen.unwrap_or_else(|| self.usual.pair()))
    }
}

impl NamedCerts {
    fn find(&self, wanted: &str) -> Option<Arc<CertifiedKey>> {
        let (explicit, implicit): (Vec<_>, Vec<_>) =
            self.named.iter().partition(|named| !named.names.is_empty());
        let by_word = explicit.into_iter().find(|named| named.names.iter().any(|name| covers(name, wanted)));
        if let Some(named) = by_word {
            return Some(named.cert.pair());
        }
        let pairs = implicit.into_iter().map(|named| named.cert.pair());
        pairs.into_iter().find(|pair| names_of(pair).iter().any(|name| covers(name, wanted)))
    }
}

fn covers(name: &str, wanted: &str) -> bool {
    match name.strip_prefix("*.") {
        Some(parent) => wanted.split_once('.').is_some_and(|(_, rest)| rest == parent),
        None => name == wanted,
    }
}

fn names_of(pair: &CertifiedKey) -> Vec<String> {
    let Some((_, cert)) = pair.cert.first().and_then(|cert| X509Certificate::from_der(cert).ok()) else {
        return Vec::new();
    };
    let names = cert.subject_alternative_name().ok().flatten();
    let names = names.iter().flat_map(|extension| &extension.value.general_names);
    let names = names.filter_map(|name| match name {
        GeneralName::DNSName(name) => Some(name.to_lowercase()),
        _ => None,
    });
    names.collect()
}

#[cfg(test)]
mod tests {
    use super::covers;

    #[test]
    fn a_star_is_one_label() {
        assert!(covers("a.b", "a.b") && covers("*.b", "a.b"));
        assert!(!covers("*.b", "c.a.b") && !covers("*.b", "b") && !covers("a.b", "x.a.b"));
    }
}

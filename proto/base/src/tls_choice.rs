//! What a server offers in TLS: versions, cipher suites and key exchanges, as the flags of etcd and Kubernetes choose them.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::{SupportedProtocolVersion, version};

#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("{name} is not among the supported ones: {known}")]
pub struct Unsupported {
    pub name: String,
    pub known: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsVersion {
    Tls12,
    Tls13,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsChoice {
    pub min: TlsVersion,
    pub max: TlsVersion,
    /// For TLS 1.2, by their IANA names. Empty: all that are supported.
    pub suites: Vec<String>,
    /// Key exchanges by their TLS numbers, in order. Empty: all that are supported.
    pub groups: Vec<u16>,
}

static ONLY_12: &[&SupportedProtocolVersion] = &[&version::TLS12];
static ONLY_13: &[&SupportedProtocolVersion] = &[&version::TLS13];
static BOTH: &[&SupportedProtocolVersion] = &[&version::TLS12, &version::TLS13];

impl Default for TlsChoice {
    fn default() -> Self {
        TlsChoice { min: TlsVersion::Tls12, max: TlsVersion::Tls13, suites: Vec::new(), groups: Vec::new() }
    }
}

impl TlsChoice {
    pub fn versions(&self) -> &'static [&'static SupportedProtocolVersion] {
        match (self.min, self.max) {
            (TlsVersion::Tls12, TlsVersion::Tls12) => ONLY_12,
            (TlsVersion::Tls13, _) => ONLY_13,
            (TlsVersion::Tls12, TlsVersion::Tls13) => BOTH,
        }
    }

    /// The suites of TLS 1.3 are not a matter of choice, as in Go.
    pub fn provider(&self) -> Result<Arc<CryptoProvider>, Unsupported> {
        let mut provider = rustls::crypto::aws_lc_rs::default_provider();
        if !self.suites.is_empty() {
            self.choose_suites(&mut provider)?;
        }
        if !self.groups.is_empty() {
            self.choose_groups(&mut provider)?;
        }
        Ok(Arc::new(provider))
    }

    fn choose_suites(&self, provider: &mut CryptoProvider) -> Result<(), Unsupported> {
        let is_new = |suite: &rustls::SupportedCipherSuite| suite.version() == &version::TLS13;
        // rustls writes TLS13_AES_128_GCM_SHA256 where IANA has TLS_AES_128_GCM_SHA256.
        let name =
            |suite: &rustls::SupportedCipherSuite| format!("{:?}", suite.suite()).replace("TLS13_", "TLS_");
        let wanted: Vec<String> = self.suites.iter().map(|name| iana_name(name)).collect();
        let known: Vec<String> = provider.cipher_suites.iter().map(name).collect();
        if let Some(wanted) = wanted.iter().find(|wanted| !known.contains(wanted)) {
            let old = provider.cipher_suites.iter().filter(|suite| !is_new(suite)).map(name);
            let known = old.collect::<Vec<_>>().join(", ");
            return Err(Unsupported { name: wanted.clone(), known });
        }
        provider.cipher_suites.retain(|suite| is_new(suite) || wanted.contains(&name(suite)));
        Ok(())
    }

    fn choose_groups(&self, provider: &mut CryptoProvider) -> Result<(), Unsupported> {
        let all = std::mem::take(&mut provider.kx_groups);
        for wanted in &self.groups {
            let group = all.iter().find(|group| u16::from(group.name()) == *wanted).ok_or_else(|| {
                let known: Vec<String> =
                    all.iter().map(|group| u16::from(group.name()).to_string()).collect();
                Unsupported { name: wanted.to_string(), known: known.join(", ") }
            })?;
            provider.kx_groups.push(*group);
        }
        Ok(())
    }
}

/// Go has short names for two suites. The names that rustls gives to the suites of TLS 1.3 are accepted too.
fn iana_name(given: &str) -> String {
    match given.trim() {
        short @ ("TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305" | "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305") => {
            format!("{short}_SHA256")
        }
        name => name.replace("TLS13_", "TLS_"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suites_have_the_names_that_etcd_takes() {
        let choice = |name: &str| TlsChoice { suites: vec![name.to_owned()], ..TlsChoice::default() };
        let some = choice("TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256").provider().expect("known");
        assert!(some.cipher_suites.iter().any(|suite| suite.version() == &version::TLS13));
        let all = TlsChoice::default().provider().expect("all");
        assert!(some.cipher_suites.len() < all.cipher_suites.len());
        let refused = choice("TLS_RSA_WITH_AES_128_CBC_SHA").provider().expect_err("not safe").to_string();
        assert!(refused.contains("TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"), "{refused}");
    }

    #[test]
    fn every_spelling_of_a_suite_is_taken() {
        let count = |name: &str| {
            let provider = TlsChoice { suites: vec![name.to_owned()], ..TlsChoice::default() }.provider();
            provider
                .expect(name)
                .cipher_suites
                .iter()
                .filter(|suite| suite.version() == &version::TLS12)
                .count()
        };
        assert_eq!(count("TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305"), 1);
        assert_eq!(count(" TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305"), 1);
        assert_eq!(count("TLS_AES_128_GCM_SHA256"), 0);
        assert_eq!(count("TLS13_AES_128_GCM_SHA256"), 0);
    }

    #[test]
    fn key_exchanges_have_their_numbers() {
        let groups =
            |groups: &[u16]| TlsChoice { groups: groups.to_vec(), ..TlsChoice::default() }.provider();
        let chosen = groups(&[24, 29]).expect("P-384 and X25519");
        let chosen: Vec<u16> = chosen.kx_groups.iter().map(|group| u16::from(group.name())).collect();
        assert_eq!(chosen, [24, 29]);
        assert_eq!(groups(&[7]).expect_err("none has it").name, "7");
    }
}

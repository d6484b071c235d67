//! The orders of `balsa upgrade --all`, and the answers of machines. Both travel in a machine's record.
//!
//! A record is a ConfigMap, so an order is signed with the key of the cluster's CA, which the API never exposes.
//! The signature covers the program's digest, one run of one machine, and a deadline.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use data_encoding::BASE64;
use jiff::Timestamp;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use serde::{Deserialize, Serialize};
use x509_parser::pem::Pem;

use super::digest::Digest;

/// Keeps an order from being valid as anything else that the CA signs, and the reverse.
const DOMAIN: &str = "balsa upgrade order\n";
/// An order ends before the lock under which it was given.
pub const LIFE: Duration = Duration::from_secs(60);
/// Machines of earlier releases answer with this text too.
const EXPIRED: &str = "the order has expired: check the machines' clocks, and try again";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Order {
    /// The [`Terms`] as JSON, so that a program of another version passes them on unchanged.
    terms: String,
    pub signature: String,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct Terms {
    pub machine: String,
    /// See [`Progress::run`].
    pub run: String,
    pub not_after: Timestamp,
    pub action: Action,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// Fetch the program and try it out. Nothing restarts.
    Prepare(Offer),
    Switch(Digest),
    Back,
    Finish,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Offer {
    pub program: Digest,
    pub size_bytes: u64,
    /// The URL of the apiserver that has it.
    pub source: String,
}

/// The upgrade's part of a machine's report.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Progress {
    /// Random for each start. `None` if the machine takes no orders, because it runs with `--only`.
    pub run: Option<String>,
    pub is_up: bool,
    /// The running program. It is unknown until an upgrade asks.
    pub program: Option<Digest>,
    pub previous: Option<Digest>,
    /// Whether the machine keeps a previous program, or holds the store's level.
    pub is_unfinished: bool,
    pub answer: Option<Answer>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Answer {
    /// The signature of the order.
    pub order: String,
    pub error: Option<String>,
}

impl Order {
    pub fn sign(terms: &Terms, ca_key_pem: &str) -> Result<Self> {
        let provider = default_provider();
        let key =
            provider.key_provider.load_private_key(PrivateKeyDer::from_pem_slice(ca_key_pem.as_bytes())?)?;
        let signer = key.choose_scheme(&provider.signature_verification_algorithms.supported_schemes());
        let terms = serde_json::to_string(terms)?;
        let signature =
            signer.context("the CA's key cannot sign")?.sign([DOMAIN, &terms].concat().as_bytes())?;
        Ok(Self { terms, signature: BASE64.encode(&signature) })
    }

    /// Returns the terms if a CA of the bundle signed them.
    pub fn verify(&self, ca_pem: &str) -> Result<Terms> {
        let (message, signature) =
            ([DOMAIN, &self.terms].concat(), BASE64.decode(self.signature.as_bytes()).unwrap_or_default());
        let algorithms = default_provider().signature_verification_algorithms.all;
        let has_signed = |key: &[u8]| {
            algorithms
                .iter()
                .any(|algorithm| algorithm.verify_signature(key, message.as_bytes(), &signature).is_ok())
        };
        let mut bundle = Pem::iter_from_buffer(ca_pem.as_bytes()).map_while(Result::ok);
        ensure!(
            bundle.any(|pem| pem
                .parse_x509()
                .is_ok_and(|ca| has_signed(&ca.public_key().subject_public_key.data))),
            "the order is not signed by a CA that this machine trusts: see balsa certs"
        );
        serde_json::from_str(&self.terms)
            .context("the order is too new for this machine: run balsa upgrade on it")
    }
}

impl Action {
    pub fn restarts(&self) -> bool {
        matches!(self, Self::Switch(_) | Self::Back)
    }
}

impl Terms {
    /// Whether `error` means that the machine was too busy to read the order in time, and not that its clock is wrong.
    pub(crate) fn was_read_late(&self, error: &anyhow::Error, now: Timestamp) -> bool {
        now > self.not_after && error.root_cause().to_string() == EXPIRED
    }

    /// Returns `None` for an order to another machine or run, such as the one that caused this start.
    pub fn action_for(self, machine: &str, progress: &Progress, now: Timestamp) -> Result<Option<Action>> {
        if self.machine != machine || Some(self.run) != progress.run {
            return Ok(None);
        }
        ensure!(now <= self.not_after, EXPIRED);
        Ok(Some(self.action))
    }
}

#[cfg(test)]
mod tests {
    use balsa_apiserver::pki::Authority;

    use super::*;

    fn authority() -> [String; 2] {
        let folder = tempfile::tempdir().unwrap();
        let files = ["ca.crt", "ca.key"].map(|name| folder.path().join(name));
        Authority::ensure(&files[0], &files[1], "ca").unwrap();
        files.map(|file| std::fs::read_to_string(file).unwrap())
    }

    #[test]
    fn a_machine_obeys_only_a_signed_and_current_order_to_itself() {
        let ([ours, key], [other, _], [_, foreign_key]) = (authority(), authority(), authority());
        let (bundle, now) = (other + &ours, Timestamp::UNIX_EPOCH);
        let action = Action::Switch("a".repeat(64).try_into().unwrap());
        let terms =
            || Terms { machine: "w1".into(), run: "r2".into(), not_after: now, action: action.clone() };
        let signed = |terms| Order::sign(&terms, &key).unwrap();
        let good = signed(terms());
        let progress = Progress { run: Some("r2".into()), ..Progress::default() };
        for (order, want) in [
            (good.clone(), "Ok(Some(Switch"),
            (Order { terms: good.terms.replace("aa", "bb"), ..good.clone() }, "not signed"),
            (Order { signature: String::new(), ..good }, "not signed"),
            (Order::sign(&terms(), &foreign_key).unwrap(), "not signed"),
            (signed(Terms { machine: "w2".into(), ..terms() }), "Ok(None)"),
            (signed(Terms { run: "r1".into(), ..terms() }), "Ok(None)"),
            (signed(Terms { not_after: now - LIFE, ..terms() }), "expired"),
        ] {
            let outcome = order.verify(&bundle).and_then(|terms| terms.action_for("w1", &progress, now));
            assert!(format!("{outcome:?}").contains(want), "{order:?}: {outcome:?}");
        }
    }

    #[test]
    fn a_path_is_no_digest() {
        assert!(serde_json::from_value::<Digest>(format!("{:/>64}", "usr/bin").into()).is_err());
    }

    #[test]
    fn a_busy_machine_is_told_apart_from_one_with_a_wrong_clock() {
        let not_after = Timestamp::now();
        let terms = || Terms { machine: "w1".into(), run: "r1".into(), not_after, action: Action::Finish };
        let progress = Progress { run: Some("r1".into()), ..Progress::default() };
        let expired = terms().action_for("w1", &progress, not_after + LIFE).unwrap_err();

        assert!(terms().was_read_late(&expired, not_after + LIFE));
        assert!(!terms().was_read_late(&expired, not_after - LIFE));
        assert!(!terms().was_read_late(&anyhow::anyhow!("the disk is full"), not_after + LIFE));
    }
}

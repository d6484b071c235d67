//! The status of a PodCertificateRequest. It changes once: to issued, with a certificate that fits the request, to denied, or
//! to failed. Admission compares `notBefore` with the clock.

use jiff::Timestamp;
use serde_json::Value;
use x509_parser::prelude::{GeneralName, X509Certificate};

use super::pod_request::SHORTEST_SECONDS;
use super::{CERTIFICATE, certificate, pod_key};
use crate::check::Errors;
use crate::kinds::conditions::{self, is_true};
use crate::kinds::cursor::{Cursor, judge};

const OUTCOMES: &[&str] = &["Issued", "Denied", "Failed"];
const OF_CERTIFICATE: &[&str] = &["certificateChain", "notBefore", "beginRefreshAt", "notAfter"];
const CHAIN_BYTES: usize = 100 * 1024;
/// A refresh begins at least this far from both ends of the certificate's life.
const MARGIN_SECONDS: i64 = 600;

pub(super) fn validate(new: &Value, old: &Value) -> Errors {
    let errors = judge(new, |new| outcomes(new.at("status.conditions")));
    if errors.is_empty() { judge(new, |new| transition(new, old)) } else { errors }
}

fn outcomes(list: Cursor) {
    for (index, condition) in list.items().enumerate() {
        condition.at("type").one_of(OUTCOMES);
        condition.at("status").one_of(&["True"]);
        if index > 0 {
            let detail = r#"There may be at most one condition with type "Issued", "Denied", or "Failed""#;
            condition.at("type").invalid(detail);
        }
    }
    conditions::validate(list);
}

fn transition(new: Cursor, old: &Value) {
    let status = new.at("status");
    if OUTCOMES.iter().any(|outcome| is_true(old, outcome)) {
        if *status.value != old["status"] {
            status.invalid_whole("immutable after PodCertificateRequest is issued, denied, or failed");
        }
    } else if is_true(new.value, "Issued") {
        issued(new.at("spec"), status);
    } else if OF_CERTIFICATE.iter().any(|field| status.has(field)) {
        status.invalid_whole(if status.has("conditions") {
            "non-condition status fields must be empty when denying or failing the PodCertificateRequest"
        } else {
            r#"status is immutable unless transitioning to "Issued", "Denied", or "Failed""#
        });
    }
}

fn issued(spec: Cursor, status: Cursor) {
    let chain = status.at("certificateChain");
    if !chain.at_most_bytes(CHAIN_BYTES) {
        return;
    }
    let blocks = pem::parse_many(chain.text()).unwrap_or_default();
    match leaf_of(&blocks) {
        Ok(leaf) if pod_key::is_requested(spec, leaf.public_key()) => {
            alternative_names(chain, &leaf);
            times(status, &leaf, spec.at("maxExpirationSeconds").int());
        }
        Ok(_) => chain.invalid_whole("leaf certificate was not issued to the requested public key"),
        Err(why) => chain.invalid_whole(why),
    }
}

fn leaf_of(chain: &[pem::Pem]) -> Result<X509Certificate<'_>, &'static str> {
    let (leaf, rest) =
        chain.split_first().ok_or("issued certificate chain must contain at least one certificate")?;
    if chain.iter().any(|block| block.tag() != CERTIFICATE) {
        return Err("issued certificate chain must consist entirely of CERTIFICATE PEM blocks");
    }
    if rest.iter().any(|block| certificate(block).is_none()) {
        return Err("intermediate certificate does not parse as valid X.509");
    }
    certificate(leaf).ok_or("leaf certificate does not parse as valid X.509")
}

fn alternative_names(chain: Cursor, leaf: &X509Certificate) {
    let is_address = |name: &str| {
        name.rsplit_once('@')
            .is_some_and(|(user, domain)| !user.is_empty() && !domain.split('.').any(str::is_empty))
    };
    let Ok(Some(extension)) = leaf.subject_alternative_name() else { return };
    for name in &extension.value.general_names {
        match *name {
            GeneralName::DNSName("") => {
                chain.invalid_as("", "leaf certificate should not contain empty DNSName")
            }
            GeneralName::DNSName(name) if name.contains("..") => {
                chain.invalid_as(name, "leaf certificate's DNSName should not contain '..'");
            }
            GeneralName::DNSName(name) if name.starts_with('.') || name.ends_with('.') => {
                chain.invalid_as(name, "leaf certificate's DNSName should not start or end with '.'");
            }
            GeneralName::RFC822Name(name) if !is_address(name) => {
                chain.invalid_as(name, "leaf certificate should not contain invalid EmailAddress");
            }
            _ => {}
        }
    }
}

fn times(status: Cursor, leaf: &X509Certificate, longest_seconds: i64) {
    let second = |field: Cursor| field.text().parse().map(Timestamp::as_second).ok();
    let (begin, end) = (leaf.validity().not_before.timestamp(), leaf.validity().not_after.timestamp());
    for (field, word, encoded) in
        [(status.at("notBefore"), "NotBefore", begin), (status.at("notAfter"), "NotAfter", end)]
    {
        if field.required_because("must be present and consistent with the issued certificate")
            && second(field) != Some(encoded)
        {
            field.invalid(format!("must be set to the {word} time encoded in the leaf certificate"));
        }
    }
    let (chain, refresh) = (status.at("certificateChain"), status.at("beginRefreshAt"));
    if end - begin < SHORTEST_SECONDS {
        chain.invalid_whole("leaf certificate lifetime must be >= 1 hour");
    } else if end - begin > longest_seconds {
        chain.invalid_whole(&format!(
            "leaf certificate lifetime must be <= spec.maxExpirationSeconds ({longest_seconds})"
        ));
    }
    match second(refresh) {
        None => refresh.missing("must be present and in the range [notbefore+10min, notafter-10min]"),
        Some(at) if at < begin + MARGIN_SECONDS => {
            refresh.invalid("must be at least 10 minutes after status.notBefore")
        }
        Some(at) if at > end - MARGIN_SECONDS => {
            refresh.invalid("must be at least 10 minutes before status.notAfter")
        }
        Some(_) => {}
    }
}

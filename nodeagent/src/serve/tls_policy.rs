//! Reads `tlsCipherSuites`, `tlsCurvePreferences` and `tlsMinVersion`.

use balsa_base::tls_choice::{TlsChoice, TlsVersion};

/// Leaves out the suites that rustls lacks, because the CIS benchmark lists some of them.
pub fn suites(mut names: Vec<String>) -> Result<Vec<String>, String> {
    let are_names = names.iter().all(|name| name.starts_with("TLS_"));
    names.retain(|name| TlsChoice { suites: vec![name.clone()], ..TlsChoice::default() }.provider().is_ok());
    if are_names && !names.is_empty() {
        return Ok(names);
    }
    Err("field tlsCipherSuites: list IANA names, with at least one such as TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256".to_owned())
}

pub fn groups(groups: Vec<u16>) -> Result<Vec<u16>, String> {
    let choice = TlsChoice { groups, ..TlsChoice::default() };
    choice.provider().map_err(|error| format!("field tlsCurvePreferences: {error}"))?;
    Ok(choice.groups)
}

pub fn min_version(name: &str) -> Result<TlsVersion, String> {
    match name {
        "VersionTLS12" => Ok(TlsVersion::Tls12),
        "VersionTLS13" => Ok(TlsVersion::Tls13),
        _ => Err("field tlsMinVersion: use VersionTLS12 or VersionTLS13".to_owned()),
    }
}

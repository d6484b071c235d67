//! Certificates as `openssl req -x509` makes them, with `CA:TRUE` and the name `localhost`, good from 2026 to 2126.

use std::sync::Arc;
use std::time::Duration;

use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;

use crate::certified_key::client_identity;
use crate::client_cert::Authority;
use crate::server_cert;

const IN_2030: u64 = 1_900_000_000;
const IN_2130: u64 = 5_050_000_000;

fn file(path: &str) -> Vec<u8> {
    std::fs::read(format!("{}/tests/{path}", env!("CARGO_MANIFEST_DIR"))).expect(path)
}

/// Whether `leaf` is accepted from a client, and from a server called `name`.
fn verdicts(leaf: &str, root: &str, name: &'static str, at: u64) -> (bool, bool) {
    let leaf = CertificateDer::from_pem_slice(&file(&format!("ca_true/{leaf}.crt"))).expect("a certificate");
    let roots = server_cert::roots(&file(&format!("ca_true/{root}.crt"))).expect("a bundle");
    let now = UnixTime::since_unix_epoch(Duration::from_secs(at));
    let provider = Arc::new(aws_lc_rs::default_provider());
    let clients = Authority { roots: Arc::new(roots.clone()), provider, is_mandatory: true };
    let name = name.try_into().expect("a name");
    (
        clients.verifier(Vec::new()).expect("a verifier").verify_client_cert(&leaf, &[], now).is_ok(),
        server_cert::verifier(roots).verify_server_cert(&leaf, &[], &name, &[], now).is_ok(),
    )
}

#[test]
fn certificates_with_ca_true_are_judged_as_go_judges_them() {
    let cases = [
        ("own", "own", "localhost", IN_2030, (true, true)),
        ("own", "own", "other", IN_2030, (true, false)),
        ("own", "own", "localhost", IN_2130, (false, false)),
        ("signed", "own", "localhost", IN_2030, (true, true)),
        ("own", "signed", "localhost", IN_2030, (false, false)),
        ("client-only", "own", "localhost", IN_2030, (true, false)),
        // It has a critical extension that means nothing.
        ("critical", "own", "localhost", IN_2030, (false, false)),
        // It has the root's name, and another key.
        ("forged", "own", "localhost", IN_2030, (false, false)),
        // The root may sign only for example.test.
        ("outside", "constrained", "localhost", IN_2030, (false, false)),
        // It has CA:FALSE, and is trusted without its issuer.
        ("pinned", "pinned", "localhost", IN_2030, (true, true)),
    ];
    for (leaf, root, name, at, expected) in cases {
        assert_eq!(verdicts(leaf, root, name, at), expected, "{leaf} under {root} as {name}");
    }
}

#[test]
fn a_certificate_of_any_version_pairs_with_its_own_key_alone() {
    let stems = ["version_1/client", "version_1/elliptic", "ca_true/own"];
    for (cert, key) in stems.iter().flat_map(|cert| stems.iter().map(move |key| (cert, key))) {
        let pair = client_identity(&file(&format!("{cert}.crt")), &file(&format!("{key}.key")));
        assert_eq!(pair.is_ok(), cert == key, "{cert} with {key}");
    }
}

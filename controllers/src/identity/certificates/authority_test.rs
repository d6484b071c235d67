//! What each signer refuses, and what an issued certificate holds.

use std::time::Duration;

use balsa_controller_runtime::reconcile::world::settings::Files;
use balsa_controller_testing::pki::TestCa;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, KeyPair};
use x509_parser::prelude::{parse_x509_certificate, parse_x509_pem};

use super::authority::Authority;
use super::request::Request;
use super::*;

/// `subject` is `group/name`. Every request also asks to become an authority.
fn request(signer: &str, subject: &str, names: &str, usages: &str) -> Result<Request, String> {
    let (group, name) = subject.split_once('/').unwrap();
    let mut params =
        CertificateParams::new(names.split_whitespace().map(str::to_owned).collect::<Vec<_>>()).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    params.distinguished_name.push(DnType::OrganizationName, group);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    checked(pem_of(&params), signer, usages)
}

fn pem_of(params: &CertificateParams) -> String {
    params.serialize_request(&KeyPair::generate().unwrap()).unwrap().pem().unwrap()
}

fn checked(pem: String, signer: &str, usages: &str) -> Result<Request, String> {
    let mut csr = Csr::default();
    csr.spec.request.0 = pem.into();
    csr.spec.signer_name = signer.to_owned();
    csr.spec.usages = Some(usages.split(',').map(str::to_owned).collect());
    Request::checked(&csr)
}

const NODE: &str = "system:nodes/system:node:n1";
const MASTER: &str = "system:masters/system:node:n1";
const ADMIN: &str = "system:nodes/admin";
const CLIENT: &str = "digital signature,client auth";
const SERVER: &str = "digital signature,key encipherment,server auth";

#[test]
fn each_signer_has_its_rules() {
    for (signer, subject, names, usages, refusal) in [
        (KUBELET_CLIENT, NODE, "", CLIENT, ""),
        (KUBELET_CLIENT, NODE, "n1", CLIENT, "DNS subjectAltNames are not allowed"),
        (KUBELET_CLIENT, MASTER, "", CLIENT, "subject organization is not system:nodes"),
        (KUBELET_CLIENT, ADMIN, "", CLIENT, "subject common name does not begin with system:node:"),
        (KUBELET_SERVING, NODE, "", SERVER, "DNS or IP subjectAltName is required"),
        (KUBELET_SERVING, NODE, "n1", CLIENT, "invalid usage for this signer: client auth"),
        (APISERVER_CLIENT, "staff/ann", "", "client auth", ""),
        (APISERVER_CLIENT, "staff/ann", "", "digital signature", "missing required usage: client auth"),
        (LEGACY_UNKNOWN, "staff/ann", "a", "code signing", ""),
    ] {
        assert_eq!(
            request(signer, subject, names, usages).err().unwrap_or_default(),
            refusal,
            "{signer} {subject}"
        );
    }
}

#[test]
fn a_certificate_has_the_requested_names_and_usages_and_is_no_authority() {
    let ca = TestCa::new("kubernetes");
    let authority = Authority::load(&Files { cert: ca.path("ca.crt"), key: ca.path("ca.key") }).unwrap();
    let (_, ca) = parse_x509_certificate(ca.issuer.der()).unwrap();
    let request = request(KUBELET_SERVING, NODE, "n1 10.0.0.1", SERVER).unwrap();
    let now = 1_800_000_000;
    for (seconds, end) in
        [(600, now + 600), (86_400, now + 86_100), (u64::MAX, ca.validity().not_after.timestamp())]
    {
        let pem = authority
            .issue(&request, Duration::from_secs(seconds), Timestamp::from_second(now).unwrap())
            .unwrap();
        let (_, pem) = parse_x509_pem(pem.as_bytes()).unwrap();
        let cert = pem.parse_x509().unwrap();
        cert.verify_signature(Some(ca.public_key())).unwrap();
        assert_eq!(
            (cert.validity().not_before.timestamp(), cert.validity().not_after.timestamp()),
            (now - 300, end)
        );
        assert_eq!(cert.subject().to_string(), "CN=system:node:n1, O=system:nodes");
        assert_eq!(cert.subject_alternative_name().unwrap().unwrap().value.general_names.len(), 2);
        assert_eq!(
            cert.key_usage().unwrap().unwrap().value.to_string(),
            "Digital Signature, Key Encipherment"
        );
        assert!(cert.extended_key_usage().unwrap().unwrap().value.server_auth && !cert.is_ca());
    }
    assert!(
        authority.issue(&request, Duration::from_secs(600), Timestamp::MAX).unwrap_err().contains("expired")
    );
}

/// Older API servers stored such requests: their admission skipped the first block and checked the second.
#[test]
fn a_stored_request_with_a_hidden_first_block_is_not_signed() {
    let pem = |group: &str| {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::OrganizationName, group);
        pem_of(&params)
    };
    let hidden = pem("system:masters").replace("CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST");
    let request = checked(hidden + &pem("team"), APISERVER_CLIENT, "client auth");
    assert_eq!(request.err().as_deref(), Some("PEM block type must be CERTIFICATE REQUEST"));
}

//! Sends one CertificateSigningRequest and watches it until it is decided.

use balsa_client::{Client, Reflector, Scope};
use k8s_openapi::ByteString;
use k8s_openapi::api::certificates::v1::{CertificateSigningRequest as Csr, CertificateSigningRequestSpec};
use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair, PublicKeyData};
use tokio_util::sync::CancellationToken;

use super::Error;
use crate::limits;

const UNANSWERED: &str = "was not approved in time: bind the group system:nodes to the ClusterRole \
                          system:certificates.k8s.io:certificatesigningrequests:selfnodeclient";

/// A new certificate and its key, in one PEM. With `hosts` it is for a server, and otherwise for a client.
pub async fn signed(client: Client, node_name: &str, hosts: &[String]) -> Result<Vec<u8>, Error> {
    let key = KeyPair::generate()?;
    let name = client.create(&request(&key, node_name, hosts)?).await?.metadata.name.unwrap_or_default();
    let answer = tokio::time::timeout(limits::ROTATION_APPROVAL, answer(client, &name)).await;
    match answer.unwrap_or(Err(if hosts.is_empty() {
        UNANSWERED
    } else {
        "was not approved in time: run kubectl certificate approve for the next one"
    })) {
        Ok(pem) if certifies(&pem, &key) => {
            Ok([pem.trim_ascii_end(), key.serialize_pem().as_bytes()].join(&b'\n'))
        }
        Ok(_) => {
            Err(Error::NotSigned { name, outcome: "got a certificate for another key: check its signer" })
        }
        Err(outcome) => Err(Error::NotSigned { name, outcome }),
    }
}

pub fn request(key: &KeyPair, node_name: &str, hosts: &[String]) -> Result<Csr, rcgen::Error> {
    let mut params = CertificateParams::new(hosts.to_vec())?;
    let (signer, usage) = if hosts.is_empty() {
        ("kubernetes.io/kube-apiserver-client-kubelet", "client auth")
    } else {
        ("kubernetes.io/kubelet-serving", "server auth")
    };
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::OrganizationName, "system:nodes");
    params.distinguished_name.push(DnType::CommonName, format!("system:node:{node_name}"));
    let spec = CertificateSigningRequestSpec {
        request: ByteString(params.serialize_request(key)?.pem()?.into_bytes()),
        signer_name: signer.to_owned(),
        usages: Some(vec!["digital signature".to_owned(), usage.to_owned()]),
        ..CertificateSigningRequestSpec::default()
    };
    let mut csr = Csr { spec, ..Csr::default() };
    csr.metadata.generate_name = Some("csr-".to_owned());
    Ok(csr)
}

pub async fn answer(client: Client, name: &str) -> Result<Vec<u8>, &'static str> {
    let scope = Scope { field_selector: format!("metadata.name={name}"), ..Scope::default() };
    let mut reflector = Reflector::<Csr>::new(client, scope);
    let (store, mut events, stop) = (reflector.store(), reflector.subscribe(), CancellationToken::new());
    balsa_base::task::spawn(reflector.run(stop.clone()));
    let _stop = stop.drop_guard();
    while events.recv().await.is_some() {
        let Some(status) = store.list().pop().and_then(|csr| csr.status.clone()) else { continue };
        if status.conditions.iter().flatten().any(|it| matches!(it.type_.as_str(), "Denied" | "Failed")) {
            return Err("was denied or has failed: kubectl describe csr shows why");
        }
        if let Some(pem) = status.certificate.filter(|pem| !pem.0.is_empty()) {
            return Ok(pem.0);
        }
    }
    Err(UNANSWERED)
}

fn certifies(pem: &[u8], key: &KeyPair) -> bool {
    let Ok((_, block)) = x509_parser::pem::parse_x509_pem(pem) else { return false };
    block.parse_x509().is_ok_and(|certificate| certificate.public_key().raw == key.subject_public_key_info())
}

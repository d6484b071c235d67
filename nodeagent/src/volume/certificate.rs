//! Requests and renews the certificates of projected `podCertificate` sources (KEP-4317).
//!
//! Each request has a new key, which exists only in memory and in the pod's tmpfs. Nothing here waits for the signer:
//! a change of the request wakes the pod's worker, which asks again.

use std::collections::HashMap;

use aws_lc_rs::signature::Ed25519KeyPair;
use balsa_client::ObjectKey;
use jiff::Timestamp;
use k8s_openapi::ByteString;
use k8s_openapi::api::certificates::v1::{PodCertificateRequest, PodCertificateRequestSpec};
use k8s_openapi::api::core::v1::{Pod, PodCertificateProjection};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use parking_lot::Mutex;
use rcgen::{CertificateParams, DistinguishedName, KeyPair, RsaKeySize};
use tokio::time::Instant;

use super::trust_bundle::pem_blocks;
use crate::api_link::ApiLink;
use crate::pod::facts;
use crate::{clock, limits};

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Both in PEM.
#[derive(Clone)]
pub(super) struct Credential {
    pub key: String,
    pub chain: String,
    pub renew_at: Timestamp,
}

/// By the pod's uid, the volume, and the position of the source in it.
#[derive(Default)]
pub(super) struct Certificates(Mutex<HashMap<(String, String, usize), State>>);

#[derive(Clone, Default)]
struct State {
    issued: Option<Credential>,
    pending: Option<Pending>,
}

#[derive(Clone)]
struct Pending {
    request: ObjectKey,
    key: String,
    since: Instant,
}

impl Certificates {
    /// While a renewal is not done, this returns the last credential. The caller holds the pod's lock.
    pub async fn get(
        &self,
        link: &dyn ApiLink,
        pod: &Pod,
        (volume, position): (&str, usize),
        source: &PodCertificateProjection,
    ) -> Result<Credential, String> {
        let (id, now) = ((facts::uid(pod).to_owned(), volume.to_owned(), position), clock::now());
        let mut state = self.0.lock().get(&id).cloned().unwrap_or_default();
        if let Some(issued) = state.issued.clone().filter(|issued| now < issued.renew_at) {
            return Ok(issued);
        }
        let retry_at = now + limits::VOLUME_BACKOFF.longest;
        let result = match (state.advance(link, pod, source).await, state.issued.clone()) {
            (Ok(Some(new)), _) => {
                // A signer whose clock is behind must not cause a loop of requests.
                let new = Credential { renew_at: new.renew_at.max(retry_at), ..new };
                state = State { issued: Some(new.clone()), pending: None };
                Ok(new)
            }
            (Ok(None), None) => Err(format!(
                "credential bundle is not issued yet: waiting for the signer {}",
                source.signer_name
            )),
            (Err(error), None) => Err(error.to_string()),
            (outcome, Some(old)) => {
                if let Err(error) = outcome {
                    tracing::warn!(pod = facts::name(pod), volume, "a certificate is not renewed: {error}");
                }
                Ok(Credential { renew_at: retry_at, ..old })
            }
        };
        self.0.lock().insert(id, state);
        result
    }

    pub fn forget(&self, pod_uid: &str) {
        self.0.lock().retain(|(uid, ..), _| uid != pod_uid);
    }
}

impl State {
    /// A denied request is repeated only after it was deleted.
    async fn advance(
        &mut self,
        link: &dyn ApiLink,
        pod: &Pod,
        source: &PodCertificateProjection,
    ) -> Result<Option<Credential>, Failure> {
        self.pending.take_if(|pending| {
            pending.since.elapsed() >= limits::CERTIFICATE_REQUEST_UNSEEN
                && link.certificate_request(&pending.request).is_none()
        });
        let pending = match &self.pending {
            Some(pending) => pending,
            None => self.pending.insert(request(link, pod, source).await?),
        };
        let Some(status) = link.certificate_request(&pending.request).and_then(|seen| seen.status.clone())
        else {
            return Ok(None);
        };
        if let Some(refusal) =
            status.conditions.iter().flatten().find(|it| matches!(&*it.type_, "Denied" | "Failed"))
        {
            let (name, reason, message) = (&pending.request.name, &refusal.reason, &refusal.message);
            return Err(
                format!("PodCertificateRequest {name} is {}: {reason}: {message}", refusal.type_).into()
            );
        }
        let Some((chain, renew_at)) = status.certificate_chain.zip(status.begin_refresh_at) else {
            return Ok(None);
        };
        Ok(Some(Credential {
            key: pending.key.clone(),
            chain: pem_blocks(&chain)?.concat(),
            renew_at: renew_at.0,
        }))
    }
}

async fn request(
    link: &dyn ApiLink,
    pod: &Pod,
    source: &PodCertificateProjection,
) -> Result<Pending, Failure> {
    let account = facts::spec(pod).service_account_name.as_deref().unwrap_or("default");
    let node = facts::spec(pod).node_name.as_deref().unwrap_or_default();
    let account_uid =
        link.service_account(&ObjectKey::new(facts::namespace(pod), account)).await?.metadata.uid;
    let node_uid = link.node(node).await?.metadata.uid;
    let key_type = source.key_type.clone();
    let (key, stub) = balsa_base::task::spawn_blocking(move || key_and_stub(&key_type)).await??;
    let (name, uid) = (facts::name(pod).to_owned(), facts::uid(pod).to_owned());
    let spec = PodCertificateRequestSpec {
        signer_name: source.signer_name.clone(),
        pod_name: name.clone(),
        pod_uid: uid.clone(),
        service_account_name: account.to_owned(),
        service_account_uid: account_uid.unwrap_or_default(),
        node_name: node.to_owned(),
        node_uid: node_uid.unwrap_or_default(),
        max_expiration_seconds: source.max_expiration_seconds,
        stub_pkc_s10_request: ByteString(stub),
        unverified_user_annotations: source.user_annotations.clone(),
    };
    let owner = OwnerReference {
        api_version: "v1".to_owned(),
        kind: "Pod".to_owned(),
        name,
        uid,
        ..Default::default()
    };
    let metadata = ObjectMeta {
        namespace: pod.metadata.namespace.clone(),
        generate_name: Some("req-".to_owned()),
        owner_references: Some(vec![owner]),
        ..ObjectMeta::default()
    };
    let created = link.request_certificate(&PodCertificateRequest { metadata, spec, status: None }).await?;
    Ok(Pending { request: ObjectKey::of(&created), key, since: Instant::now() })
}

/// A new key in PEM, and an empty PKCS#10 request that proves its possession.
fn key_and_stub(key_type: &str) -> Result<(String, Vec<u8>), Failure> {
    let key = match key_type {
        "RSA3072" => KeyPair::generate_rsa_for(&rcgen::PKCS_RSA_SHA256, RsaKeySize::_3072),
        "RSA4096" => KeyPair::generate_rsa_for(&rcgen::PKCS_RSA_SHA256, RsaKeySize::_4096),
        "ECDSAP256" => KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256),
        "ECDSAP384" => KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384),
        "ECDSAP521" => KeyPair::generate_for(&rcgen::PKCS_ECDSA_P521_SHA512),
        // rcgen would write version 2 of PKCS#8, which OpenSSL 3.0 cannot read.
        "ED25519" => KeyPair::try_from(Ed25519KeyPair::generate()?.to_pkcs8v1()?.as_ref()),
        _ => return Err(format!("unknown key type {key_type:?}").into()),
    }?;
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    Ok((key.serialize_pem(), params.serialize_request(&key)?.der().to_vec()))
}

#[cfg(test)]
#[path = "certificate_test.rs"]
mod tests;

//! Drives a pod's certificate through issue, renewal and denial, with a fake signer.

use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::Error;
use k8s_openapi::api::core::v1::{Node, ServiceAccount};
use serde_json::{Value, from_value, json};

use super::*;

const CHAIN: &str = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";

#[derive(Default)]
struct Fixture {
    /// Named by their position.
    requests: Mutex<Vec<PodCertificateRequest>>,
    certificates: Certificates,
}

#[async_trait]
impl ApiLink for Fixture {
    async fn service_account(&self, _: &ObjectKey) -> Result<ServiceAccount, Error> {
        Ok(ServiceAccount::default())
    }
    async fn node(&self, _: &str) -> Result<Node, Error> {
        Ok(Node::default())
    }
    async fn request_certificate(
        &self,
        request: &PodCertificateRequest,
    ) -> Result<PodCertificateRequest, Error> {
        let (mut all, mut request) = (self.requests.lock(), request.clone());
        request.metadata.name = Some(all.len().to_string());
        all.push(request.clone());
        Ok(request)
    }
    fn certificate_request(&self, key: &ObjectKey) -> Option<Arc<PodCertificateRequest>> {
        self.requests.lock().get(key.name.parse::<usize>().unwrap()).cloned().map(Arc::new)
    }
}

impl Fixture {
    async fn key(&self) -> Result<String, String> {
        let source = from_value(json!({"keyType": "ED25519", "signerName": "example.com/a"})).unwrap();
        let pod = crate::volume::testing::claiming("p");
        Ok(self.certificates.get(self, &pod, ("v", 0), &source).await?.key)
    }

    fn answer(&self, status: Value) {
        self.requests.lock().last_mut().unwrap().status = from_value(status).unwrap();
    }
}

#[tokio::test]
async fn the_old_key_stays_until_the_new_certificate_is_issued() {
    let (it, issued) =
        (Fixture::default(), json!({"certificateChain": CHAIN, "beginRefreshAt": "2001-01-01T00:00:00Z"}));
    assert!(it.key().await.unwrap_err().contains("example.com/a"));
    it.answer(issued.clone());
    let first = it.key().await.unwrap();
    assert_eq!(it.key().await.unwrap(), first);
    assert_eq!(it.requests.lock().len(), 1, "a refresh time in the past causes no loop");

    for state in it.certificates.0.lock().values_mut() {
        state.issued.as_mut().unwrap().renew_at = Timestamp::UNIX_EPOCH;
    }
    assert_eq!(it.key().await.unwrap(), first);
    it.answer(issued);
    assert_ne!(it.key().await.unwrap(), first);
    assert_eq!(it.requests.lock().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_denied_request_is_repeated_only_after_its_deletion() {
    let it = Fixture::default();
    it.key().await.unwrap_err();
    let denial = json!({"type": "Denied", "reason": "Policy", "message": "no", "lastTransitionTime": "2001-01-01T00:00:00Z"});
    it.answer(json!({"conditions": [denial]}));
    tokio::time::advance(limits::CERTIFICATE_REQUEST_UNSEEN).await;
    assert_eq!(it.key().await.unwrap_err(), "PodCertificateRequest 0 is Denied: Policy: no");
    it.requests.lock().clear();
    assert!(it.key().await.unwrap_err().contains("not issued yet"));
    assert_eq!(it.requests.lock().len(), 1);
}

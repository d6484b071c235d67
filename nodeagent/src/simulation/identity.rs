//! Gets a node's certificates from the cluster's signer. Their keys stay in memory.

use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use balsa_client::{Client, ClientConfig, Credential, ObjectRef, Patch};
use k8s_openapi::api::certificates::v1::CertificateSigningRequest as Csr;
use rcgen::KeyPair;
use serde_json::json;

use crate::api_link::USER_AGENT;
use crate::rotation::request::{answer, request};

const SIGNER_TIMEOUT: Duration = Duration::from_secs(60);

pub async fn client(admin: &Client, config: &ClientConfig, node: &str) -> Result<Client> {
    let (pem, mut config) = (issue(admin, node, &[]).await?, config.pinned_to(&config.server));
    (config.credential, config.user_agent) =
        (Credential::ClientCert { cert_pem: pem.clone(), key_pem: pem }, USER_AGENT.to_owned());
    Ok(Client::for_node(config)?)
}

/// Returns a certificate and its key in one PEM. With `hosts`, it is for a server.
pub async fn issue(admin: &Client, node: &str, hosts: &[String]) -> Result<Vec<u8>> {
    let key = KeyPair::generate()?;
    let name = admin
        .create(&request(&key, node, hosts)?)
        .await
        .context("request a node's certificate")?
        .metadata
        .name
        .unwrap_or_default();
    let signed = async {
        let approval = Patch::Merge(
            json!({ "status": { "conditions": [{ "type": "Approved", "status": "True", "reason": "SimulatedNode" }] } }),
        );
        admin
            .patch::<Csr>(&ObjectRef::new("", &name).subresource("approval"), &approval)
            .await
            .context("approve a node's certificate")?;
        let answered = tokio::time::timeout(SIGNER_TIMEOUT, answer(admin.clone(), &name)).await;
        answered
            .context("no certificate was issued: the cluster's controllers must sign those of kubelets")?
            .map_err(|_| anyhow!("the cluster's signer refuses the certificate of {node}"))
    };
    let signed = signed.await;
    // Otherwise the cluster deletes it after an hour.
    admin.delete::<Csr>("", &name, &Default::default()).await.ok();
    Ok([signed?.trim_ascii_end(), key.serialize_pem().as_bytes()].join(&b'\n'))
}

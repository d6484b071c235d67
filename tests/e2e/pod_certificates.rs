//! A pod gets a certificate for each type of key, and follows a ClusterTrustBundle. The test is the signer.

use anyhow::{Context, Result, ensure};
use balsa_lab::Cluster;
use futures::{StreamExt, TryStreamExt};
use jiff::Timestamp;
use k8s_openapi::api::certificates::v1::PodCertificateRequest;
use kube::api::{Api, Patch, PatchParams};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Client, ResourceExt};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, SubjectPublicKeyInfo};
use serde_json::json;

use super::kube_rs::with_client;
use super::kubectl::{RUNNING, apply, create_pod, has_event, kubectl, sh, until_ready};

const KEY_TYPES: [&str; 6] = ["ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519", "RSA3072", "RSA4096"];

type Authority = CertifiedIssuer<'static, KeyPair>;

pub fn are_projected(cluster: &mut Cluster) -> Result<()> {
    let authority = publish_authority(cluster)?;
    let source = |key| json!({"podCertificate": {"signerName": "example.com/e2e", "keyType": key, "credentialBundlePath": key}});
    let mut sources = KEY_TYPES.map(source).to_vec();
    sources.push(json!({"clusterTrustBundle": {"name": "e2e", "path": "ca"}}));
    let container = json!({
        "name": "main", "image": "balsa.local/busybox:1", "command": ["sleep", "600"],
        "volumeMounts": [{"name": "tls", "mountPath": "/tls"}],
    });
    let spec =
        json!({"containers": [container], "volumes": [{"name": "tls", "projected": {"sources": sources}}]});
    create_pod(
        cluster,
        &json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "certified"}, "spec": spec}),
    )?;
    has_event(cluster, "certified", "waiting for the signer example.com/e2e")?;
    with_client(cluster, async |client| sign(client, &authority).await)?;
    until_ready(cluster, "pod/certified")?;
    for key_type in KEY_TYPES {
        let file = cluster.scratch().join(key_type);
        std::fs::write(&file, sh(cluster, "certified", &format!("cat /tls/{key_type}"))?)?;
        ensure!(
            openssl("pkey -pubout -in", &file)? == openssl("x509 -noout -pubkey -in", &file)?,
            "{key_type}: the certificate is for another key"
        );
    }
    ensure!(sh(cluster, "certified", "cat /tls/ca")? == authority.pem(), "the pod has another CA");
    let next = publish_authority(cluster)?.pem();
    cluster.kubectl_until(
        "the pod has the new CA",
        RUNNING,
        &["exec", "certified", "--", "cat", "/tls/ca"],
        |text| text == next,
    )?;
    kubectl(cluster, "delete pod/certified clustertrustbundle/e2e --now").map(drop)
}

fn openssl(line: &str, file: &std::path::Path) -> Result<String> {
    balsa_lab::process::output(std::process::Command::new("openssl").args(line.split(' ')).arg(file))
}

fn publish_authority(cluster: &Cluster) -> Result<Authority> {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(params, KeyPair::generate()?)?;
    let bundle = json!({
        "apiVersion": "certificates.k8s.io/v1", "kind": "ClusterTrustBundle",
        "metadata": {"name": "e2e"}, "spec": {"trustBundle": authority.pem()},
    });
    apply(cluster, "trust-bundle", &bundle.to_string())?;
    Ok(authority)
}

async fn sign(client: Client, authority: &Authority) -> Result<()> {
    let api: Api<PodCertificateRequest> = Api::namespaced(client, "default");
    let is_open =
        |request: &PodCertificateRequest| request.status.iter().all(|status| status.conditions.is_none());
    let requests = watcher(api.clone(), watcher::Config::default()).applied_objects();
    let mut requests = requests.try_filter(|request| std::future::ready(is_open(request))).boxed();
    for key_type in KEY_TYPES {
        let request = tokio::time::timeout(RUNNING, requests.try_next())
            .await
            .context(key_type)??
            .context("the watch ended")?;
        // rcgen cannot verify a request with a P-521 key.
        let file = tempfile::NamedTempFile::new()?;
        std::fs::write(&file, &request.spec.stub_pkc_s10_request.0)?;
        let key =
            SubjectPublicKeyInfo::from_pem(&openssl("req -inform der -noout -pubkey -in", file.path())?)?;
        let mut params = CertificateParams::default();
        let now = Timestamp::from_second(Timestamp::now().as_second())?;
        let [start, refresh, end] = [0, 1, 2].map(|hours| now + jiff::SignedDuration::from_hours(hours));
        [params.not_before, params.not_after] =
            [start, end].map(|time| std::time::SystemTime::from(time).into());
        let status = json!({"status": {
            "certificateChain": params.signed_by(&key, authority)?.pem(), "notBefore": start, "beginRefreshAt": refresh, "notAfter": end,
            "conditions": [{"type": "Issued", "status": "True", "reason": "Test", "message": "", "lastTransitionTime": now}],
        }});
        api.patch_status(&request.name_any(), &PatchParams::default(), &Patch::Merge(status)).await?;
    }
    Ok(())
}

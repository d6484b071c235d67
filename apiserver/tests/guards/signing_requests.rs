//! CertificateSigningRequests: what is checked is what gets signed, and an issued certificate stays.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::harness::Cluster;

const REQUESTS: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";

fn pem(group: &str) -> String {
    let mut params = rcgen::CertificateParams::default();
    params.distinguished_name.push(rcgen::DnType::OrganizationName, group);
    let key = rcgen::KeyPair::generate().expect("a key");
    params.serialize_request(&key).and_then(|request| request.pem()).expect("a request")
}

fn request(pem: &str) -> Value {
    let signer = "kubernetes.io/kube-apiserver-client";
    json!({
        "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest", "metadata": { "name": "r" },
        "spec": { "request": STANDARD.encode(pem), "signerName": signer, "usages": ["client auth"] },
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_pem_block_hides_nothing() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let (masters, team) = (pem("system:masters"), pem("team"));
    let hidden = request(&(masters.replace("CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST") + &team));
    admin.post(REQUESTS, &hidden).await.refused(422, "PEM block type must be CERTIFICATE REQUEST");
    admin.post(REQUESTS, &request(&(masters + &team))).await.refused(403, "system:masters");
    for (field, value, why) in [
        ("usages", json!(["client auth", "client auth"]), "spec.usages[1]: Duplicate value"),
        ("usages", json!(["anything"]), "spec.usages[0]: Unsupported value"),
        ("signerName", json!("kubernetes.io/legacy-unknown"), "the legacy signerName is not allowed"),
        ("signerName", json!("example.com/a/b"), "must be a fully qualified domain and path"),
    ] {
        let mut wrong = request(&team);
        wrong["spec"][field] = value;
        admin.post(REQUESTS, &wrong).await.refused(422, why);
    }

    // An older server may have stored it. It can still be labelled and denied.
    cluster.etcdctl(&["put", "/registry/certificatesigningrequests/r"], hidden.to_string().as_bytes());
    admin.merge(&format!("{REQUESTS}/r"), &json!({ "metadata": { "labels": { "a": "b" } } })).await.ok();
    let denied = json!({ "status": { "conditions": [{ "type": "Denied", "status": "True" }] } });
    admin.merge(&format!("{REQUESTS}/r/approval"), &denied).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_signer_writes_the_status_and_only_one_certificate() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    admin.create(REQUESTS, request(&pem("team"))).await;
    let approved = |reason: &str| json!({ "type": "Approved", "status": "True", "reason": reason });
    let conditions = |list: Value| json!({ "status": { "conditions": list } });
    admin.merge(&format!("{REQUESTS}/r/approval"), &conditions(json!([approved("Fine")]))).await.ok();

    let status = format!("{REQUESTS}/r/status");
    let rule =
        json!({ "apiGroups": ["*"], "resources": ["certificatesigningrequests/status"], "verbs": ["patch"] });
    admin.grant("status", "ann", None, json!([rule])).await;
    let noted = conditions(json!([approved("Reworded"), { "type": "Noted", "status": "True" }]));
    cluster.user("ann", &[]).merge(&status, &noted).await.refused(403, "not permitted to sign");
    let written = admin.merge(&status, &noted).await.ok();
    assert_eq!(written["status"]["conditions"][0]["reason"], "Fine");
    assert!(written["status"]["conditions"][1]["lastUpdateTime"].is_string());

    let issue = async |pem: &str| {
        admin.merge(&status, &json!({ "status": { "certificate": STANDARD.encode(pem) } })).await
    };
    issue("text").await.refused(422, "must contain at least one CERTIFICATE PEM block");
    issue(cluster.pki.ca_pem()).await.ok();
    issue("").await.refused(422, "updates may not modify existing certificate content");
}

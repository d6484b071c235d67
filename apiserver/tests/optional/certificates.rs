//! The rights that trust bundles and pod certificates take.

use base64::prelude::{BASE64_STANDARD, Engine};
use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use serde_json::{Value, json};

use super::start;
use crate::harness::Client;
use crate::{bare, named};

const BUNDLES: &str = "/apis/certificates.k8s.io/v1beta1/clustertrustbundles";
const REQUESTS: &str = "/apis/certificates.k8s.io/v1beta1/namespaces/default/podcertificaterequests";

/// The user `signer` has the right when this returns.
async fn grant(admin: &Client, verb: &str, resource: &str, names: &[&str]) {
    let rule =
        json!({ "apiGroups": ["*"], "resources": [resource], "verbs": [verb], "resourceNames": names });
    admin.grant(verb, "signer", None, json!([rule])).await;
}

/// Returns the UID once the cache has the object.
async fn create(admin: &Client, path: &str, object: Value) -> Value {
    admin.create(path, object).await["metadata"]["uid"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_bundle_of_a_signer_takes_the_right_to_attest() {
    let cluster = start("api/beta", "ClusterTrustBundle=true").await;
    let (admin, signer) = (cluster.admin(), cluster.user("signer", &[]));
    let bundle = |domain: &str| {
        let spec = json!({ "signerName": format!("{domain}/s"), "trustBundle": cluster.pki.ca_pem() });
        named(&format!("{domain}:s:x"), spec)
    };
    grant(&admin, "*", "clustertrustbundles", &[]).await;
    grant(&admin, "attest", "signers", &["own.test/*"]).await;
    signer.post(BUNDLES, &bundle("own.test")).await.ok();
    signer.post(BUNDLES, &bundle("other.test")).await.refused_with("not permitted to attest");
    admin.post(BUNDLES, &bundle("other.test")).await.ok();
    let change = async |metadata: Value| {
        signer.merge(&format!("{BUNDLES}/other.test:s:x"), &json!({ "metadata": metadata })).await
    };
    change(json!({ "labels": { "live": "yes" } })).await.refused_with("not permitted to attest");
    change(json!({ "finalizers": ["a.test/f"] })).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_asks_for_its_own_pods_and_only_the_signer_answers() {
    let cluster = start("api/beta", "PodCertificateRequest=true").await;
    let (admin, signer) = (cluster.admin(), cluster.user("signer", &[]));
    let [node, other] = ["system:node:n", "system:node:o"].map(|name| cluster.user(name, &["system:nodes"]));
    let core = "/api/v1/namespaces/default";
    let account = create(&admin, &format!("{core}/serviceaccounts"), bare("a")).await;
    let pod = async |node: &str| {
        let spec = json!({ "nodeName": node, "serviceAccountName": "a", "containers": [{ "name": "c", "image": "i" }] });
        create(&admin, &format!("{core}/pods"), named(node, spec)).await
    };
    let (key, mut params) = (KeyPair::generate().unwrap(), CertificateParams::default());
    let spec = json!({
        "signerName": "a.test/s", "podName": "n", "podUID": pod("n").await,
        "serviceAccountName": "a", "serviceAccountUID": account,
        "nodeName": "n", "nodeUID": create(&admin, "/api/v1/nodes", named("n", json!({}))).await,
        "stubPKCS10Request": BASE64_STANDARD.encode(params.serialize_request(&key).unwrap().der()),
    });
    for (wrong, why) in [
        (json!({ "nodeName": "o" }), "not the requesting node"),
        (json!({ "podName": "o", "podUID": pod("o").await }), "is not running on node"),
        (json!({ "serviceAccountName": "b" }), "differs from running pod"),
        (json!({ "nodeUID": "x" }), r#"nodes "n" with UID"#),
        (json!({ "podUID": "x" }), r#"pods "n" with UID"#),
        (json!({ "serviceAccountUID": "x" }), r#"serviceaccounts "a" with UID"#),
    ] {
        let mut spec = spec.clone();
        spec.as_object_mut().unwrap().extend(wrong.as_object().unwrap().clone());
        node.post(REQUESTS, &named("r", spec)).await.refused_with(why);
    }
    node.post(REQUESTS, &named("r", spec)).await.ok();
    for path in ["?fieldSelector=spec.nodeName=n", "/r"].map(|rest| format!("{REQUESTS}{rest}")) {
        assert_eq!((node.get(&path).await.code, other.get(&path).await.code), (200, 403), "{path}");
    }

    let (path, then) = (format!("{REQUESTS}/r/status"), "2020-01-01T00:00:00Z");
    let outcome =
        |kind: &str| json!([{ "type": kind, "status": "True", "reason": "R", "lastTransitionTime": then }]);
    let denied = json!({ "status": { "conditions": outcome("Denied") } });
    grant(&admin, "patch", "podcertificaterequests/status", &[]).await;
    node.merge(&path, &denied).await.refused_with("403");
    signer.merge(&path, &denied).await.refused_with(r#"not permitted to "sign""#);
    grant(&admin, "sign", "signers", &["a.test/s"]).await;
    (params.not_before, params.not_after) = (date_time_ymd(2020, 1, 1), date_time_ymd(2020, 1, 2));
    let backdated = json!({ "status": {
        "conditions": outcome("Issued"), "certificateChain": params.self_signed(&key).unwrap().pem(),
        "notBefore": then, "beginRefreshAt": "2020-01-01T12:00:00Z", "notAfter": "2020-01-02T00:00:00Z",
    } });
    signer.merge(&path, &backdated).await.refused_with("within 5 minutes");
    signer.merge(&path, &denied).await.ok();
}

//! The use of tokens in Secrets is tracked for the controller that cleans them up.

use http::Method;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use serde_json::json;

use crate::TOKEN_TRACKING;
use crate::harness::{Cluster, until};

#[tokio::test(flavor = "multi_thread")]
async fn each_use_is_noted_and_generated_tokens_are_warned_about() {
    let cluster = Cluster::start().await;
    let (admin, core) = (cluster.admin(), "/api/v1/namespaces/kube-system");
    let tracking = admin.get(TOKEN_TRACKING).await.ok();
    let since = tracking["data"]["since"].as_str().unwrap();
    let account = json!({ "metadata": { "name": "a" }, "secrets": [{ "name": "generated" }] });
    let account = admin.post(&format!("{core}/serviceaccounts"), &account).await.ok();
    let key = EncodingKey::from_ec_pem(cluster.pki.token_key().private_pem.as_bytes()).unwrap();
    for (name, invalid_since, expected) in
        [("manual", "", (200, false)), ("generated", "", (200, true)), ("invalid", since, (401, false))]
    {
        let claims = json!({
            "iss": "kubernetes/serviceaccount", "sub": "system:serviceaccount:kube-system:a",
            "kubernetes.io/serviceaccount/namespace": "kube-system", "kubernetes.io/serviceaccount/secret.name": name,
            "kubernetes.io/serviceaccount/service-account.name": "a",
            "kubernetes.io/serviceaccount/service-account.uid": account["metadata"]["uid"],
        });
        let token = jsonwebtoken::encode(&Header::new(Algorithm::ES256), &claims, &key).unwrap();
        let labels = json!({ "kubernetes.io/legacy-token-invalid-since": invalid_since });
        let secret =
            json!({ "metadata": { "name": name, "labels": labels }, "stringData": { "token": token } });
        admin.create(&format!("{core}/secrets"), secret).await;
        let reply = cluster
            .nobody()
            .send(Method::GET, "/api", &[("authorization", &format!("Bearer {token}"))], "")
            .await;
        assert_eq!((reply.code, reply.headers.contains_key("warning")), expected, "{name}");
        until("the use is noted", async || {
            let secret = admin.get(&format!("{core}/secrets/{name}")).await.ok();
            (secret["metadata"]["labels"]["kubernetes.io/legacy-token-last-used"].as_str()? >= since)
                .then_some(())
        })
        .await;
    }
}

//! Two servers on one store, of which only one serves a beta API.

use http::Method;
use serde_json::json;

use crate::harness::Cluster;

const RULES: &str = "/apis/resource.k8s.io/v1beta2/devicetaintrules";
const DISCOVERY: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
const KEY: &str = "/registry/peerserverleases/other";

#[tokio::test]
async fn a_resource_of_a_peer_is_served_while_its_address_is_published() {
    let cluster = Cluster::start_with(async |pki, directory| {
        let file = directory.join("peer-ca");
        tokio::fs::write(&file, pki.ca_pem()).await.unwrap();
        vec![format!("--peer-ca-file={}", file.display()), "--peer-advertise-ip=127.0.0.9".into()]
    })
    .await;
    let port = cluster.add_server(&["--runtime-config=resource.k8s.io/v1beta2".into()]).await;
    // Servers on one host would share a key.
    let endpoints = json!({"subsets": [{"addresses": [{"ip": "127.0.0.1"}], "ports": [{"port": port}]}]});
    cluster.etcdctl(&["put", KEY, &endpoints.to_string()], b"");
    let admin = cluster.admin();
    admin.until_code(RULES, 200).await;
    let published = cluster.etcdctl(&["get", "--prefix", "/registry/peerserverleases/apiserver-"], b"");
    let published = String::from_utf8_lossy(&published);
    assert!(
        published.contains("127.0.0.9") && published.contains(r#""apiserverIdentity":"apiserver-"#),
        "{published}"
    );

    let created = admin
        .post(RULES, &json!({"metadata": {"name": "a"}, "spec": {"taint": {"key": "k", "effect": "None"}}}))
        .await
        .ok();
    assert_eq!(created["apiVersion"], "resource.k8s.io/v1beta2");
    assert_eq!(cluster.user("eve", &[]).get(RULES).await.code, 403);
    assert_eq!(admin.send(Method::GET, RULES, &[("x-kubernetes-peer-proxied", "true")], "").await.code, 404);
    for profile in ["", ";profile=nopeer"] {
        let list =
            admin.send(Method::GET, "/apis", &[("accept", &format!("{DISCOVERY}{profile}"))], "").await.ok();
        assert_eq!(list.to_string().contains("v1beta2"), profile.is_empty());
    }
    assert!(admin.get("/metrics").await.text().contains("apiserver_rerouted_request_total{code=\"201\""));

    cluster.etcdctl(&["del", KEY], b"");
    admin.until_code(RULES, 404).await;
}

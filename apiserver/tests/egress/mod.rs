//! Each server sends its outgoing connections to the proxies of its own `--egress-selector-config-file`.

use std::path::Path;

use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufStream};
use tokio::net::UnixListener;
use tokio::sync::watch;

use crate::harness::{Cluster, until};

/// Starts a proxy that refuses every tunnel. Returns the flag that selects it, and the requests that it has seen.
fn proxy(directory: &Path, network: &str) -> (String, watch::Receiver<String>) {
    let socket = directory.join(network);
    let listener = UnixListener::bind(&socket).expect("a socket");
    let (log, seen) = watch::channel(String::new());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let mut stream = BufStream::new(stream);
            let mut line = String::new();
            // The server may have given up the connection.
            drop(stream.read_line(&mut line).await);
            log.send_modify(|log| log.push_str(&line));
            drop(stream.shutdown().await);
        }
    });
    let connection = json!({"proxyProtocol": "HTTPConnect", "transport": {"uds": {"udsName": socket}}});
    let configuration = json!({
        "apiVersion": "apiserver.k8s.io/v1beta1",
        "kind": "EgressSelectorConfiguration",
        "egressSelections": [{"name": network, "connection": connection}],
    });
    let file = socket.with_extension("json");
    std::fs::write(&file, configuration.to_string()).expect("a file");
    (format!("--egress-selector-config-file={}", file.display()), seen)
}

#[tokio::test]
async fn two_servers_in_one_process_have_their_own_routes() {
    let directory = tempfile::tempdir().unwrap();
    let (for_webhooks, webhook_proxy) = proxy(directory.path(), "controlplane");
    let (for_nodes, node_proxy) = proxy(directory.path(), "cluster");
    let first = Cluster::start_with(async |_, _| vec![for_webhooks]).await;
    let second = Cluster::start_with(async |_, _| vec![for_nodes]).await;
    let port = first.port;
    let hook = json!({
        "name": "a.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None",
        "clientConfig": {"url": format!("https://127.0.0.1:{port}/")},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["secrets"]}],
    });
    let node = json!({"metadata": {"name": "n"}, "status": {
        "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": port}},
    }});
    let pod = json!({"metadata": {"name": "p"}, "spec": {"nodeName": "n", "containers": [{"name": "c", "image": "i"}]}});
    let tunnel = format!("CONNECT 127.0.0.1:{port} ");

    let hooks = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
    first.admin().create(hooks, json!({"metadata": {"name": "a"}, "webhooks": [hook]})).await;
    until("the webhook is called through its proxy", async || {
        first
            .admin()
            .post("/api/v1/namespaces/default/secrets", &json!({"metadata": {"generateName": "s"}}))
            .await;
        webhook_proxy.borrow().contains(&tunnel).then_some(())
    })
    .await;
    assert_eq!(*node_proxy.borrow(), "");

    let admin = second.admin();
    admin.create("/api/v1/nodes", node).await;
    admin.post("/api/v1/namespaces/default/serviceaccounts", &json!({"metadata": {"name": "default"}})).await;
    admin.create("/api/v1/namespaces/default/pods", pod).await;
    until("the kubelet is called through its proxy", async || {
        admin.get("/api/v1/namespaces/default/pods/p/log").await;
        node_proxy.borrow().contains(&tunnel).then_some(())
    })
    .await;
}

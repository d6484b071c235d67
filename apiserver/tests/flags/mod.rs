//! Flags of kube-apiserver, and what a client sees of them.

use serde_json::{Value, json};

use crate::harness::webhook::Webhook;
use crate::harness::{Cluster, until};
use crate::{ACCOUNTS, PODS, bare};

fn words(line: &str) -> Vec<String> {
    line.split_whitespace().map(str::to_owned).collect()
}

fn object(kind: &str, name: &str, mut rest: Value) -> Value {
    (rest["apiVersion"], rest["kind"], rest["metadata"]) =
        (json!("v1"), json!(kind), json!({ "name": name }));
    rest
}

fn privileged(name: &str) -> Value {
    let container = json!({ "name": "a", "image": "x", "securityContext": { "privileged": true } });
    object("Pod", name, json!({ "spec": { "containers": [container] } }))
}

#[tokio::test]
async fn the_command_line_of_kubeadm_starts_the_server() {
    let started = Cluster::start_with(async |pki, directory| {
        pki.ensure_kubelet_client().unwrap();
        let line = include_str!("../../testdata/kubeadm-flags.txt");
        let mut flags = words(&line.replace("/etc/kubernetes", directory.to_str().unwrap()));
        // The harness chooses the ports, and its etcd has no TLS.
        flags.retain(|flag| !flag.starts_with("--etcd-") && !flag.starts_with("--secure-port"));
        flags
    });
    let mut cluster = started.await;
    let admin = cluster.admin();
    admin.post(ACCOUNTS, &bare("default")).await.ok();
    let mut stored = admin.post(PODS, &privileged("stored")).await.ok();

    cluster.flags = words("--allow-privileged=false");
    cluster.restart_server().await;
    assert_eq!(
        admin.post(PODS, &privileged("new")).await.json()["message"],
        "Pod \"new\" is invalid: spec.containers[0].securityContext.privileged: Forbidden: disallowed by cluster policy"
    );
    stored["metadata"]["labels"] = json!({ "still": "updatable" });
    admin.put(&format!("{PODS}/stored"), &stored).await.ok();
}

#[tokio::test]
async fn durations_and_names_follow_their_flags() {
    let line = "--event-ttl=1s --min-request-timeout=1 --shutdown-delay-duration=1h --external-hostname=api.test:443 \
                --default-not-ready-toleration-seconds=7 --service-account-max-token-expiration=2h";
    let cluster = Cluster::start_with(async |_, _| words(line)).await;
    let admin = cluster.admin();
    let events = "/api/v1/namespaces/default/events";
    admin.post(events, &object("Event", "e", json!({}))).await.ok();
    let mut watch = admin.watch("/api/v1/nodes?watch=1").await;

    admin.post(ACCOUNTS, &bare("default")).await.ok();
    let pod = admin.post(PODS, &privileged("p")).await.ok();
    assert_eq!([0, 1].map(|at| pod["spec"]["tolerations"][at]["tolerationSeconds"].clone()), [7, 300]);
    let request = json!({ "spec": { "expirationSeconds": 100_000 } });
    let token = admin.post(&format!("{ACCOUNTS}/default/token"), &request).await.ok();
    assert_eq!(token["spec"]["expirationSeconds"], 7200);
    let issuer = admin.get("/.well-known/openid-configuration").await.ok();
    assert_eq!(issuer["jwks_uri"], "https://api.test:443/openid/v1/jwks");
    assert_eq!(watch.next().await, None);
    until("the event expires", async || (admin.get(events).await.ok()["items"] == json!([])).then_some(()))
        .await;

    cluster.signal_server();
    admin.until_code("/readyz", 500).await;
    admin.post(PODS, &privileged("during-the-delay")).await.ok();
}

#[tokio::test]
async fn admission_plugins_follow_their_configuration() {
    let started = Cluster::start_with(async |_, directory| {
        let text = include_str!("admission.yaml").replace("/etc/kubernetes", directory.to_str().unwrap());
        std::fs::write(directory.join("admission.yaml"), text).unwrap();
        std::fs::write(directory.join("webhooks.yaml"), include_str!("webhooks.yaml")).unwrap();
        vec![format!("--admission-control-config-file={}/admission.yaml", directory.display())]
    });
    let cluster = started.await;
    let admin = cluster.admin();
    admin.post(ACCOUNTS, &bare("default")).await.ok();
    admin.post(PODS, &privileged("unlimited")).await.ok();
    let mut pod = privileged("p");
    pod["spec"]["priorityClassName"] = json!("system-node-critical");
    pod["spec"]["containers"][0]["resources"] = json!({ "requests": { "cpu": "1" } });
    for (name, why, spec) in [
        ("cpu", "consume: requests.cpu", json!({ "hard": { "requests.cpu": "1" } })),
        (
            "class",
            "match these scopes: [{PriorityClass In [system-node-critical]}]",
            json!({ "hard": { "pods": "1" }, "scopes": ["PriorityClass"] }),
        ),
    ] {
        let refusal = admin.post(PODS, &pod).await.json();
        assert_eq!(refusal["message"], format!("pods \"p\" is forbidden: insufficient quota to {why}"));
        let quota = object("ResourceQuota", name, json!({ "spec": spec }));
        admin.post("/api/v1/namespaces/default/resourcequotas", &quota).await.ok();
    }
    admin.post(PODS, &pod).await.ok();

    let echo = |_: &str, request: &Value| json!({ "allowed": false, "status": { "message": request["caller"].to_string() } });
    let hook = json!({
        "name": "a.example.test", "clientConfig": Webhook::serve(&cluster, echo).await.at("echo"),
        "sideEffects": "None", "admissionReviewVersions": ["v1"],
        "rules": [{ "apiGroups": [""], "apiVersions": ["v1"], "resources": ["secrets"], "operations": ["CREATE"] }],
    });
    let hooks = json!({ "metadata": { "name": "a" }, "webhooks": [hook] });
    admin.post("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations", &hooks).await.ok();
    let secret = object("Secret", "s", json!({}));
    let seen = until("the webhook is called", async || {
        let reply = admin.post("/api/v1/namespaces/default/secrets?dryRun=All", &secret).await;
        reply.json()["message"].as_str().map(str::to_owned)
    })
    .await;
    assert!(seen.ends_with(r#"{"authorization":"Bearer for-all","certificate":true}"#), "{seen}");
}

//! Secrets that are encrypted in etcd: those of a stock server, ours, and what happens when keys rotate.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use crate::harness::Cluster;

const SECRETS: &str = "/api/v1/namespaces/default/secrets";
/// Made by k8s.io/apiserver v0.36.0 with `KEY`.
const STOCK: &str = include_str!("../../src/encryption/testdata/stock.tsv");
const KEY: &str = "{name: key1, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}";
const NEXT_KEY: &str = "{name: key2, secret: ZmVkY2JhOTg3NjU0MzIxMA==}";

/// Restarts the server with these providers of secrets.
async fn configure(cluster: &mut Cluster, providers: &str) {
    let file = cluster.path("encryption.yaml");
    let text = format!(
        "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n\
         resources: [{{resources: [secrets], providers: [{providers}]}}]\n"
    );
    std::fs::write(&file, text).expect("written");
    cluster.flags = vec![format!("--encryption-provider-config={}", file.display())];
    cluster.restart_server().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn secrets_are_read_with_old_keys_and_written_with_the_newest() {
    let mut cluster = Cluster::start().await;
    let admin = cluster.admin();
    let secret = json!({ "metadata": { "name": "plain" }, "stringData": { "a": "hush" } });
    admin.post(SECRETS, &secret).await.ok();
    let stock = STOCK.lines().find_map(|line| line.strip_prefix("secrets\t")).expect("a secret");
    let (key, value) = stock.split_once('\t').expect("a value");
    cluster.etcdctl(&["put", key], &STANDARD.decode(value).expect("base64"));

    configure(&mut cluster, &format!("{{aesgcm: {{keys: [{KEY}]}}}}, {{identity: {{}}}}")).await;
    assert_eq!(admin.get(&format!("{SECRETS}/a")).await.ok()["metadata"]["name"], "a");
    let path = format!("{SECRETS}/plain");
    let plain = "/registry/secrets/default/plain";
    let begins = |cluster: &Cluster, with: &str| cluster.etcd_value(plain).starts_with(with.as_bytes());
    assert!(begins(&cluster, "{"));
    // Nothing changes but the key; after that nothing is left to write.
    for (providers, prefix) in [
        (format!("{{aesgcm: {{keys: [{KEY}]}}}}, {{identity: {{}}}}"), "k8s:enc:aesgcm:v1:key1:"),
        (format!("{{aesgcm: {{keys: [{NEXT_KEY}, {KEY}]}}}}"), "k8s:enc:aesgcm:v1:key2:"),
        (format!("{{identity: {{}}}}, {{aesgcm: {{keys: [{NEXT_KEY}]}}}}"), "{"),
    ] {
        configure(&mut cluster, &providers).await;
        let before = admin.get(&path).await.ok();
        let written = admin.put(&path, &before).await.ok();
        assert_ne!(written["metadata"]["resourceVersion"], before["metadata"]["resourceVersion"]);
        assert_eq!(written["data"], json!({ "a": "aHVzaA==" }));
        assert!(begins(&cluster, prefix), "{prefix}");
        assert_eq!(admin.put(&path, &written).await.ok(), written);
    }
    // No key reads the stock server's secret any more: lists say so, and what can be read is.
    assert_eq!(admin.get(SECRETS).await.code, 500);
    assert_eq!(admin.get(&path).await.code, 200);
}

//! Events and Leases in a second store, whose revisions differ from those of the main store.

use serde_json::{Value, json};

use crate::harness::{Cluster, until};

const EVENTS: &str = "/api/v1/namespaces/default/events";
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/default/leases";
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// The second cluster only lends its etcd.
async fn start() -> (Cluster, Cluster) {
    let second = Cluster::start().await;
    let flags = ["/events", "coordination.k8s.io/leases"]
        .map(|resource| format!("--etcd-servers-overrides={resource}#http://127.0.0.1:{}", second.etcd_port));
    (Cluster::start_with(async |_, _| flags.to_vec()).await, second)
}

fn named(name: &str) -> Value {
    json!({"metadata": {"name": name}, "involvedObject": {"namespace": "default"}})
}

fn version(object: &Value) -> u64 {
    object["metadata"]["resourceVersion"].as_str().and_then(|text| text.parse().ok()).expect("a number")
}

async fn advance(cluster: &Cluster, revisions: usize) {
    let admin = cluster.admin();
    for _ in 0..revisions {
        admin.post(CONFIG_MAPS, &json!({"metadata": {"generateName": "a"}})).await.ok();
    }
}

#[tokio::test]
async fn every_verb_uses_the_revisions_of_the_other_store() {
    let (main, second) = start().await;
    let admin = main.admin();
    for (path, ahead, lead) in [(EVENTS, &main, 50), (LEASES, &second, 100)] {
        advance(ahead, lead).await;
        let key = format!("/registry/{}/default/a", path.rsplit('/').next().unwrap());
        let from = version(&admin.get(path).await.ok());
        let mut watch = admin.watch(&format!("{path}?watch=true&resourceVersion={from}")).await;
        let created = version(&admin.post(path, &named("a")).await.ok());
        assert!(main.etcd_value(&key).is_empty() && !second.etcd_value(&key).is_empty());
        for query in
            [format!("/a?resourceVersion={created}"), format!("?resourceVersion={created}"), "/a".into()]
        {
            admin.get(&format!("{path}{query}")).await.ok();
        }
        let query = "watch=true&allowWatchBookmarks=true&timeoutSeconds=1";
        let bookmark =
            admin.watch(&format!("{path}?{query}&resourceVersion={created}")).await.next().await.unwrap();
        let changed =
            admin.merge(&format!("{path}/a"), &json!({"metadata": {"labels": {"b": "c"}}})).await.ok();
        assert!((created..version(&changed)).contains(&version(&bookmark["object"])));
        admin.delete(&format!("{path}/a"), &json!({})).await.ok();
        for line in ["ADDED a", "MODIFIED a", "DELETED a"] {
            assert_eq!(watch.line().await, line);
        }
        let past =
            admin.get(&format!("{path}?resourceVersion={created}&resourceVersionMatch=Exact")).await.ok();
        assert_eq!(version(&past["items"][0]), created);
    }

    assert_eq!(admin.get("/readyz").await.code, 200);
    drop(second);
    admin.until_code("/readyz/etcd-override-0", 500).await;
    let checks = admin.until_code("/readyz", 500).await.text();
    assert!(
        checks.contains("[+]etcd ok") && checks.contains("[-]etcd-override-readiness-0 failed"),
        "{checks}"
    );
    assert_eq!(admin.get("/readyz?exclude=etcd&exclude=etcd-readiness").await.code, 200);
    advance(&main, 1).await;
}

#[tokio::test]
async fn a_quota_counts_leases_in_the_other_store() {
    let (main, _second) = start().await;
    let admin = main.admin();
    let quota =
        json!({"metadata": {"name": "q"}, "spec": {"hard": {"count/leases.coordination.k8s.io": "2"}}});
    let quotas = "/api/v1/namespaces/default/resourcequotas";
    admin.post(quotas, &quota).await.ok();
    until("the cache has the quota", async || admin.get(quotas).await.ok()["items"].get(0).cloned()).await;
    let creates = ["a", "b", "c", "d"].map(async |name| admin.post(LEASES, &named(name)).await.code);
    let mut codes = futures::future::join_all(creates).await;
    codes.sort_unstable();
    assert_eq!(codes, [201, 201, 403, 403]);
}

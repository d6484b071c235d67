//! Details of responses on which client-go relies.

use http::Method;
use serde_json::{Value, json};

use crate::harness::Cluster;
use crate::{ADMISSION, MAPS, TABLE, bare, named};

#[tokio::test(flavor = "multi_thread")]
async fn a_listed_object_is_the_fetched_one_without_its_type() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let scaler = json!({ "maxReplicas": 1, "scaleTargetRef": { "apiVersion": "apps/v1", "kind": "Deployment", "name": "a" } });
    let converted = "/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers";
    for (path, object) in [(MAPS, bare("a")), (converted, named("a", scaler))] {
        let mut made = admin.post(path, &object).await.ok();
        made.as_object_mut().expect("an object").retain(|name, _| name != "apiVersion" && name != "kind");
        assert_eq!(admin.get(path).await.ok()["items"], json!([made]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_streamed_table_of_any_core_kind_ends_with_an_annotated_row() {
    let cluster = Cluster::start().await;
    let (admin, query) = (
        &cluster.admin(),
        "sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true",
    );
    let core = admin.get("/api/v1").await.ok();
    let watchable = core["resources"]
        .as_array()
        .expect("resources")
        .iter()
        .filter(|it| it["verbs"].to_string().contains("watch"));
    futures::future::join_all(watchable.map(|resource| async move {
        let path = format!(
            "/api/v1/{}?watch=true&timeoutSeconds=3&{query}",
            resource["name"].as_str().expect("a name")
        );
        let events = admin.send(Method::GET, &path, &[("accept", TABLE)], "").await.text();
        let bookmark = events.lines().find(|line| line.contains("BOOKMARK")).expect("a bookmark");
        let bookmark: Value = serde_json::from_str(bookmark).expect("JSON");
        let annotations = &bookmark["object"]["rows"][0]["object"]["metadata"]["annotations"];
        assert_eq!(annotations["k8s.io/initial-events-end"], "true", "{bookmark}");
    }))
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_requests_own_timeout_is_checked_and_obeyed() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    for path in ["/version", MAPS] {
        admin.get(&format!("{path}?timeout=soon")).await.refused(400, "invalid timeout specified");
        for unlimited in ["", "0s", "-1s", "100h"] {
            admin.get(&format!("{path}?timeout={unlimited}")).await.ok();
        }
    }
    let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let hook = json!({
        "name": "silent.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None", "timeoutSeconds": 30,
        "clientConfig": { "url": format!("https://{}", silent.local_addr().expect("an address")) },
        "rules": [{ "apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"], "operations": ["CREATE"] }],
    });
    let configuration = json!({ "metadata": { "name": "silent" }, "webhooks": [hook] });
    admin.create(&format!("{ADMISSION}/validatingwebhookconfigurations"), configuration).await;
    assert_eq!(admin.post(&format!("{MAPS}?timeout=100ms"), &bare("a")).await.code, 504);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_openapi_document_has_no_empty_list() {
    let cluster = Cluster::start().await;
    let document = cluster.admin().get("/openapi/v3/apis/policy/v1").await.ok().to_string();
    assert!(document.contains("\"parameters\"") && !document.contains("\":[]"));
}

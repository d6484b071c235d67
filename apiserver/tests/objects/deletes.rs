//! A delete removes no more than its query asks for.

use http::Method;
use serde_json::json;

use crate::harness::Cluster;
use crate::{MAPS, config_map, names, version};

#[tokio::test(flavor = "multi_thread")]
async fn a_collection_is_deleted_by_the_page_and_at_the_version_asked_for() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let create = async |name| admin.post(MAPS, &config_map(name, json!({ "set": "a" }))).await.ok();
    let all = format!("{MAPS}?labelSelector=set%3Da");
    let delete =
        async |query: &str| admin.send(Method::DELETE, &format!("{all}&{query}"), &[], "{}").await.ok();
    for name in ["a", "b"] {
        create(name).await;
    }
    let before_the_last = version(&create("c").await);
    create("d").await;

    let first = delete("limit=1").await;
    assert_eq!(names(&first), ["a"]);
    let token = first["metadata"]["continue"].as_str().expect("more pages");
    assert_eq!(names(&delete(&format!("limit=1&continue={token}")).await), ["b"]);
    assert_eq!(names(&admin.get(&all).await.ok()), ["c", "d"]);
    delete(&format!("resourceVersion={before_the_last}&resourceVersionMatch=Exact")).await;
    assert_eq!(names(&admin.get(&all).await.ok()), ["d"]);
}

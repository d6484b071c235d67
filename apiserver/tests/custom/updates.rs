//! Reads stay correct while their definition changes.

use serde_json::json;

use super::{WIDGETS, definition, establish, widget};
use crate::DEFINITIONS;
use crate::harness::Cluster;

#[tokio::test(flavor = "multi_thread")]
async fn reads_keep_their_objects_and_version_while_the_storage_version_changes() {
    let cluster = Cluster::start().await;
    let (admin, mut definition) = (cluster.admin(), definition());
    establish(&admin, &definition).await;
    admin.post(WIDGETS, &widget("one", json!({ "size": 1 }))).await.ok();
    let update = async {
        for round in 0..30 {
            for index in 0..2 {
                definition["spec"]["versions"][index]["storage"] = json!(round % 2 != index);
            }
            admin.merge(&format!("{DEFINITIONS}/widgets.example.com"), &definition).await.ok();
        }
    };
    let read = async {
        loop {
            let listed = admin.get(WIDGETS).await.ok()["items"][0].take();
            let cached = admin.get(&format!("{WIDGETS}/one?resourceVersion=0")).await.ok();
            let mut events = admin.watch(&format!("{WIDGETS}?watch=1")).await;
            let first = events.next().await.filter(|event| event["object"]["code"] != 410);
            for object in [listed, cached].into_iter().chain(first.map(|mut event| event["object"].take())) {
                assert_eq!(object["apiVersion"], "example.com/v1", "{object}");
            }
        }
    };
    tokio::select! {
        () = update => {}
        _ = read => {}
    }
}

//! The right to watch `podaddresses` shows a pod's labels and ports, and no way of asking shows more.

use balsa_wire::resources as pb;
use serde_json::json;

use super::doors::Doors;
use crate::harness::{Cluster, until};
use crate::{ACCOUNTS, PODS, bare};

#[tokio::test]
async fn pod_addresses_hide_the_rest_of_a_pod() {
    let cluster = Cluster::start().await;
    let (admin, mut doors) = (cluster.admin(), Doors::new(&cluster));
    admin.bind_role("peer", "balsa:node-services", "peer", None).await;
    admin.post(ACCOUNTS, &bare("hidden")).await.ok();
    let pod = json!({
        "metadata": {"name": "p", "labels": {"app": "shown"}, "annotations": {"a": "hidden"}},
        "spec": {"serviceAccountName": "hidden", "containers": [{
            "name": "hidden", "image": "hidden", "env": [{"name": "A", "value": "hidden"}],
            "ports": [{"name": "web", "containerPort": 8123}],
        }]},
    });
    admin.post(PODS, &pod).await.ok();

    let mut watch = async |user: &str, projection: pb::Projection, field_selector: &str| {
        let (group, version, resource) =
            ("networking.balsa.local".into(), "v1".into(), "podaddresses".into());
        let create = pb::WatchCreate {
            target: Some(pb::Target { group, version, resource, ..Default::default() }),
            projection: projection as i32,
            field_selector: field_selector.to_owned(),
            ..Default::default()
        };
        doors.subscribe(user, create).await.expect("a stream")
    };
    for projection in [pb::Projection::Full, pb::Projection::Metadata] {
        let allowed = async || Some(watch("peer", projection, "").await).filter(|seen| seen.code == 200);
        let seen = until("the binding counts", allowed).await.text;
        assert!(seen.contains("shown") && seen.contains("8123") && !seen.contains("hidden"), "{seen}");
    }
    assert_eq!(watch("peer", pb::Projection::Full, "spec.serviceAccountName=hidden").await.code, 400);
    assert!(watch("stranger", pb::Projection::Full, "").await.is_unauthorized());
}

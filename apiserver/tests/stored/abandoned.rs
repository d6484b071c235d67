//! Services that were removed or changed behind this server's back.

use serde_json::{Value, json};

use crate::harness::{Cluster, until};

const SERVICES: &str = "/api/v1/namespaces/default/services";

fn service(name: &str, node_port: u16) -> Value {
    json!({"metadata": {"name": name}, "spec": {"type": "NodePort", "ports": [{"port": 80, "nodePort": node_port}]}})
}

fn edit(cluster: &Cluster, key: &str, pointer: &str, value: Value) {
    let mut object: Value = serde_json::from_slice(&cluster.etcd_value(key)).expect("JSON");
    *object.pointer_mut(pointer).expect("the field exists") = value;
    cluster.etcdctl(&["put", key], object.to_string().as_bytes());
}

#[tokio::test]
async fn ports_and_addresses_without_a_service_are_released() {
    let mut cluster = Cluster::start().await;
    let admin = cluster.admin();
    let create = async |name, node_port| {
        let created = admin.post(SERVICES, &service(name, node_port)).await.ok();
        format!("/registry/ipaddresses/{}", created["spec"]["clusterIP"].as_str().unwrap())
    };
    let kept = create("kept", 30001).await;
    let gone = create("gone", 30002).await;
    let young = create("young", 30003).await;
    let moved = create("moved", 30004).await;
    for address in [&kept, &gone, &moved] {
        edit(&cluster, address, "/metadata/creationTimestamp", json!("2020-01-01T00:00:00Z"));
    }
    for name in ["gone", "young"] {
        cluster.etcdctl(&["del", &format!("/registry/services/specs/default/{name}")], b"");
    }
    edit(&cluster, "/registry/services/specs/default/moved", "/spec/ports/0/nodePort", json!(30005));

    cluster.restart_server().await;

    until("the address is released", async || cluster.etcd_value(&gone).is_empty().then_some(())).await;
    for node_port in 30002..=30004 {
        cluster.admin().post(SERVICES, &service(&format!("new-{node_port}"), node_port)).await.ok();
    }
    for key in [&kept, &young, &moved, "/registry/balsa/nodeports/30001"] {
        assert!(!cluster.etcd_value(key).is_empty(), "{key}");
    }
}

//! Hollow nodes: they register, renew their leases and report their pods as running, but start no container.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::Result;
use serde_json::json;

use crate::connection::{Access, Connection, Write};
use crate::objects;
use crate::requests::send_all;

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
/// A kubelet's default.
const RENEW_EVERY: Duration = Duration::from_secs(10);
/// A renewal waits for its answer, so one connection would fall behind on a busy server.
const NODES_PER_CONNECTION: usize = 20;
const START_PAUSE: Duration = Duration::from_millis(100);

pub async fn register(access: &Access, nodes: usize) -> Result<()> {
    send_all(access, (0..nodes).map(objects::node)).await?;
    // Admission taints each new node, and not every table runs the controller that removes the taint.
    let untainted = json!({ "spec": { "taints": null } });
    send_all(access, (0..nodes).map(|node| Write::patch(format!("/api/v1/nodes/node-{node}"), &untainted)))
        .await
}

/// Renews the leases, spread evenly over time, until it is dropped or a renewal fails.
pub async fn stay_alive(access: &Access, nodes: usize) -> Result<Infallible> {
    let lease = |node| {
        let name = format!("node-{node}");
        let spec = json!({ "holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": objects::now() });
        json!({ "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": { "name": name }, "spec": spec })
    };
    send_all(access, (0..nodes).map(|node| Write::create(LEASES, &lease(node)))).await?;
    let connections = nodes.div_ceil(NODES_PER_CONNECTION);
    let (start, step) = (tokio::time::Instant::now(), RENEW_EVERY / nodes as u32);
    let renew = async |mut turn: usize| {
        let mut connection = Connection::open(access).await?;
        loop {
            tokio::time::sleep_until(start + step * turn as u32).await;
            let node = turn % nodes;
            Write::patch(format!("{LEASES}/node-{node}"), &lease(node)).send(&mut connection).await?;
            turn += connections;
        }
    };
    futures::future::select_all((0..connections).map(|first| Box::pin(renew(first)))).await.0
}

/// Reports bound pods as running, until `pods` of them run.
pub async fn start_pods(access: &Access, pods: u32) -> Result<()> {
    let mut connection = Connection::open(access).await?;
    let mut started = 0;
    while started < pods {
        let list = connection
            .get("/api/v1/pods?limit=2000&fieldSelector=spec.nodeName!%3D,status.phase%3DPending")
            .await?;
        let start = |pod| {
            started += 1;
            objects::status_patch(pod, &objects::running(started))
        };
        send_all(access, list["items"].as_array().into_iter().flatten().map(start)).await?;
        tokio::time::sleep(START_PAUSE).await;
    }
    Ok(())
}

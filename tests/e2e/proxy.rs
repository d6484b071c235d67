//! The running proxy follows its node's zone, and writes its rules again when another program deletes them.

use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use anyhow::{Result, ensure};
use balsa_lab::{Cluster, Host, eventually};
use serde_json::json;

use super::kubectl::{RUNNING, kubectl};

const NODE_PORT: u16 = 30_095;

pub fn services_follow_the_zone_and_outlive_a_flush(cluster: &mut Cluster) -> Result<()> {
    let listen = || cluster.host().run_inside(|| TcpListener::bind((Host::ADDRESS, 0)));
    let zones = [("a", listen()??), ("b", listen()??)];
    let mut items = vec![json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "zoned"},
        "spec": {"type": "NodePort", "ports": [{"port": 80, "nodePort": NODE_PORT}]},
    })];
    for (zone, listener) in &zones {
        listener.set_nonblocking(true)?;
        items.push(json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
            "metadata": {"name": format!("zoned-{zone}"), "labels": {"kubernetes.io/service-name": "zoned"}},
            "ports": [{"port": listener.local_addr()?.port()}],
            "endpoints": [{"addresses": [Host::ADDRESS], "hints": {"forZones": [{"name": zone}]}}],
        }));
    }
    let manifest = cluster.scratch().join("zoned.json").display().to_string();
    std::fs::write(&manifest, json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string())?;
    cluster.kubectl_ok(&["create", "--validate=false", "-f", &manifest])?;

    let reaches_only = |wanted: &str| {
        eventually(&format!("all connections reach zone {wanted}"), RUNNING, || {
            for _ in 0..20 {
                let front = (Host::ADDRESS, NODE_PORT).into();
                cluster
                    .host()
                    .run_inside(|| TcpStream::connect_timeout(&front, Duration::from_secs(1)))??;
                let reached: Vec<_> =
                    zones.iter().filter(|zone| zone.1.accept().is_ok()).map(|zone| zone.0).collect();
                ensure!(reached == [wanted], "one reached {reached:?}");
            }
            Ok(())
        })
    };
    let label = |change: &str| {
        kubectl(cluster, &format!("label node/node-1 --overwrite topology.kubernetes.io/zone{change}"))
    };
    for (zone, _) in &zones {
        label(&format!("={zone}"))?;
        reaches_only(zone)?;
    }
    ensure!(cluster.host().command("nft").arg("flush table ip kube-proxy").status()?.success());
    reaches_only("b")?;
    label("-")?;
    cluster.kubectl_ok(&["delete", "-f", &manifest]).map(drop)
}

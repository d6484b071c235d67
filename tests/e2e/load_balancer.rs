//! LoadBalancer Services on the node's own address, asked from outside, and node ports on localhost.

use std::net::{TcpListener, UdpSocket};

use anyhow::{Context, Result, ensure};
use balsa_lab::{Cluster, Host, eventually};
use serde_json::json;

use super::clients::{http_get, http_get_from_outside, spread_over};
use super::hello::apply_hello;
use super::kubectl::{RUNNING, apply, has_event, kubectl, shows};

const INGRESS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/ingress.yaml");
const ADDRESSES: &str = "{.status.loadBalancer.ingress[*].ip}";

pub fn services_share_the_nodes_address(cluster: &mut Cluster) -> Result<()> {
    apply_hello(cluster)?;
    let local = "http://localhost:30080/";
    eventually("the node port answers on localhost", RUNNING, || {
        spread_over(3, || http_get(cluster, local))
    })?;

    for (name, port) in [("mail", 2525), ("game", 7777), ("proxy", 80)] {
        expose(cluster, name, port)?;
        is_served(cluster, name, port)?;
    }
    for (name, port, cause) in [
        ("second", 2525, "port 2525/TCP belongs to the Service default/mail"),
        ("ssh", 22, "port 22/TCP is reserved"),
        ("api", 6443, "port 6443/TCP is reserved"),
    ] {
        expose(cluster, name, port)?;
        has_event(cluster, name, cause)?;
        shows(cluster, &format!("service/{name}"), ADDRESSES, "")?;
    }
    kubectl(cluster, "delete service/mail")?;
    is_served(cluster, "second", 2525)?;

    source_ranges_hold(cluster)?;
    the_host_takes_its_port(cluster)?;
    datagrams_arrive(cluster)?;
    a_restart_changes_no_owner(cluster)?;
    an_ingress_takes_no_port(cluster)?;
    kubectl(cluster, "delete service second game proxy ssh api")?;
    shows(cluster, "nodes", r"{.items[*].metadata.annotations.network\.balsa\.local/load-balancers}", "")?;
    ensure!(http_get_from_outside(cluster, &url(80)).is_err(), "the port of a deleted Service is open");
    Ok(())
}

fn expose(cluster: &Cluster, name: &str, port: u16) -> Result<()> {
    let spec = json!({ "type": "LoadBalancer", "selector": { "app": "hello" }, "ports": [{ "port": port, "targetPort": 8080 }] });
    let service =
        json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": name }, "spec": spec });
    apply(cluster, "balanced.json", &service.to_string()).map(drop)
}

/// The address is published only after the rules are written, so the first request must succeed.
fn is_served(cluster: &Cluster, name: &str, port: u16) -> Result<()> {
    shows(cluster, &format!("service/{name}"), ADDRESSES, &Host::ADDRESS.to_string())?;
    http_get_from_outside(cluster, &url(port)).map(drop).with_context(|| format!("ask the Service {name}"))
}

fn source_ranges_hold(cluster: &Cluster) -> Result<()> {
    let only_the_node = json!({ "spec": { "loadBalancerSourceRanges": [format!("{}/32", Host::ADDRESS)] } });
    kubectl(cluster, &format!("patch service/second -p {only_the_node}"))?;
    eventually("the neighbour is shut out", RUNNING, || {
        let mut curl = cluster.host().outside_command("curl");
        let asked = curl.args(["-s", "--connect-timeout", "0.5", &url(2525)]).output()?;
        ensure!(!asked.status.success(), "it gets an answer");
        Ok(())
    })?;
    http_get(cluster, &url(2525)).map(drop)
}

fn the_host_takes_its_port(cluster: &Cluster) -> Result<()> {
    let listener = cluster.host().run_inside(|| TcpListener::bind("0.0.0.0:7777"))??;
    listener.set_nonblocking(true)?;
    has_event(cluster, "game", "port 7777/TCP belongs to a program of the host")?;
    shows(cluster, "service/game", ADDRESSES, "")?;
    eventually("the neighbour reaches the host's program", RUNNING, || {
        cluster.host().outside_command("curl").args(["-s", "--max-time", "0.5", &url(7777)]).output()?;
        Ok(listener.accept().map(drop)?)
    })
}

/// The host has only the TCP port of this number. busybox has no server for UDP, so the endpoint is a socket of the test.
fn datagrams_arrive(cluster: &Cluster) -> Result<()> {
    let endpoint = cluster.host().run_inside(|| UdpSocket::bind((Host::ADDRESS, 0)))??;
    endpoint.set_nonblocking(true)?;
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": { "name": "voice" },
        "spec": { "type": "LoadBalancer", "ports": [{ "port": 6443, "protocol": "UDP" }] },
    });
    let slice = json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": { "name": "voice", "labels": { "kubernetes.io/service-name": "voice" } },
        "ports": [{ "port": endpoint.local_addr()?.port(), "protocol": "UDP" }],
        "endpoints": [{ "addresses": [Host::ADDRESS] }],
    });
    let manifest = apply(cluster, "voice.yaml", &format!("---\n{slice}\n---\n{service}"))?;
    eventually("a datagram arrives", RUNNING, || {
        let send = format!("echo >/dev/udp/{}/6443", Host::ADDRESS);
        cluster.host().outside_command("bash").args(["-c", &send]).output()?;
        Ok(endpoint.recv(&mut [0]).map(drop)?)
    })?;
    cluster.kubectl_ok(&["delete", "-f", &manifest]).map(drop)
}

/// The host's program has stopped by now, and may be restarting too.
fn a_restart_changes_no_owner(cluster: &mut Cluster) -> Result<()> {
    cluster.process().kill_nine()?;
    cluster.resume()?;
    has_event(cluster, "game", "before the node agent started")?;
    is_served(cluster, "proxy", 80)
}

fn an_ingress_takes_no_port(cluster: &Cluster) -> Result<()> {
    cluster.kubectl_ok(&["apply", "-f", INGRESS])?;
    has_event(cluster, "hello", "belongs to the LoadBalancer Service default/proxy")?;
    is_served(cluster, "proxy", 80)?;
    cluster.kubectl_ok(&["delete", "-f", INGRESS]).map(drop)
}

fn url(port: u16) -> String {
    format!("http://{}:{port}/", Host::ADDRESS)
}

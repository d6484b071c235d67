//! Cluster DNS runs beside the host's own name server and a host port 53, and serves the ConfigMap `coredns-custom`.

use std::net::{TcpListener, UdpSocket};

use anyhow::{Context, Result, ensure};
use balsa_lab::{Cluster, binary, eventually};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::kubectl::{RUNNING, apply, create_pod, get_until, kubectl, sh, until_ready};
use super::node_process::signal;
use super::output::{says, stdout_of};

const API: &str = "kubernetes.default.svc.cluster.local.";

pub fn runs_beside_other_name_servers() -> Result<()> {
    let resolv_conf = tempfile::NamedTempFile::new()?;
    std::fs::write(&resolv_conf, "nameserver 127.0.0.1\nsearch before.test\n")?;
    let flag = format!("--nodeagent-arg=resolv-conf={}", resolv_conf.path().display());
    let mut cluster = Cluster::prepare(&[&flag])?;
    // The host's server binds all addresses, first before Balsa starts and then after it.
    let earlier = bind(&cluster, 53)?;
    cluster.resume()?;
    drop(earlier);
    let _hosts_server = serve(&cluster, 53, 7)?;
    let _office_server = serve(&cluster, 5300, 8)?;
    std::fs::write(&resolv_conf, "nameserver 127.0.0.1\nsearch lan.test. .\n")?;

    apply(&cluster, "dns.yaml", include_str!("manifests/dns.yaml"))?;
    start_pod(&cluster, "client", json!({}), json!([]))?;
    let on_host = json!({"hostNetwork": true, "dnsPolicy": "ClusterFirstWithHostNet"});
    start_pod(&cluster, "on-host", on_host, json!([]))?;
    says(&sh(&cluster, "client", "cat /etc/resolv.conf")?, " cluster.local lan.test\n")?;
    for (name, address) in [
        ("outside.example.", "192.0.2.7"),
        ("wiki.office.example.", "192.0.2.8"),
        ("nas.home.test.", "192.0.2.9"),
        ("node-1.", "10.213.0.2"),
        ("legacy.default.svc.cluster.local.", "10.96.0.1"),
    ] {
        finds(&cluster, "client", name, address)?;
    }
    let events = "events -n kube-system --field-selector involvedObject.name=coredns-custom";
    get_until(&cluster, "the directive is reported", events, "{.items[*]['type','message']}", |shown| {
        shown.starts_with("Warning home.server, line 2: \"log\" is ignored")
    })?;
    serves_without_the_right_to_read(&mut cluster)?;

    start_pod(
        &cluster,
        "blocker",
        json!({}),
        json!([{"containerPort": 53, "hostPort": 53, "protocol": "UDP"}]),
    )?;
    finds(&cluster, "client", API, "10.96.0.1")?;
    finds(&cluster, "on-host", API, "10.96.0.1")?;

    let rules = || stdout_of(cluster.host().command("nft").args(["list", "ruleset"]));
    says(&rules()?, "10.96.0.10:10253")?;
    stdout_of(cluster.host().command(binary("balsa")?).args(["down", "--data-dir"]).arg(cluster.data_dir()))?;
    let left = rules()?;
    ensure!(!left.contains("10.96.0.10"), "rules for DNS are left:\n{left}");
    Ok(())
}

/// An older or upstream API server lacks the binding.
fn serves_without_the_right_to_read(cluster: &mut Cluster) -> Result<()> {
    let may = |line: &str| {
        let line =
            format!("auth can-i -n kube-system --as system:node:node-1 --as-group system:nodes {line}");
        kubectl(cluster, &line).is_ok()
    };
    ensure!(may("watch configmaps/coredns-custom") && !may("watch configmaps/kubeadm-config"));
    kubectl(cluster, "-n kube-system delete rolebinding balsa:node-dns")?;
    signal(cluster.pids()?[1], Signal::SIGKILL)?;
    finds(cluster, "client", "wiki.office.example.", "192.0.2.7")?;
    finds(cluster, "client", API, "10.96.0.1")?;
    kubectl(cluster, "-n kube-system create rolebinding again --role=balsa:node-dns --group=system:nodes")?;
    finds(cluster, "client", "wiki.office.example.", "192.0.2.8")?;
    kubectl(cluster, "-n kube-system delete configmap coredns-custom")?;
    finds(cluster, "client", "wiki.office.example.", "192.0.2.7")
}

fn start_pod(cluster: &Cluster, name: &str, mut spec: Value, ports: Value) -> Result<()> {
    spec["terminationGracePeriodSeconds"] = 0.into();
    spec["containers"] = json!([{"name": "main", "image": "balsa.local/busybox:1", "command": ["sleep", "600"], "ports": ports}]);
    let metadata = json!({"name": name, "labels": {"app": name}});
    create_pod(cluster, &json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}))?;
    until_ready(cluster, &format!("pod/{name}"))
}

fn finds(cluster: &Cluster, pod: &str, name: &str, address: &str) -> Result<()> {
    eventually(&format!("{pod} finds {name}"), RUNNING, || {
        says(&sh(cluster, pod, &format!("nslookup -type=a {name}"))?, &format!("Address: {address}\n"))
    })
}

fn bind(cluster: &Cluster, port: u16) -> Result<(UdpSocket, TcpListener)> {
    let all = ("0.0.0.0", port);
    let bound = cluster.host().run_inside(|| anyhow::Ok((UdpSocket::bind(all)?, TcpListener::bind(all)?)))?;
    bound.with_context(|| format!("listen on port {port} of all addresses"))
}

/// Answers every query over UDP with the address 192.0.2.`number`.
fn serve(cluster: &Cluster, port: u16, number: u8) -> Result<TcpListener> {
    const HEADER_BYTES: usize = 12;
    let (udp, tcp) = bind(cluster, port)?;
    std::thread::spawn(move || {
        let mut query = [0; 512];
        while let Ok((_, client)) = udp.recv_from(&mut query) {
            let name_bytes = query[HEADER_BYTES..].iter().take_while(|byte| **byte != 0).count() + 1;
            // RFC 1035 §4.1: a response with one question and one answer, whose name points at the question's.
            let header = [0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0];
            let question = &query[HEADER_BYTES..HEADER_BYTES + name_bytes + 4];
            let record = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 192, 0, 2, number];
            udp.send_to(&[&query[..2], &header, question, &record].concat(), client).ok();
        }
    });
    Ok(tcp)
}

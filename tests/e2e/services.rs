//! Services of every kind, and their names: affinity, local policy, no endpoints, headless, external names, SRV, PTR.

use std::net::UdpSocket;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use balsa_lab::host::{ip, run_in_namespace};
use balsa_lab::{Cluster, Host, eventually};

use super::clients::{http_get, http_get_from_outside, spread_over};
use super::kubectl::{RUNNING, get, rolled_out, sh, until_ready};

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/manifests/services.yaml");

pub fn services_of_every_kind(cluster: &mut Cluster) -> Result<()> {
    cluster.kubectl_ok(&["apply", "-f", MANIFEST])?;
    rolled_out(cluster, "deployment/named")?;
    until_ready(cluster, "pod/asks")?;
    affinity_holds_and_ends(cluster)?;
    let local = format!("http://{}:30090/", Host::ADDRESS);
    spread_over(2, || http_get_from_outside(cluster, &local)).context("externalTrafficPolicy Local")?;
    nobody_there_is_refused(cluster)?;
    names(cluster)?;
    datagrams_reach_the_pods(cluster)?;
    cluster.kubectl_ok(&["delete", "-f", MANIFEST, "--now", "--timeout=60s"]).map(drop)
}

fn address(cluster: &Cluster, service: &str) -> Result<String> {
    cluster.kubectl_ok(&["get", "service", service, "-o", "jsonpath={.spec.clusterIP}"])
}

/// The same pod while calls come within the timeout; once it is over, sometimes another one.
fn affinity_holds_and_ends(cluster: &Cluster) -> Result<()> {
    let url = format!("http://{}/", address(cluster, "sticky")?);
    let first = eventually("the service answers", RUNNING, || http_get(cluster, &url))?;
    for _ in 0..10 {
        let again = http_get(cluster, &url)?;
        ensure!(again == first, "{first:?} answered first, {again:?} within the timeout");
    }
    // Forgotten, the client draws again; more draws than that many fair coins would ever need.
    for _ in 0..40 {
        eventually("the kernel forgets the client", RUNNING, || {
            let sets = cluster.host().command("nft").args(["list", "sets"]).output().context("run nft")?;
            let sets = String::from_utf8_lossy(&sets.stdout).into_owned();
            if sets.contains("expires") { bail!("it still knows:\n{sets}") } else { Ok(()) }
        })?;
        if http_get(cluster, &url)? != first {
            return Ok(());
        }
    }
    bail!("the affinity to {first:?} outlives its timeout")
}

/// Refused at once (curl's error 7), not left waiting.
fn nobody_there_is_refused(cluster: &Cluster) -> Result<()> {
    let at_once = |url: &str, asked: Result<String>| {
        let Err(refused) = asked else { bail!("{url} answered, and has no endpoints") };
        ensure!(format!("{refused:#}").contains("(7)"), "{url} is not refused at once: {refused:#}");
        Ok(())
    };
    let cluster_ip = format!("http://{}/", address(cluster, "deserted")?);
    at_once(&cluster_ip, http_get(cluster, &cluster_ip))?;
    let node_port = format!("http://{}:30091/", Host::ADDRESS);
    at_once(&node_port, http_get(cluster, &node_port))?;
    at_once(&node_port, http_get_from_outside(cluster, &node_port))
}

/// busybox has no server for UDP, so the test itself answers within the pods' networks.
fn datagrams_reach_the_pods(cluster: &Cluster) -> Result<()> {
    let pods = get(cluster, "pods -l app=named", "{.items[*].status.podIP}")?;
    let service = address(cluster, "plain")?;
    let done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let answer = |pod: &str| {
            let namespace = namespace_with(cluster, pod)?;
            let socket = run_in_namespace(&namespace, || UdpSocket::bind("0.0.0.0:5353"))?.context("bind")?;
            socket.set_read_timeout(Some(POLL)).context("limit the wait")?;
            let (done, pod) = (&done, pod.to_owned());
            scope.spawn(move || {
                let mut question = [0; 16];
                while !done.load(Ordering::Relaxed) {
                    if let Ok((_, client)) = socket.recv_from(&mut question) {
                        // The client asks again if an answer is lost.
                        let _ = socket.send_to(pod.as_bytes(), client);
                    }
                }
            });
            Ok(())
        };
        let pods: Vec<&str> = pods.split(' ').collect();
        let asked = pods.iter().try_for_each(|pod| answer(pod)).and_then(|()| {
            spread_over(pods.len(), || cluster.host().run_inside(|| ask_by_datagram(&service))?)
        });
        done.store(true, Ordering::Relaxed);
        asked.context("UDP through the Service")
    })
}

const POLL: Duration = Duration::from_millis(100);

/// From a port of its own each time, which draws a pod anew.
fn ask_by_datagram(service: &str) -> Result<String> {
    let socket = UdpSocket::bind("0.0.0.0:0").context("bind")?;
    socket.set_read_timeout(Some(RUNNING)).context("limit the wait")?;
    socket.connect((service, 53)).context("connect")?;
    socket.send(b"who").context("ask")?;
    let mut answer = [0; 64];
    let length = socket.recv(&mut answer).context("no answer")?;
    Ok(String::from_utf8_lossy(&answer[..length]).into_owned())
}

/// The network namespace of the pod with `address`. Other clusters use the same addresses, but only the namespaces that are
/// linked to this host have an id there.
fn namespace_with(cluster: &Cluster, address: &str) -> Result<String> {
    let listed = ip(&format!("-n {} netns list", cluster.host().namespace()))?;
    for name in listed.lines().filter_map(|line| Some(line.split_once(" (id:")?.0.to_owned())) {
        let shown =
            Command::new("ip").args(["-n", &name, "-o", "-4", "address"]).output().context("run ip")?;
        if String::from_utf8_lossy(&shown.stdout).contains(&format!(" {address}/")) {
            return Ok(name);
        }
    }
    bail!("no network namespace has the address {address}")
}

fn names(cluster: &Cluster) -> Result<()> {
    let lookup = |kind: &str, name: &str| {
        cluster.kubectl_ok(&["exec", "asks", "--", "nslookup", &format!("-type={kind}"), name])
    };
    let pods = get(cluster, "pods -l app=named", "{.items[*].status.podIP}")?;
    let plain = address(cluster, "plain")?;
    let reversed = |address: &str| {
        let parts: Vec<&str> = address.split('.').rev().collect();
        format!("{}.in-addr.arpa", parts.join("."))
    };
    let said = lookup("a", "headless.default.svc.cluster.local")?;
    for pod in pods.split(' ') {
        ensure!(said.contains(&format!("Address: {pod}")), "headless has no {pod}:\n{said}");
        let said = lookup("srv", "_http._tcp.headless.default.svc.cluster.local")?;
        let target = format!("8080 {}.headless.default.svc.cluster.local", pod.replace('.', "-"));
        ensure!(said.contains(&target), "no SRV record {target}:\n{said}");
    }
    let said = lookup("srv", "_dns._udp.plain.default.svc.cluster.local")?;
    ensure!(said.contains("53 plain.default.svc.cluster.local"), "SRV of a ClusterIP:\n{said}");
    let said = lookup("ptr", &reversed(&plain))?;
    ensure!(said.contains("name = plain.default.svc.cluster.local"), "PTR of a ClusterIP:\n{said}");
    let said = lookup("a", "outside.default.svc.cluster.local")?;
    ensure!(
        said.contains("canonical name = plain.default.svc.cluster.local") && said.contains(&plain),
        "an external name that is one of ours:\n{said}"
    );
    // A short name goes through the search list of the pod.
    let answer = sh(cluster, "asks", "printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 5 plain 80")?;
    ensure!(answer.contains("named-"), "by its short name the service answered:\n{answer}");
    Ok(())
}

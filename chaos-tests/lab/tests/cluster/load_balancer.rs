//! A client on the machines' link uses a Service of type LoadBalancer while the answering node fails.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use balsa_lab::cluster::{KubeCluster, Setup};
use balsa_lab::scenario::Disk;
use balsa_lab::topology::{Kind, Role, Topology};
use balsa_lab::{Host, Network, Target, eventually};

/// Only an overloaded machine needs this long.
const PATIENCE: Duration = Duration::from_secs(180);
const REQUEST_TIMEOUT: Duration = Duration::from_millis(300);
const WORKERS: [&str; 2] = ["w1", "w2"];
const HEALTH_PORT: u16 = 30999;

/// With the policy Local and session affinity, the pod that answers a request tells which node has the address.
const SERVICE: &str = "
apiVersion: v1
kind: Service
metadata: { name: web }
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  sessionAffinity: ClientIP
  healthCheckNodePort: 30999
  loadBalancerSourceRanges: [10.214.0.250/32]
  selector: { app: web }
  ports: [{ port: 80 }]
";
const POD: &str = "
apiVersion: v1
kind: Pod
metadata: { name: NODE, labels: { app: web } }
spec:
  nodeName: NODE
  containers:
  - name: web
    image: balsa.local/busybox:latest
    imagePullPolicy: Never
    command: [sh, -c, 'mkdir /www; echo NODE > /www/index.html; exec httpd -f -h /www']
";

struct Lab {
    cluster: KubeCluster,
    address: Ipv4Addr,
}

#[test]
fn a_load_balancer_address_moves_when_its_node_fails() -> Result<()> {
    let folder = balsa_lab::sweep::temp_dir()?;
    let mut lab = Lab::start(folder.path())?;
    let first = eventually("the address answers", PATIENCE, || lab.answering_node())?;
    let second = WORKERS[usize::from(first == WORKERS[0])];
    ensure!(
        get(lab.host("lb")?, (lab.address, 80)).is_err(),
        "a client outside the source ranges was served"
    );

    let api = lab.cluster.setup().topology.addresses_of(Role::Apiserver)[0];
    ip(lab.host(&first)?, &format!("route add blackhole {api}"))?;
    eprintln!("moved from a node without the apiserver after {:.1?}", lab.wait_for_move_to(second)?);
    ip(lab.host(&first)?, &format!("route del blackhole {api}"))?;

    lab.cluster.kubectl_ok(&["label", "pod", second, "app-"])?;
    eprintln!("gap after the loss of the pod: {:.1?}", lab.wait_for_move_to(&first)?);
    lab.wait_for_health(second, "503")?;
    lab.cluster.kubectl_ok(&["label", "pod", second, "app=web"])?;
    lab.wait_for_health(second, "200")?;

    lab.spread_without_affinity(&first)?;

    lab.cluster.power_off(lab.machine(&first)?)?;
    eprintln!("gap after the power cut: {:.1?}", lab.wait_for_move_to(second)?);

    lab.outlast_the_control_plane(second)?;

    lab.cluster.kubectl_ok(&["delete", "service", "web", "--timeout=3m"])?;
    eventually("no node answers for a deleted Service", PATIENCE, || lab.check_unresolved())?;
    let claims = lab.cluster.kubectl_ok(&["get", "ipaddresses"])?;
    ensure!(!claims.contains(&lab.address.to_string()), "the address was not released: {claims}");
    Ok(())
}

impl Lab {
    fn start(folder: &std::path::Path) -> Result<Self> {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let setup = Setup {
            topology: Topology { kind: Kind::Stacked, members: 1, workers: 2 },
            data: folder.to_owned(),
            folder: folder.to_owned(),
            disk: Disk::Plain,
            store: Target::Balsa,
            images: Vec::new(),
        };
        let mut cluster = KubeCluster::start(setup, Network::create()?)?;
        cluster.wait_ready(PATIENCE)?;
        let pods = WORKERS.map(|node| POD.replace("NODE", node)).join("---");
        eventually("the pods are admitted", PATIENCE, || cluster.apply(&pods))?;
        cluster.apply(SERVICE)?;
        let query = ["get", "service", "web", "-o=jsonpath={.status.loadBalancer.ingress[0].ip}"];
        let address = eventually("the Service has an address", PATIENCE, || {
            Ok(cluster.kubectl_ok(&query)?.parse()?)
        })?;
        let lab = Self { cluster, address };
        WORKERS.iter().try_for_each(|node| lab.wait_for_health(node, "200"))?;
        Ok(lab)
    }

    fn machine(&self, name: &str) -> Result<usize> {
        self.cluster.machines().iter().position(|machine| machine.name() == name).context("no such machine")
    }

    fn host(&self, name: &str) -> Result<&Host> {
        Ok(self.cluster.machines()[self.machine(name)?].host())
    }

    fn client(&self) -> &Host {
        self.cluster.clients_host().expect("a cluster of a test has one")
    }

    fn answering_node(&self) -> Result<String> {
        Ok(get(self.client(), (self.address, 80))?.lines().last().context("an empty response")?.to_owned())
    }

    fn wait_for_move_to(&self, node: &str) -> Result<Duration> {
        let start = Instant::now();
        eventually(&format!("the address moves to {node}"), PATIENCE, || {
            ensure!(self.answering_node()? == node);
            Ok(start.elapsed())
        })
    }

    fn spread_without_affinity(&self, holder: &str) -> Result<()> {
        for (affinity, expected) in [("None", &WORKERS[..]), ("ClientIP", &[holder])] {
            let patch = format!("spec: {{sessionAffinity: {affinity}}}");
            self.cluster.kubectl_ok(&["patch", "service", "web", "-p", &patch])?;
            eventually(&format!("a client reaches {expected:?}"), PATIENCE, || {
                let nodes = (0..32).map(|_| self.answering_node()).collect::<Result<BTreeSet<_>>>()?;
                ensure!(nodes.iter().eq(expected), "{nodes:?}");
                Ok(())
            })?;
        }
        Ok(())
    }

    fn wait_for_health(&self, node: &str, status: &str) -> Result<()> {
        eventually(&format!("the health port of {node} says {status}"), PATIENCE, || {
            let response = get(self.client(), (self.host(node)?.address(), HEALTH_PORT))?;
            ensure!(response.split(' ').nth(1) == Some(status), "{response}");
            Ok(())
        })
    }

    /// There is one apiserver, so pausing it takes the control plane from all nodes.
    fn outlast_the_control_plane(&mut self, holder: &str) -> Result<()> {
        let apiserver = self
            .cluster
            .units()
            .iter()
            .position(|unit| unit.role == Role::Apiserver)
            .context("no apiserver")?;
        self.cluster.pause_unit(apiserver)?;
        let log = self.cluster.setup().folder.join(format!("{holder}-nodeagent.log"));
        eventually("the holder notices the outage", PATIENCE, || {
            ensure!(std::fs::read_to_string(&log)?.contains("last resort"));
            Ok(())
        })?;
        ip(self.client(), &format!("neigh flush to {}", self.address))?;
        eventually("the address answers without a control plane", PATIENCE, || self.answering_node())?;
        self.cluster.resume_unit(apiserver)
    }

    /// Succeeds once the client's kernel has given up asking for the address.
    fn check_unresolved(&self) -> Result<()> {
        let entry = ip(self.client(), &format!("neigh show {}", self.address))?;
        if entry.is_empty() || entry.contains("lladdr") {
            ip(self.client(), &format!("neigh flush to {}", self.address))?;
            let _ = self.answering_node();
        }
        ensure!(entry.contains("FAILED"), "{entry}");
        Ok(())
    }
}

fn get(from: &Host, to: (Ipv4Addr, u16)) -> Result<String> {
    from.run_inside(|| {
        let mut stream = TcpStream::connect_timeout(&SocketAddr::from(to), REQUEST_TIMEOUT)?;
        stream.set_read_timeout(Some(REQUEST_TIMEOUT * 10))?;
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        Ok(response)
    })?
}

fn ip(host: &Host, line: &str) -> Result<String> {
    let output = host.command("ip").args(line.split(' ')).output()?;
    ensure!(output.status.success(), "ip {line}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

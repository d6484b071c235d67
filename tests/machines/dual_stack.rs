//! Clusters with IPv6: a pod on one machine reaches a pod on another in each family, directly and through a Service.

use anyhow::{Result, ensure};

use crate::harness::{Machine, Site, run, says, until};

const WEB: &str = "
apiVersion: v1
kind: Pod
metadata: { name: NODE, labels: { app: NODE } }
spec:
  nodeName: NODE
  containers:
  - name: main
    image: balsa.local/busybox:1
    command: [sh, -c, 'mkdir /www; echo I am NODE > /www/index.html; exec httpd -f -p 80 -h /www']
    env: [{ name: IPS, valueFrom: { fieldRef: { fieldPath: status.podIPs } } }]
    readinessProbe: { httpGet: { port: 80 }, periodSeconds: 1 }
---
apiVersion: v1
kind: Service
metadata: { name: NODE }
spec: { selector: { app: NODE }, ipFamilyPolicy: PreferDualStack, ports: [{ port: 80 }] }
";
const FURTHER_RANGE: &str = "
apiVersion: networking.k8s.io/v1
kind: ServiceCIDR
metadata: { name: further }
spec: { cidrs: ['fd00:99::/120'] }
---
apiVersion: v1
kind: Service
metadata: { name: further }
spec: { selector: { app: w1 }, clusterIP: 'fd00:99::9', ports: [{ port: 80 }] }
";

/// The machines join over IPv4 and find their IPv6 addresses, which is the cluster's primary family.
#[test]
fn both_families() -> Result<()> {
    run(|site| {
        let (m1, w1) = (machine(site, "m1", 1)?, machine(site, "w1", 2)?);
        m1.start("up --cluster-cidr fd00:10:244::/56,10.244.0.0/16")?;
        w1.start(&m1.join_line("")?)?;
        check_traffic(&m1, &["IPv6", "IPv4"])?;
        m1.apply(FURTHER_RANGE)?;
        fetch(&m1, "fd00:99::9")?;
        m1.kubectl(r#"patch service w1 -p {"spec":{"ipFamilyPolicy":"SingleStack"}}"#)?;
        addresses(&m1, "service w1", ".spec.clusterIPs[*]", &["IPv6"]).map(drop)
    })
}

#[test]
fn ipv6_only() -> Result<()> {
    run(|site| {
        let (m1, w1) = (machine(site, "m1", 1)?, machine(site, "w1", 2)?);
        for machine in [&m1, &w1] {
            machine.sh("ip -4 address flush dev eth0")?;
            machine.sh("ip -6 route add default dev eth0")?;
        }
        m1.start("up --cluster-cidr fd00:10:244::/56")?;
        w1.start(&m1.join_line("")?)?;
        check_traffic(&m1, &["IPv6"])
    })
}

pub fn machine(site: &Site, name: &str, number: u8) -> Result<Machine> {
    let machine = site.machine(name)?;
    machine.sh(&format!("ip address add fd00:1::{number}/64 dev eth0 nodad"))?;
    Ok(machine)
}

fn check_traffic(m1: &Machine, families: &[&str]) -> Result<()> {
    for node in ["m1", "w1"] {
        m1.apply(&WEB.replace("NODE", node))?;
    }
    until("the pods are ready", || m1.kubectl("wait --for=condition=Ready --timeout=10s pod m1 w1"))?;
    addresses(m1, "node w1", ".spec.podCIDRs[*]", families)?;
    addresses(m1, "pod w1", ".status.hostIPs[*].ip", families)?;
    let of_pod = addresses(m1, "pod w1", ".status.podIPs[*].ip", families)?;
    says(&m1.kubectl("exec w1 -- env")?, &format!("IPS={}\n", of_pod.join(",")))?;
    let hosts = m1.kubectl("exec w1 -- cat /etc/hosts")?;
    for address in &of_pod {
        says(&hosts, address)?;
        fetch(m1, address)?;
    }
    for address in addresses(m1, "service w1", ".spec.clusterIPs[*]", families)? {
        fetch(m1, &address)?;
        says(&m1.kubectl("exec m1 -- nslookup w1.default.svc.cluster.local")?, &address)?;
    }
    until("a pod reaches the API", || m1.kubectl("exec w1 -- nc -w 2 kubernetes.default 443 -e true"))
        .map(drop)
}

/// Reads a list of addresses, which must have these families in this order.
fn addresses(m1: &Machine, object: &str, path: &str, families: &[&str]) -> Result<Vec<String>> {
    let shown = m1.kubectl(&format!("get {object} -o=jsonpath={{{path}}}"))?;
    let found = shown.split_whitespace().map(|address| if address.contains(':') { "IPv6" } else { "IPv4" });
    ensure!(found.eq(families.iter().copied()), "{path} of {object} is {shown}");
    Ok(shown.split_whitespace().map(str::to_owned).collect())
}

fn fetch(m1: &Machine, address: &str) -> Result<()> {
    let server = std::net::SocketAddr::new(address.parse()?, 80);
    m1.kubectl_says(&format!("exec m1 -- timeout 3 wget -qO- http://{server}/"), "I am w1")
}

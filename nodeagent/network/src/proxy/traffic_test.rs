//! Real connections through real rules: the same steps for every mode and family.

use serde_json::{Value, json};

use super::dataplane::{Backend, Dataplane};
use super::model::Family;
use super::proxy_test::{service, slice};
use super::settings::RuleConfig;
use super::test_net::{DROPPED, Net, POD_PORT, ask, ask_flow};
use super::{DnsRedirect, Model, NodeView, ProxyMode, ProxySettings, RulesetWatch, iptables, ipvs, plan};

const POD1: &str = "10.244.0.5";
const POD2: &str = "10.244.0.6";
const BOTH: &str = "10.244.0.5 10.244.0.6";
const DNS: &str = "10.96.0.10:53";
const MASQUERADED: &[&str] = &["pod1 saw 10.244.0.1", "pod2 saw 10.244.0.1"];
const FROM_POD1: &[&str] = &["pod1 saw 10.244.0.1", "pod2 saw 10.244.0.5"];
const REFUSED: &[&str] = &["connection refused"];

struct Agent<'a> {
    net: &'a Net,
    node: NodeView,
    dataplane: Dataplane,
}

impl<'a> Agent<'a> {
    fn start(net: &'a Net, backend: Backend) -> Self {
        Self::start_with(net, backend, &ProxySettings::default())
    }

    fn start_with(net: &'a Net, backend: Backend, settings: &ProxySettings) -> Self {
        let node = NodeView {
            name: "n1".into(),
            addresses: vec![net.text("192.0.2.2").parse().unwrap()],
            cluster_ranges: vec![net.text("10.244.0.0/24").parse().unwrap()],
            ..NodeView::default()
        };
        let config = settings.rule_config(ProxyMode::Auto, &node, net.family);
        Self { net, node, dataplane: Dataplane::new(backend, config) }
    }

    /// The node answers DNS on 10.96.0.10. Without the redirect, this is an older release.
    fn start_with_dns(net: &'a Net, backend: Backend, is_redirected: bool) -> Self {
        let address = net.socket_address(DNS).ip();
        let node = NodeView { own_service_addresses: vec![address], ..Self::start(net, backend).node };
        let config = RuleConfig {
            dns_redirect: is_redirected.then_some(DnsRedirect(address)),
            ..ProxySettings::default().rule_config(ProxyMode::Auto, &node, net.family)
        };
        Self { net, node, dataplane: Dataplane::new(backend, config) }
    }

    /// Gives the Service at `cluster_ip` the port 53, and one endpoint.
    async fn serve_dns(&mut self, cluster_ip: &str, endpoint: &str) {
        let ports =
            |port| json!(["TCP", "UDP"].map(|name| json!({"name": name, "protocol": name, "port": port})));
        let endpoint = self.net.socket_address(endpoint);
        let spec = json!({"clusterIP": self.net.text(cluster_ip), "ports": ports(53)});
        let slice = slice(cluster_ip, ports(endpoint.port()), &[&endpoint.ip().to_string()]);
        let model = plan(&service(cluster_ip, spec, json!({})), [&slice].into_iter(), &self.node);
        self.dataplane.set(&format!("default/{cluster_ip}").into(), &model);
        self.sync().await;
    }

    /// Service N has the fronts 10.96.1.N:80, 203.0.113.N:80 and node port 3000N, for TCP and UDP.
    fn set(&mut self, number: u16, extra: Value, endpoints: &str) -> &mut Self {
        let ports = |port| {
            json!(["TCP", "UDP"].map(
                |name| json!({"name": name, "protocol": name, "port": port, "nodePort": 30_000 + number})
            ))
        };
        let spec = json!({"clusterIP": format!("10.96.1.{number}"), "loadBalancerIP": format!("203.0.113.{number}"), "ports": ports(80)});
        let [spec, extra] = [spec, extra].map(|value| self.net.text(&value.to_string()).parse().unwrap());
        let (name, endpoints) = (format!("s{number}"), self.net.text(endpoints));
        let slice = slice(&name, ports(POD_PORT), &endpoints.split_whitespace().collect::<Vec<_>>());
        let model = plan(&service(&name, spec, extra), [&slice].into_iter(), &self.node);
        self.dataplane.set(&format!("default/{name}").into(), &model);
        self
    }

    async fn sync(&mut self) {
        self.dataplane.sync().await.unwrap();
    }

    async fn serve(&mut self, endpoints: &str) {
        self.set(1, json!({}), endpoints).sync().await;
    }
}

async fn fronts_lead_where_the_service_says(net: &Net, backend: Backend) {
    let mut agent = Agent::start(net, backend);
    agent.serve(BOTH).await;
    let size = || net.sh("nft list ruleset; ip route show table all proto 181").split_whitespace().count();
    let before = size();
    let local = json!({"externalTrafficPolicy": "Local", "internalTrafficPolicy": "Local"});
    agent.set(2, json!({}), "").set(3, local.clone(), "10.244.0.5@n2 10.244.0.6").set(
        4,
        local,
        "10.244.0.6@n2",
    );
    agent.set(5, json!({"loadBalancerSourceRanges": ["192.0.2.0/24", "198.51.100.0/24"]}), BOTH);
    agent.set(6, json!({"sessionAffinity": "ClientIP"}), POD2).sync().await;
    for (from, to, expected) in [
        ("pod1", "10.96.1.1:80", FROM_POD1),
        ("node", "10.96.1.1:80", MASQUERADED),
        ("outside", "192.0.2.2:30001", MASQUERADED),
        ("outside", "10.244.0.1:30001", MASQUERADED),
        ("outside", "203.0.113.1:80", MASQUERADED),
        ("node", "192.0.2.2:30001", MASQUERADED),
        ("pod1", "10.244.0.6:8080", &["pod2 saw 10.244.0.5"]),
        ("pod1", "10.96.1.1:30001", REFUSED),
        ("node", "10.96.1.1:81", REFUSED),
        ("pod1", "10.96.1.2:80", REFUSED),
        ("node", "10.96.1.2:80", REFUSED),
        ("outside", "192.0.2.2:30002", REFUSED),
        ("outside", "203.0.113.2:80", REFUSED),
        ("pod1", "10.96.1.3:80", &["pod2 saw 10.244.0.5"]),
        ("outside", "192.0.2.2:30003", &["pod2 saw 192.0.2.9"]),
        ("outside", "203.0.113.3:80", &["pod2 saw 192.0.2.9"]),
        ("pod1", "203.0.113.3:80", FROM_POD1),
        ("node", "203.0.113.3:80", MASQUERADED),
        ("pod1", "10.96.1.4:80", &[DROPPED]),
        ("outside", "192.0.2.2:30004", &[DROPPED]),
        ("outside", "203.0.113.5:80", MASQUERADED),
        ("pod1", "203.0.113.5:80", &[DROPPED]),
    ] {
        net.expect(from, to, expected);
    }
    // A client with affinity stays while other endpoints come, and moves when its own drains.
    for (endpoints, pod) in [(POD2, 1), (BOTH, 1), ("10.244.0.5 10.244.0.6!", 0), (BOTH, 0)] {
        agent.set(6, json!({"sessionAffinity": "ClientIP"}), endpoints).sync().await;
        net.expect("pod1", "10.96.1.6:80", &[FROM_POD1[pod]]);
    }
    (2..=6).for_each(|number| agent.dataplane.set(&format!("default/s{number}").into(), &Model::default()));
    agent.sync().await;
    assert_eq!(size(), before, "deleted Services leave nothing behind");
}

async fn endpoints_drain_and_flows_move(net: &Net, backend: Backend) {
    let mut agent = Agent::start(net, backend);
    agent.serve(POD1).await;
    let connection = net.connect("outside", "10.96.1.1:80");
    let flows = ["10.96.1.1:80", "192.0.2.2:30001"].map(|to| net.flow("outside", to));
    let answers = || flows.each_ref().map(ask_flow);
    assert_eq!(answers(), ["pod1"; 2]);
    agent.serve("10.244.0.5! 10.244.0.6").await;
    net.expect("node", "10.96.1.1:80", &MASQUERADED[1..]);
    let mut agent = Agent::start(net, backend);
    agent.serve("10.244.0.5! 10.244.0.6").await;
    assert!(ask(&connection).starts_with("pod1"));
    assert_eq!(answers(), ["pod1"; 2], "an endpoint that drains keeps its flows, also over a restart");
    agent.serve(POD2).await;
    assert_eq!(answers(), ["pod2"; 2]);

    let early = net.flow("pod2", "10.96.1.7:80");
    early.send(b"?").unwrap();
    Agent::start(net, backend).set(7, json!({}), POD1).serve(POD1).await;
    assert_eq!(answers(), ["pod1"; 2], "the endpoint went while no agent ran");
    assert_eq!(ask_flow(&early), "pod1", "the flow is older than its Service");
}

async fn settings_hold_after_a_flush(net: &Net, backend: Backend) {
    let nodeport_addresses = "primary".parse().ok();
    let settings =
        ProxySettings { nodeport_addresses, masquerade_all: Some(true), ..ProxySettings::default() };
    let mut agent = Agent::start_with(net, backend, &settings);
    agent.serve(BOTH).await;
    agent.dataplane.check().await;
    assert!(!agent.dataplane.needs_rewrite());
    let ruleset = RulesetWatch::open().unwrap();
    net.sh("nft add table other; nft flush ruleset");
    ruleset.deletion().await;
    agent.dataplane.check().await;
    agent.sync().await;
    net.expect("pod1", "10.96.1.1:80", MASQUERADED);
    net.expect("outside", "192.0.2.2:30001", MASQUERADED);
    net.expect("outside", "10.244.0.1:30001", REFUSED);
}

/// `old.` is the DNS server of an older release, `new.` is this one, pod1 stands for CoreDNS, and pod2 has host port 53.
async fn dns_is_redirected_before_host_ports(net: &Net, backend: Backend) {
    net.sh("ip addr add 10.96.0.10 dev lo");
    net.serve_at("node", "old.", net.socket_address(DNS));
    net.serve_at("node", "new.", net.socket_address("10.96.0.10:10253"));
    let flows = ["pod1", "node"].map(|from| net.flow(from, DNS));
    let answers = || flows.each_ref().map(ask_flow);
    Agent::start_with_dns(net, backend, false).serve(BOTH).await;
    assert_eq!(answers(), ["old."; 2]);

    let mut agent = Agent::start_with_dns(net, backend, true);
    agent.sync().await;
    assert_eq!(answers(), ["new."; 2], "flows follow an upgrade, also before there is a Service");
    let iptables = net.family.pick("iptables", "ip6tables");
    let pod2 = net.socket_address("10.244.0.6:8080");
    let host_port = |verb| {
        let rule =
            format!("-m addrtype --dst-type LOCAL -p $protocol --dport 53 -j DNAT --to-destination {pod2}");
        let rule = format!("{iptables} -w -t nat {verb} $hook {rule}");
        net.sh(&format!("for hook in PREROUTING OUTPUT; do for protocol in tcp udp; do {rule}; done; done"));
    };
    host_port("-A");
    net.expect("outside", "192.0.2.2:53", &["pod2 saw 192.0.2.9"]);
    net.expect("pod1", DNS, &["new. saw 10.244.0.5"]);
    net.expect("node", DNS, &["new. saw 10.96.0.10"]);
    assert_eq!(ask_flow(&net.flow("pod1", DNS)), "new.");

    if backend == Backend::Ipvs {
        // IPVS sees a packet only after the host ports.
        host_port("-D");
    }
    agent.serve_dns("10.96.0.10", "10.244.0.5:8080").await;
    net.expect("pod2", DNS, &["pod1 saw 10.244.0.6"]);
    assert_eq!(answers(), ["pod1"; 2]);
    agent.serve_dns("10.96.0.10", DNS).await;
    assert_eq!(answers(), ["new."; 2]);
    agent.serve_dns("10.96.0.11", DNS).await;
    net.expect("pod1", "10.96.0.11:53", &["new. saw 10.244.0.5"]);

    if backend != Backend::Ipvs {
        host_port("-D");
    }
    Agent::start_with_dns(net, backend, false).serve(BOTH).await;
    net.expect("pod1", DNS, &["old. saw 10.244.0.5"]);
    assert!(!net.sh("nft list ruleset").contains("10253"), "a rollback leaves no rule");
}

async fn only_our_rules_are_removed(net: &Net, backend: Backend) {
    let has = |text| net.sh("nft list ruleset; ip route show table all").contains(text);
    let (other, trace) = match backend {
        Backend::Nftables => (Backend::Iptables, "kube-proxy"),
        Backend::Iptables => (Backend::Nftables, "BALSA"),
        Backend::Ipvs => (Backend::Nftables, "proto 181"),
    };
    if iptables::probe().await.is_ok() {
        Agent::start(net, other).serve(POD2).await;
        net.expect("pod1", "10.96.1.1:80", &FROM_POD1[1..]);
        assert!(!has(trace));
    }
    super::remove().await.unwrap();
    assert!(!has("kube-proxy") && !has("BALSA"));
    net.sh("nft add table ip kube-proxy");
    super::remove().await.unwrap();
    assert!(has("kube-proxy"), "the table of a stock kube-proxy stays");
}

async fn steps(backend: Backend, family: Family) {
    let net = Net::enter(family);
    let mode = match backend {
        Backend::Nftables => Ok(ProxyMode::Auto),
        Backend::Iptables => iptables::probe().await.map(|()| ProxyMode::Iptables),
        Backend::Ipvs => ipvs::prepare().await.map(|()| ProxyMode::Ipvs),
    };
    let mode = mode.unwrap_or_else(|error| {
        panic!("this test needs the tools and kernel modules of {backend:?}: {error}")
    });
    assert_eq!(Backend::choose(mode).await.unwrap(), backend);
    fronts_lead_where_the_service_says(&net, backend).await;
    endpoints_drain_and_flows_move(&net, backend).await;
    settings_hold_after_a_flush(&net, backend).await;
    dns_is_redirected_before_host_ports(&net, backend).await;
    only_our_rules_are_removed(&net, backend).await;
}

/// Each family has a thread, since the thread moves to another namespace.
fn check(backend: Backend) {
    let runs = Family::ALL.map(|family| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let thread = std::thread::Builder::new().name(format!("{backend:?} {family:?}"));
        thread.spawn(move || runtime.block_on(steps(backend, family))).unwrap()
    });
    assert_eq!(runs.map(|run| run.join().is_ok()), [true; 2]);
}

#[test]
fn in_nftables() {
    check(Backend::Nftables);
}

#[test]
fn in_iptables() {
    check(Backend::Iptables);
}

#[test]
#[ignore = "needs ipvsadm and a kernel with IPVS, which many virtual machines lack: run it with --ignored"]
fn in_ipvs() {
    check(Backend::Ipvs);
}

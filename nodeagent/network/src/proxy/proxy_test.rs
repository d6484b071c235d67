//! The pure parts: the choice of endpoints, contested fronts, and the size of a transaction.

use std::sync::Arc;

use expect_test::expect;
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use serde_json::{Value, from_value, json};

use super::ledger::Ledger;
use super::model::{Change, Family, Route};
use super::nftables::{Layout, write_change};
use super::settings::RuleConfig;
use super::tally::Tally;
use super::{NodeView, Packed, ProxyMode, ProxySettings, iptables, plan};

/// A `loadBalancerIP` is granted.
pub fn service(name: &str, mut spec: Value, extra: Value) -> Service {
    spec.as_object_mut().unwrap().extend(extra.as_object().unwrap().clone());
    let status = json!({"loadBalancer": {"ingress": [{"ip": spec["loadBalancerIP"]}]}});
    from_value(json!({"metadata": {"name": name, "namespace": "default"}, "spec": spec, "status": status}))
        .unwrap()
}

/// Endpoints as `address[@node][!]`; `!` means terminating but serving.
pub fn slice(service: &str, ports: Value, endpoints: &[&str]) -> EndpointSlice {
    let family = if endpoints.iter().any(|text| text.contains(':')) { "IPv6" } else { "IPv4" };
    let endpoints: Vec<Value> = endpoints
        .iter()
        .map(|text| {
            let (text, is_draining) = text.strip_suffix('!').map_or((*text, false), |text| (text, true));
            let (address, node) = text.split_once('@').unwrap_or((text, "n1"));
            json!({"addresses": [address], "nodeName": node,
                   "conditions": {"ready": !is_draining, "serving": true, "terminating": is_draining}})
        })
        .collect();
    let value = json!({
        "metadata": {"name": format!("{service}-1"), "namespace": "default", "labels": {"kubernetes.io/service-name": service}},
        "addressType": family, "ports": ports, "endpoints": endpoints,
    });
    serde_json::from_value(value).expect("slice")
}

fn node() -> NodeView {
    NodeView { name: "n1".into(), zone: Some("a".into()), ..NodeView::default() }
}

pub fn config() -> RuleConfig {
    ProxySettings::default().rule_config(ProxyMode::Nftables, &node(), Family::V4)
}

fn http(name: &str, extra: Value) -> Service {
    service(name, json!({"clusterIP": "10.96.1.1", "ports": [{"port": 80}]}), extra)
}

fn pods(endpoints: &[&str]) -> EndpointSlice {
    slice("web", json!([{"port": 8080}]), endpoints)
}

/// Plans the objects as the feed keeps them.
fn routes(service: Service, slice: EndpointSlice) -> Vec<Arc<Route>> {
    let (service, slice) =
        (Packed::service(service).unpack().unwrap(), Packed::slice(slice).unpack().unwrap());
    plan(&service, [&*slice].into_iter(), &node()).routes.into_values().collect()
}

pub fn web(extra: Value, endpoints: &[&str]) -> Vec<Arc<Route>> {
    routes(http("web", extra), pods(endpoints))
}

#[test]
fn endpoints_are_chosen_by_policy_hints_and_readiness() {
    // The policy, endpoints as `number@node[!]/zone hint/node hint`, and the choice of node n1 in zone a.
    for (policy, given, expected) in [
        ("Cluster", "1@n1/a/ 2@n2/a/ 3@n3/b/", "1 2"),
        ("Cluster", "1@n1/a/n1 2@n2/a/n2 3@n3/b/n3", "1"),
        ("Cluster", "1@n1!/a/n1 2@n2/a/n2 3@n3/b/n3", "2"),
        ("Cluster", "1@n1/a/n1 2@n2/a/ 3@n3/b/n3", "1 2"),
        ("Cluster", "1@n1/a/ 2@n2// 3@n3/b/", "1 2 3"),
        ("Cluster", "1@n1/a/ 2@n2!// 3@n3/b/", "1"),
        ("Cluster", "2@n2/c/ 3@n3/b/", "2 3"),
        ("Cluster", "1@n1!/a/ 3@n3!/b/", "1 3"),
        ("Local", "1@n1/b/ 2@n2/a/", "1"),
        ("Local", "1@n1!// 2@n2//", "1"),
        ("Local", "2@n2//", ""),
    ] {
        let mut slice = pods(&[]);
        for parts in given.split(' ').map(|text| text.split('/').collect::<Vec<_>>()) {
            let hint = |name: &str| (!name.is_empty()).then(|| json!([{"name": name}]));
            let mut endpoint = pods(&[&format!("10.0.0.{}", parts[0])]).endpoints.unwrap().remove(0);
            endpoint.hints =
                from_value(json!({"forZones": hint(parts[1]), "forNodes": hint(parts[2])})).unwrap();
            slice.endpoints.get_or_insert_default().push(endpoint);
        }
        let routes = routes(http("web", json!({"internalTrafficPolicy": policy})), slice);
        let chosen: Vec<_> = routes[0].endpoints.iter().map(|endpoint| endpoint.ip().to_string()).collect();
        assert_eq!(chosen.join(" ").replace("10.0.0.", ""), expected, "{policy} {given}");
    }
}

#[test]
fn a_transaction_holds_only_the_difference() {
    let (config, mut ledger, mut tally) = (config(), Ledger::default(), Tally::default());
    let mut step = |endpoints: &[&str]| {
        let mut script = String::new();
        ledger.set(&"default/web".into(), web(json!({}), endpoints));
        write_change(
            &mut script,
            Layout { config: &config, has_ipvs: false },
            &mut tally,
            &ledger.take_change(),
        );
        script
    };
    expect![[r#"
        add map ip kube-proxy service-ips-2 { typeof ip daddr . meta l4proto . th dport . numgen random mod 2 : ip daddr . th dport; }
        table ip kube-proxy { chain service-ips-2 {
          dnat ip addr . port to ip daddr . meta l4proto . th dport . numgen random mod 2 map @service-ips-2
          drop
        }; }
        add element ip kube-proxy cluster-ips {
          10.96.1.1,
        }
        add element ip kube-proxy hairpins {
          10.244.0.5 . 10.244.0.5,
          10.244.0.6 . 10.244.0.6,
        }
        add element ip kube-proxy service-ips {
          10.96.1.1 . tcp . 80 : goto service-ips-2,
        }
        add element ip kube-proxy service-ips-2 {
          10.96.1.1 . tcp . 80 . 0 : 10.244.0.5 . 8080,
          10.96.1.1 . tcp . 80 . 1 : 10.244.0.6 . 8080,
        }
    "#]].assert_eq(&step(&["10.244.0.5", "10.244.0.6"]));
    assert_eq!(step(&["10.244.0.6", "10.244.0.5", "10.244.0.9!"]), "");
    expect![[r#"
        delete element ip kube-proxy hairpins {
          10.244.0.6 . 10.244.0.6,
        }
        delete element ip kube-proxy service-ips-2 {
          10.96.1.1 . tcp . 80 . 1,
        }
        add element ip kube-proxy hairpins {
          10.244.0.7 . 10.244.0.7,
        }
        add element ip kube-proxy service-ips-2 {
          10.96.1.1 . tcp . 80 . 1 : 10.244.0.7 . 8080,
        }
    "#]]
    .assert_eq(&step(&["10.244.0.5", "10.244.0.7"]));
}

#[test]
fn a_contested_front_goes_to_its_cluster_ip_and_then_to_the_first_name() {
    let mut ledger = Ledger::default();
    for (name, own) in [("b", "10.96.1.3"), ("c", "10.96.1.1"), ("a", "10.96.1.2")] {
        let service = http(name, json!({"clusterIP": own, "externalIPs": ["10.96.1.1", "0.0.0.0"]}));
        ledger.set(&format!("default/{name}").into(), routes(service, pods(&[])));
    }
    for winner in ["default/c", "default/a", "default/b"] {
        assert_eq!(&*ledger.take_change().new[0].service, winner);
        ledger.set(&winner.into(), Vec::new());
    }
    assert_eq!(ledger.routes(), []);
}

#[test]
fn source_ranges_never_admit_more_than_they_name() {
    for (ranges, admitted) in [
        (json!([" 10.0.0.9/8", "10.1.0.0/16", "fd00::/8"]), "Some([10.0.0.0/8])"),
        (json!(["fd00::/8", "nonsense"]), "Some([])"),
        (json!([]), "Some([192.0.2.0/24])"),
    ] {
        let address = "203.0.113.9";
        let spec =
            json!({"loadBalancerSourceRanges": ranges, "loadBalancerIP": address, "externalIPs": [address]});
        let mut service = http("web", spec);
        service.metadata.annotations = Some([(plan::SOURCE_RANGES.into(), "192.0.2.0/24".into())].into());
        assert_eq!(format!("{:?}", routes(service, pods(&[]))[1].sources), admitted);
    }
}

#[test]
fn many_source_ranges_are_one_rule_and_stay_when_endpoints_change() {
    let ranges: Vec<_> = (0..3000).map(|at| format!("11.{}.{}.0/25", at / 256, at % 256)).collect();
    let spec = json!({"loadBalancerSourceRanges": ranges, "loadBalancerIP": "203.0.113.1"});
    let [old, new] = ["10.244.0.5", "10.244.0.6"].map(|pod| web(spec.clone(), &[pod]));
    let (config, mut in_nft, mut in_iptables) = (config(), Tally::default(), Tally::default());
    let changes = [Change { old: Vec::new(), new: old.clone() }, Change { old, new }];
    let [(first, _), (second, iptables_rules)] = changes.map(|change| {
        let (mut script, mut rules) = (String::new(), 0);
        write_change(&mut script, Layout { config: &config, has_ipvs: false }, &mut in_nft, &change);
        in_iptables.apply(
            &change,
            |route| iptables::layout::items(&config, route),
            |_, item| match item {
                iptables::layout::Item::Chain { rules: of_chain, .. } => rules += of_chain.len(),
                iptables::layout::Item::Rule(..) => rules += 1,
            },
        );
        (script, rules)
    });
    assert_eq!(first.lines().filter(|line| line.contains("/25")).count(), 1);
    assert!(!second.contains("/25") && iptables_rules < 50, "{iptables_rules} rules\n{second:.2000}");
}

#[test]
fn a_headless_slice_gets_no_traffic() {
    let mut slice = pods(&["10.244.0.1"]);
    slice
        .metadata
        .labels
        .get_or_insert_default()
        .insert("service.kubernetes.io/headless".into(), String::new());
    assert_eq!(routes(http("web", json!({})), slice), web(json!({}), &[]));
}

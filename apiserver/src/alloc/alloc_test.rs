//! Addresses and ports: given once, asked for by name, released, and refused with the stock texts.

use std::sync::Arc;

use balsa_kinds::kinds::lookup;
use serde_json::{Value, json};

use super::{AllocConfig, Allocator};
use crate::admission::admission_test::FakeReader;
use crate::storage::Claims;

fn allocator(services: Vec<Value>) -> Allocator {
    allocator_of("10.96.0.0/28", services)
}

fn allocator_of(ranges: &str, objects: Vec<Value>) -> Allocator {
    let config = AllocConfig {
        service_ranges: ranges.split(',').map(|range| range.parse().expect("a range")).collect(),
        node_ports: 30000..=30002,
        prefix: "/registry/".into(),
    };
    Allocator::new(config, Arc::new(FakeReader(objects)))
}

fn service(name: &str, spec: Value) -> Value {
    json!({"kind": "Service", "metadata": {"name": name, "namespace": "team"}, "spec": spec})
}

fn allocate(allocator: &Allocator, object: &mut Value, old: Option<&Value>) -> Result<Claims, String> {
    let kind = lookup("", "v1", "services").expect("services");
    allocator.allocate(kind, object, old).map_err(|error| error.to_string())
}

fn keys(claims: &Claims) -> Vec<&str> {
    claims.take.iter().map(|(key, _)| key.as_str()).collect()
}

#[test]
fn a_service_gets_an_address_and_ports_and_gives_them_back() {
    let allocator = allocator(Vec::new());
    let mut web = service("web", json!({"type": "NodePort", "ports": [{"port": 80, "protocol": "TCP"}]}));
    let claims = allocate(&allocator, &mut web, None).expect("allocated");
    let address = web["spec"]["clusterIP"].as_str().expect("an address").to_owned();
    let port = web["spec"]["ports"][0]["nodePort"].as_i64().expect("a port");
    assert_eq!(web["spec"]["clusterIPs"], json!([address]));
    assert_eq!(
        (&web["spec"]["ipFamilies"], &web["spec"]["ipFamilyPolicy"]),
        (&json!(["IPv4"]), &json!("SingleStack"))
    );
    let expected = [format!("/registry/ipaddresses/{address}"), format!("/registry/balsa/nodeports/{port}")];
    assert_eq!(keys(&claims), expected);
    assert!(
        claims.take[0]
            .1
            .starts_with(br#"{"apiVersion":"networking.k8s.io/v1","kind":"IPAddress","metadata":{"#)
    );
    let kind = lookup("", "v1", "services").expect("services");
    assert_eq!(allocator.release(kind, &web).release, expected);

    let mut outside = web.clone();
    outside["spec"] = json!({"type": "ExternalName", "externalName": "x.example.com"});
    let claims = allocate(&allocator, &mut outside, Some(&web)).expect("allocated");
    assert_eq!((keys(&claims).len(), claims.release), (0, expected.to_vec()));

    let mut same = web.clone();
    assert_eq!(allocate(&allocator, &mut same, Some(&web)), Ok(Claims::default()));
    assert_eq!(same, web);
}

#[test]
fn headless_and_external_services_have_no_address() {
    let allocator = allocator(Vec::new());
    let mut headless = service("db", json!({"type": "ClusterIP", "clusterIP": "None"}));
    assert_eq!(allocate(&allocator, &mut headless, None), Ok(Claims::default()));
    assert_eq!(headless["spec"]["clusterIPs"], json!(["None"]));
    let mut external = service("x", json!({"type": "ExternalName"}));
    assert_eq!(allocate(&allocator, &mut external, None), Ok(Claims::default()));
}

#[test]
fn what_is_taken_or_outside_is_refused() {
    let other = service(
        "other",
        json!({
            "type": "NodePort", "clusterIP": "10.96.0.5", "ports": [{"port": 80, "protocol": "TCP", "nodePort": 30001}],
        }),
    );
    let allocator = allocator(vec![other]);
    let refusal = |spec: Value| allocate(&allocator, &mut service("web", spec), None).expect_err("refused");
    let address = |ip: &str| refusal(json!({"type": "ClusterIP", "clusterIP": ip, "clusterIPs": [ip]}));
    let head = "Service \"web\" is invalid: spec.clusterIPs: Invalid value: ";
    assert_eq!(
        address("10.96.0.5"),
        format!("{head}[\"10.96.0.5\"]: failed to allocate IP 10.96.0.5: provided IP is already allocated")
    );
    assert_eq!(
        address("10.1.0.1"),
        format!(
            "{head}[\"10.1.0.1\"]: failed to allocate IP 10.1.0.1: the provided network does not match the current range"
        )
    );
    assert!(
        address("10.96.0.1").ends_with("provided IP is already allocated"),
        "the first is for `kubernetes`"
    );
    let port = |number: i64| {
        refusal(json!({"type": "NodePort", "ports": [{"port": 80, "protocol": "TCP", "nodePort": number}]}))
    };
    let head = "Service \"web\" is invalid: spec.ports[0].nodePort: Invalid value: ";
    assert_eq!(port(30001), format!("{head}30001: provided port is already allocated"));
    assert_eq!(
        port(80),
        format!("{head}80: provided port is not in the valid range. The range of valid ports is 30000-32767")
            .replace("32767", "30002")
    );
    allocator.taken("/registry/balsa/nodeports/30002");
    assert_eq!(port(30002), format!("{head}30002: provided port is already allocated"));
}

#[test]
fn one_port_may_serve_two_protocols_and_ranges_end() {
    let allocator = allocator(Vec::new());
    let shared = json!({"type": "NodePort", "ports": [
        {"port": 53, "protocol": "TCP", "nodePort": 30000}, {"port": 53, "protocol": "UDP", "nodePort": 30000},
    ]});
    let claims = allocate(&allocator, &mut service("dns", shared), None).expect("allocated");
    assert_eq!(claims.take.len(), 2);
    let ports: Vec<Value> = (1..=4).map(|port| json!({"port": port, "protocol": "TCP"})).collect();
    let refused =
        allocate(&allocator, &mut service("many", json!({"type": "NodePort", "ports": ports})), None);
    assert_eq!(
        refused.expect_err("only three ports"),
        "Internal error occurred: failed to allocate a nodePort: range is full"
    );
}

/// Each range has one address to give.
const ONE: &str = "10.96.0.0/30";
const BOTH: &str = "10.96.0.0/30,fd00::/127";

/// Creates a service, then replaces it with each further spec. Tells how the last write ended.
fn write(allocator: &Allocator, specs: &str) -> String {
    let kind = lookup("", "v1", "services").expect("services");
    let (mut old, mut outcome) = (None, String::new());
    for spec in specs.split(" > ") {
        let mut new =
            service("web", serde_saphyr::from_str(&format!("{{ports: [{{port: 1}}], {spec}}}")).expect(spec));
        kind.default(&mut new);
        if let Some(old) = &old {
            kind.prepare_update(&mut new, old);
        } else if let Some(error) = kind.validate(&new).first() {
            return error.to_string();
        }
        let (taken, released) = match allocate(allocator, &mut new, old.as_ref()) {
            Ok(claims) => (claims.take.len(), claims.release.len()),
            Err(error) => return error,
        };
        if let Some(error) = old.iter().flat_map(|old| (kind.hooks.validate_update)(&new, old)).next() {
            return error.to_string();
        }
        let fields =
            ["ipFamilyPolicy", "ipFamilies", "clusterIPs"].map(|field| new["spec"][field].to_string());
        outcome = format!("{} +{taken} -{released}", fields.join(" ").replace('"', ""));
        old = Some(new);
    }
    outcome
}

#[test]
fn families_follow_the_policy_and_the_cluster() {
    let dual = "PreferDualStack [IPv4,IPv6] [10.96.0.2,fd00::1]";
    for (ranges, specs, expected) in [
        (BOTH, "", "SingleStack [IPv4] [10.96.0.2] +1 -0"),
        (BOTH, "PREFER", &format!("{dual} +2 -0")),
        (BOTH, "PREFER, ipFamilies: [IPv6]", "[IPv6,IPv4] [fd00::1,10.96.0.2] +2 -0"),
        (BOTH, "clusterIP: 'FD00:0::1' > clusterIP: 'FD00:0::1'", "[IPv6] [fd00::1] +0 -0"),
        (BOTH, " > PREFER", &format!("{dual} +1 -0")),
        (BOTH, "PREFER > ", &format!("{dual} +0 -0")),
        (BOTH, "PREFER > ipFamilyPolicy: SingleStack", "SingleStack [IPv4] [10.96.0.2] +0 -1"),
        (BOTH, "PREFER > clusterIPs: [10.96.0.2]", "to release the secondary cluster IP"),
        (BOTH, "PREFER > clusterIPs: [10.96.0.2, 'fd00::2']", "may not change once set"),
        (BOTH, " > clusterIP: 10.96.0.3, clusterIPs: [10.96.0.2]", "may not change once set"),
        (BOTH, "clusterIPs: [10.96.0.2]", "must be empty when `clusterIP` is not specified"),
        (BOTH, " > clusterIP: None", "may not change once set"),
        (BOTH, " > ipFamilies: [IPv6]", "expected an IPv6 value as indicated by `ipFamilies[0]`"),
        (BOTH, "ipFamilies: [IPv4, IPv6]", "when multiple IP families are specified"),
        (BOTH, "PREFER, ipFamilies: [IPv4, IPv4]", "Duplicate value: \"IPv4\""),
        (
            BOTH,
            "PREFER, clusterIP: 10.96.0.2, clusterIPs: [10.96.0.2, 10.96.0.3]",
            "one IP for each IP family",
        ),
        (ONE, "PREFER", "PreferDualStack [IPv4] [10.96.0.2] +1 -0"),
        (ONE, "ipFamilyPolicy: RequireDualStack", "not configured for dual-stack services"),
        (ONE, "clusterIP: 'fd00::1'", "IPv6 is not configured on this cluster"),
        (ONE, "clusterIP: None", "RequireDualStack [IPv4,IPv6] [None] +0 -0"),
        ("fd00::/64", "clusterIP: None, selector: {a: b}", "SingleStack [IPv6] [None] +0 -0"),
    ] {
        let specs = specs.replace("PREFER", "ipFamilyPolicy: PreferDualStack");
        let outcome = write(&allocator_of(ranges, Vec::new()), &specs);
        assert!(outcome.ends_with(expected), "{specs}: {outcome}");
    }
}

#[test]
fn every_ready_service_cidr_allocates() {
    let ready =
        json!({"kind": "ServiceCIDR", "metadata": {"name": "more"}, "spec": {"cidrs": ["10.97.0.0/30"]}});
    let (mut deleted, mut unready) = (ready.clone(), ready.clone());
    deleted["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
    unready["status"] = json!({"conditions": [{"type": "Ready", "status": "False"}]});
    for (range, spec, expected) in [
        (&ready, "", "[10.97.0."),
        (&ready, "clusterIP: 10.97.0.1", "[10.97.0.1] +1"),
        (&deleted, "", "range is full"),
        (&unready, "clusterIP: 10.97.0.1", "does not match the current range"),
    ] {
        let objects = vec![range.clone(), service("other", json!({"clusterIP": "10.96.0.2"}))];
        let outcome = write(&allocator_of(ONE, objects), spec);
        assert!(outcome.contains(expected), "{spec}: {outcome}");
    }
}

//! Tests Gateways that have a Service, by storing the writes of each plan until there are none.

use balsa_client::Resource;
use serde_json::{Value, json};

use super::{Plan, plan};
use crate::report::Write;
use crate::roster::Member;
use crate::world::Slice;
use crate::{fixture, target_port};

const OBJECTS: &str = "
Gateway a/one:
  metadata: {uid: one}
  spec:
    gatewayClassName: own
    listeners: [{name: http, protocol: HTTP, port: 80}]
    infrastructure: {labels: {team: red}}
Gateway b/2.example:
  metadata: {uid: two}
  spec: {gatewayClassName: own, listeners: [{name: http, protocol: HTTP, port: 80}]}
GatewayClass own:
  metadata: {annotations: {ingress.balsa.local/service-type: LoadBalancer}}
  spec: {}
";

fn settle(objects: &mut Vec<Value>) -> Plan {
    for _ in 0..4 {
        let mut input = fixture::input(objects, Slice::of);
        input.roster.0.push(Member {
            addresses: vec![[10, 0, 0, 1].into()],
            open: plan(&input).table.into_keys().collect(),
            target_ports: input.target_ports.clone(),
            ..Member::default()
        });
        let plan = plan(&input);
        if plan.report.services.is_empty() && plan.report.slices.is_empty() {
            return plan;
        }
        store(objects, plan.report.services);
        store(objects, plan.report.slices);
    }
    panic!("the writes do not end");
}

fn store<K: Resource>(objects: &mut Vec<Value>, writes: Vec<Write<K>>) {
    for write in writes {
        let (name, new) = match write {
            Write::Create(new) | Write::Update(new) => (json!(new.metadata().name), Some(json!(new))),
            Write::Delete(old) => (json!(old.metadata().name), None),
        };
        objects.retain(|object| object["metadata"]["name"] != name);
        objects.extend(new);
    }
}

fn find<'a>(objects: &'a mut [Value], kind: &str, namespace: &str) -> Option<&'a mut Value> {
    objects.iter_mut().find(|it| it["kind"] == kind && it["metadata"]["namespace"] == namespace)
}

fn programmed(objects: &mut Vec<Value>) -> Value {
    let statuses = settle(objects).report.statuses;
    statuses.iter().find(|it| it.key.name == "one").unwrap().patch["status"]["conditions"][1]["reason"]
        .clone()
}

#[test]
fn gateways_with_one_port_get_their_own_targets_and_addresses() {
    let objects = &mut fixture::objects(OBJECTS);
    let mut table = settle(objects).table;
    for namespace in ["a", "b"] {
        let target = find(objects, "EndpointSlice", namespace).unwrap()["ports"][0]["port"].clone();
        assert_eq!(table.remove(&serde_json::from_value(target).unwrap()).unwrap().service_port, Some(80));
    }
    assert!(table.is_empty());
    assert_eq!(programmed(objects), "AddressNotAssigned");
    find(objects, "Service", "a").unwrap()["status"] =
        json!({ "loadBalancer": { "ingress": [{ "ip": "10.0.0.9" }] } });
    assert_eq!(programmed(objects), "Programmed");
    find(objects, "Gateway", "a").unwrap()["spec"]["addresses"] = json!([{ "value": "10.0.0.8" }]);
    assert_eq!(programmed(objects), "AddressNotUsable");
    assert_eq!(find(objects, "Service", "a").unwrap()["spec"]["loadBalancerIP"], "10.0.0.8");
}

#[test]
fn only_what_came_from_the_gateway_is_removed() {
    let objects = &mut fixture::objects(OBJECTS);
    settle(objects);
    find(objects, "Service", "a").unwrap()["metadata"]["labels"]["user"] = json!("kept");
    find(objects, "Service", "b").unwrap()["metadata"]["ownerReferences"].take();
    find(objects, "Gateway", "a").unwrap()["spec"]["infrastructure"] = json!({});
    settle(objects);
    let labels = json!({ "user": "kept", "gateway.networking.k8s.io/gateway-name": "one" });
    assert_eq!(find(objects, "Service", "a").unwrap()["metadata"]["labels"], labels);
    for (annotations, keeps) in
        [(json!({ "ingress.balsa.local/service-type": "typo" }), true), (json!({}), false)]
    {
        find(objects, "GatewayClass", "").unwrap()["metadata"]["annotations"] = annotations;
        settle(objects);
        assert_eq!(find(objects, "Service", "a").is_some(), keeps);
        assert!(find(objects, "Service", "b").is_some() && find(objects, "EndpointSlice", "a").is_none());
    }
}

#[test]
fn no_other_gateway_takes_an_assigned_port() {
    let shared = "Gateway a/oldest: {spec: {listeners: [{name: http, protocol: HTTP, port: 28000}]}}";
    let mut input = fixture::input(&fixture::objects(&[OBJECTS, shared].concat()), Slice::of);
    input.target_ports = [("two:80".to_owned(), 28000)].into();
    target_port::assign(&mut input.target_ports, &input.world.gateway_api, |port| port <= 28001);
    assert_eq!(json!(input.target_ports), json!({ "one:80": 28001, "two:80": 28000 }));
    assert_eq!(plan(&input).table[&28000].service_port, Some(80));
}

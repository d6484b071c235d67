//! Makes flags and the input of a plan for tests.

use std::sync::Arc;

use balsa_client::{ObjectKey, Resource, Store};
use clap::{Args as _, FromArgMatches};
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use serde_json::{Value, json};

use crate::plan::Input;
use crate::roster::Roster;
use crate::target_port::{self, TargetPorts};
use crate::users::UserSecret;
use crate::world::{BY_SERVICE, GatewayObjects, Slice, TlsSecret, World};
use crate::{Args, ingress_class, self_signed};

pub fn args(flags: &str) -> Args {
    let line = format!("ingress --kubeconfig=none --name=m1 --publish-address=10.0.0.1 {flags}");
    let matches = Args::augment_args(clap::Command::new("ingress")).get_matches_from(line.split_whitespace());
    Args::from_arg_matches(&matches).unwrap()
}

/// Reads a YAML mapping from `KIND NAMESPACE/NAME` or `KIND NAME` to the other fields of an object.
pub fn objects(yaml: &str) -> Vec<Value> {
    let all: serde_json::Map<String, Value> = serde_saphyr::from_str(yaml).unwrap();
    let complete = |(title, mut object): (String, Value)| {
        let (kind, key) = title.split_once(' ').unwrap();
        let (namespace, name) = key.split_once('/').unwrap_or(("", key));
        object["kind"] = json!(kind);
        object["metadata"]["namespace"] = json!(namespace);
        object["metadata"]["name"] = json!(name);
        object
    };
    all.into_iter().map(complete).collect()
}

/// Objects are as old as their names are early in the alphabet.
pub fn input(objects: &[Value], digest: fn(EndpointSlice) -> Slice) -> Input {
    let namespaces =
        list::<Namespace>(objects).into_iter().map(|it| (ObjectKey::of(&*it).name, it)).collect();
    let ingress_classes = list(objects);
    let (ingresses, unclaimed_ingresses) = ingress_class::sort(&ingress_classes, list(objects));
    let world = World {
        ingress_classes,
        ingresses,
        unclaimed_ingresses,
        gateway_api: GatewayObjects {
            classes: list(objects),
            gateways: list(objects),
            routes: list(objects),
            grpc_routes: list(objects),
            own_slices: list::<EndpointSlice>(objects)
                .into_iter()
                .filter(|it| it.metadata.owner_references.is_some())
                .collect(),
            can_list_features: true,
            grants: list(objects),
            namespaces,
        },
        services: Store::fixed(keyed(objects, std::convert::identity), Vec::new()),
        slices: Store::fixed(
            keyed(objects, digest),
            vec![(BY_SERVICE, Arc::new(|it: &Slice| vec![it.service.clone()]))],
        ),
        secrets: Store::fixed(keyed(objects, TlsSecret::of), Vec::new()),
        users: Some(Store::fixed(keyed(objects, UserSecret::of), Vec::new())),
    };
    let mut target_ports = TargetPorts::new();
    target_port::assign(&mut target_ports, &world.gateway_api, |_| true);
    Input {
        world,
        target_ports,
        roster: Roster::default(),
        http_port: 80,
        https_port: 443,
        default_certificate: None,
        self_signed: self_signed::certificate(),
        cluster_domain: "cluster.local".to_owned(),
        auth_url_hosts: Vec::new(),
        now: jiff::Timestamp::UNIX_EPOCH,
    }
}

fn list<K: Resource>(objects: &[Value]) -> Vec<Arc<K>> {
    let of_kind = objects.iter().filter(|object| object["kind"] == K::KIND);
    crate::world::oldest_first(of_kind.map(|object| Arc::new(K::deserialize(object).unwrap())).collect())
}

fn keyed<K: Resource, D>(objects: &[Value], digest: fn(K) -> D) -> Vec<(ObjectKey, D)> {
    list::<K>(objects).iter().map(|object| (ObjectKey::of(&**object), digest(K::clone(object)))).collect()
}

//! Gives endpoints to the Services through which kube-prometheus-stack finds Kubernetes' components.
//!
//! Those Services select kubeadm's pods, which a Balsa cluster lacks. Each gets an EndpointSlice of the machines that run
//! the component, and the endpoints controller copies it into the Endpoints.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use balsa_client::shared_codecs::from_value;
use balsa_client::{Client, Error, Reflector, Scope};
use balsa_controller_runtime::names::COMPONENTS_MANAGER;
use balsa_network::metrics_port;
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{DeleteOptions, Preconditions};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use serde_json::json;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::NAMESPACE;
use crate::cluster::machines::{Record, Role};
use crate::host::retry::until_done;

const MANAGED_BY: &str = "endpointslice.kubernetes.io/managed-by";
/// The most that the API accepts in one slice.
const ENDPOINTS: usize = 1000;
/// Limits the writes of control planes that briefly disagree about the machines.
const PAUSE: Duration = Duration::from_secs(1);

/// The label of kubeadm's pods, their metrics port, Balsa's port, and the roles that serve it.
type Component = ((&'static str, &'static str), i32, u16, fn(Role) -> bool);

const COMPONENTS: [Component; 5] = [
    (("component", "etcd"), 2381, 2381, Role::has_member),
    (("component", "kube-controller-manager"), 10257, 10257, Role::is_control_plane),
    (("component", "kube-scheduler"), 10259, 10259, Role::is_control_plane),
    (("k8s-app", "kube-proxy"), 10249, metrics_port::PORT, Role::has_node),
    (("k8s-app", "kube-dns"), 9153, metrics_port::PORT, Role::has_node),
];

pub async fn run(
    api: &Client,
    mut machines_changed: watch::Receiver<impl Sized>,
    machines: impl Fn() -> Vec<Record>,
) {
    let scope = Scope { namespace: NAMESPACE.to_owned(), ..Scope::default() };
    let own = Scope { label_selector: format!("{MANAGED_BY}={COMPONENTS_MANAGER}"), ..scope.clone() };
    let mut of_services = Reflector::<Service>::new(api.clone(), scope);
    let mut of_slices = Reflector::<EndpointSlice>::new(api.clone(), own);
    let (services, mut service_events) = (of_services.store(), of_services.subscribe());
    let (slices, mut slice_events) = (of_slices.store(), of_slices.subscribe());
    let changed = Notify::new();
    let listen = async {
        loop {
            tokio::select! {
                Some(_) = service_events.recv() => {}
                Some(_) = slice_events.recv() => {}
                Ok(()) = machines_changed.changed() => {}
                else => return,
            }
            changed.notify_one();
        }
    };
    let pass = || {
        let wanted = services.list().iter().filter_map(|service| slice(service, &machines)).collect();
        write(api, wanted, slices.list())
    };
    let reconcile = async {
        tokio::join!(services.wait_synced(), slices.wait_synced());
        loop {
            changed.notified().await;
            until_done("the endpoints of monitoring Services", &pass).await;
            tokio::time::sleep(PAUSE).await;
        }
    };
    let never = CancellationToken::new();
    tokio::join!(of_services.run(never.clone()), of_slices.run(never), listen, reconcile);
}

/// A slice that cannot be written, for example because its name is taken, does not hold up the others.
async fn write(api: &Client, mut wanted: Vec<EndpointSlice>, present: Vec<Arc<EndpointSlice>>) -> Result<()> {
    let mut outcome = Ok(());
    for old in present {
        let same = wanted.iter().position(|new| {
            new.metadata.owner_references == old.metadata.owner_references
                && new.address_type == old.address_type
        });
        outcome = outcome.and(replace(api, &old, same.map(|index| wanted.swap_remove(index))).await);
    }
    for new in wanted {
        outcome = outcome.and(api.create(&new).await.map(drop));
    }
    Ok(outcome?)
}

/// Both writes name the cached version: a newer one may have lost our label.
async fn replace(api: &Client, old: &EndpointSlice, new: Option<EndpointSlice>) -> Result<(), Error> {
    let metadata = old.metadata.clone();
    match new {
        Some(new) if new.endpoints == old.endpoints && new.ports == old.ports => Ok(()),
        Some(new) => api.update(&EndpointSlice { metadata, ..new }).await.map(drop),
        None => {
            let seen = Preconditions { uid: metadata.uid, resource_version: metadata.resource_version };
            let options = DeleteOptions { preconditions: Some(seen), ..DeleteOptions::default() };
            api.delete::<EndpointSlice>(NAMESPACE, &metadata.name.unwrap_or_default(), &options)
                .await
                .map(drop)
        }
    }
}

/// Only a headless Service qualifies: `kube-dns` itself has the same selector and port once CoreDNS is installed.
fn slice(service: &Service, machines: &impl Fn() -> Vec<Record>) -> Option<EndpointSlice> {
    let spec = service.spec.as_ref().filter(|spec| {
        spec.cluster_ip.as_deref() == Some("None") && service.metadata.deletion_timestamp.is_none()
    })?;
    let (key, value) = spec.selector.as_ref().filter(|selector| selector.len() == 1)?.first_key_value()?;
    let (_, usual_port, own_port, serves) =
        COMPONENTS.into_iter().find(|(label, ..)| label.0 == key && label.1 == value)?;
    let port =
        spec.ports.iter().flatten().find(|port| port.target_port == Some(IntOrString::Int(usual_port)))?;
    let mut machines = machines();
    machines.retain(|machine| serves(machine.identity.role) && !machine.place.address.is_loopback());
    let is_v4 = machines.first()?.place.address.is_ipv4();
    machines.retain(|machine| machine.place.address.is_ipv4() == is_v4);
    let endpoint = |Record { identity, place, .. }: &Record| json!({ "addresses": [place.address], "nodeName": identity.name, "conditions": { "ready": true } });
    let name = service.metadata.name.as_ref()?;
    let slice = json!({
        "metadata": {
            "name": format!("{name}-balsa"), "namespace": NAMESPACE,
            "labels": { MANAGED_BY: COMPONENTS_MANAGER, "kubernetes.io/service-name": name },
            "ownerReferences": [{ "apiVersion": "v1", "kind": "Service", "name": name, "uid": service.metadata.uid }],
        },
        "addressType": if is_v4 { "IPv4" } else { "IPv6" },
        "ports": [{ "name": port.name.as_deref().unwrap_or_default(), "port": own_port, "protocol": "TCP" }],
        "endpoints": machines.iter().take(ENDPOINTS).map(endpoint).collect::<Vec<_>>(),
    });
    from_value(slice).ok()
}

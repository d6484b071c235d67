//! Plans the slices of one service's Endpoints.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{
    annotation, controller_reference, is_deleting, label, name_of, uid_of,
};
use balsa_controller_runtime::reconcile::questions::IfGone;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::{SERVICE, World};
use balsa_controller_runtime::target::Target;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Endpoints, Service};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointSlice};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use super::MANAGER;
use super::desired::{Desired, desired};
use crate::limits::MIRRORED_ADDRESSES;
use crate::network::endpointslice::{Group, MANAGED_BY, SERVICE_NAME, is_of, slice_ports};

const SKIP: &str = "endpointslice.kubernetes.io/skip-mirror";
/// Endpoints that are only a lock, as older elections write them.
const LEADER: &str = "control-plane.alpha.kubernetes.io/leader";
/// Annotations that speak of the Endpoints themselves.
const OF_ENDPOINTS: [&str; 2] =
    ["endpoints.kubernetes.io/last-change-trigger-time", "kubectl.kubernetes.io/last-applied-configuration"];

pub fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let mut present = world.endpoint_slices.by_index(SERVICE, &key.to_string());
    present
        .retain(|slice| label(&slice.metadata, MANAGED_BY) == Some(MANAGER) && !is_deleting(&slice.metadata));
    let selects = |service: &Service| service.spec.as_ref().is_some_and(|spec| spec.selector.is_some());
    let delete_all = || present.iter().map(|slice| Action::delete(&**slice)).collect::<Vec<_>>();
    // After a change of leader, the other watches may be behind that of the slices.
    let if_gone = |target| {
        Vec::from_iter((!present.is_empty()).then(|| Action::ask(IfGone { target, then: delete_all() })))
    };
    let endpoints = match (world.services.find(key), world.endpoints.find(key)) {
        (Some(service), _) if selects(&service) => return delete_all(),
        (_, Some(endpoints)) if !is_mirrored(&endpoints) => return delete_all(),
        (None, _) => return if_gone(Target::named::<Service>(key.clone(), "")),
        (_, None) => return if_gone(Target::named::<Endpoints>(key.clone(), "")),
        (Some(_), Some(endpoints)) => endpoints,
    };
    if is_deleting(&endpoints.metadata) {
        return Vec::new();
    }
    let desired = desired(&endpoints);
    let mut actions = tell(world, &endpoints, &desired);
    for (group, members) in desired.groups {
        let position = present.iter().position(|slice| is_of(slice, &group));
        let present = position.map(|position| present.swap_remove(position));
        actions.extend(settle(&endpoints, &group, members, present));
    }
    actions.extend(present.iter().map(|slice| Action::delete(&**slice)));
    actions
}

fn is_mirrored(endpoints: &Endpoints) -> bool {
    label(&endpoints.metadata, SKIP) != Some("true") && annotation(&endpoints.metadata, LEADER).is_none()
}

fn settle(
    endpoints: &Endpoints,
    group: &Group,
    members: Vec<Endpoint>,
    present: Option<Arc<EndpointSlice>>,
) -> Option<Action> {
    let mut labels = endpoints.metadata.labels.clone().unwrap_or_default();
    labels.insert(SERVICE_NAME.to_owned(), name_of(&endpoints.metadata).to_owned());
    labels.insert(MANAGED_BY.to_owned(), MANAGER.to_owned());
    let mut annotations: BTreeMap<_, _> = endpoints.metadata.annotations.clone().unwrap_or_default();
    annotations.retain(|name, _| !OF_ENDPOINTS.contains(&name.as_str()));
    let (labels, annotations) =
        (Some(labels), Some(annotations).filter(|annotations| !annotations.is_empty()));
    let owners = Some(vec![controller_reference(endpoints)]);
    let Some(present) = present else {
        return Some(Action::create(EndpointSlice {
            metadata: ObjectMeta {
                generate_name: Some(format!("{}-", name_of(&endpoints.metadata))),
                namespace: endpoints.metadata.namespace.clone(),
                labels,
                annotations,
                owner_references: owners,
                ..ObjectMeta::default()
            },
            address_type: group.address_type.to_owned(),
            endpoints: Some(members),
            ports: Some(slice_ports(&group.ports)),
        }));
    };
    let mut slice = (*present).clone();
    slice.metadata.labels = labels;
    slice.metadata.annotations = annotations;
    slice.metadata.owner_references = owners;
    slice.endpoints = Some(members);
    (slice != *present).then(|| Action::update(slice))
}

/// Once for each: the plan is made again with every change.
fn tell(world: &World, endpoints: &Endpoints, desired: &Desired) -> Vec<Action> {
    let invalid =
        format!("Skipped {} invalid IP addresses when mirroring to EndpointSlices", desired.invalid);
    let surplus = format!(
        "A max of {MIRRORED_ADDRESSES} addresses can be mirrored to EndpointSlices per Endpoints subset. {} addresses were \
         skipped",
        desired.invalid + desired.surplus
    );
    let notes = [
        (desired.invalid, "InvalidIPAddress", invalid),
        (desired.surplus, "TooManyAddressesToMirror", surplus),
    ];
    let is_new = |reason| !world.findings.was_noted(uid_of(&endpoints.metadata), reason);
    let notes = notes.into_iter().filter(|(count, reason, _)| *count > 0 && is_new(reason));
    notes.map(|(_, reason, message)| Action::note(endpoints, Severity::Warning, reason, message)).collect()
}

//! service-cidr: marks ranges as ready, and keeps a deleted one while a Service has an address that no other covers (KEP-1880).

use std::net::IpAddr;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{is_deleting, plus_seconds, time_until};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use ipnet::IpNet;
use jiff::Timestamp;
use k8s_openapi::api::networking::v1::ServiceCIDR;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use crate::condition;
use crate::finalizer::{adopted, released, waits};

pub const CONTROLLER: Controller =
    Controller { name: "service-cidr-controller", workers: 1, keys: &keys, plan: &plan };

const FINALIZER: &str = "networking.k8s.io/service-cidr-finalizer";
/// Within this time every apiserver has seen the deletion and stopped allocating (stock: the same).
const GRACE_SECONDS: i64 = 10;

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::ServiceCIDR(_) | Change::Service(_) => world.service_cidrs.keys(),
        _ => Vec::new(),
    }
}

fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(range) = world.service_cidrs.find(key) else { return Vec::new() };
    let step = match &range.metadata.deletion_timestamp {
        None => adopted(&*range, FINALIZER)
            .or_else(|| set_ready(&range, ["True", "", "Kubernetes Service CIDR is ready"], now)),
        Some(_) if !waits(&*range, FINALIZER) => None,
        Some(_) if is_needed(world, &range) => {
            let message = "Services still have addresses in this range: delete them, or create a range that covers them";
            set_ready(&range, ["False", "Terminating", message], now)
        }
        Some(deleted) => Some(match time_until(plus_seconds(deleted.0, GRACE_SECONDS), now) {
            Some(after) => Action::LookAgain { after },
            None => released(&*range, FINALIZER),
        }),
    };
    step.into_iter().collect()
}

fn is_needed(world: &World, range: &ServiceCIDR) -> bool {
    let mut staying = world.service_cidrs.list();
    staying.retain(|other| !is_deleting(&other.metadata));
    let services = world.services.list();
    let addresses =
        services.iter().filter_map(|service| service.spec.as_ref()?.cluster_ips.as_ref()).flatten();
    let mut addresses = addresses.filter_map(|text| text.parse().ok());
    addresses.any(|address| covers(range, address) && !staying.iter().any(|other| covers(other, address)))
}

fn covers(range: &ServiceCIDR, address: IpAddr) -> bool {
    let mut networks = range.spec.iter().flat_map(|spec| spec.cidrs.iter().flatten());
    networks.any(|text| text.parse::<IpNet>().is_ok_and(|network| network.contains(&address)))
}

fn set_ready(range: &ServiceCIDR, words: [&str; 3], now: Timestamp) -> Option<Action> {
    let [status, reason, message] = words;
    let ready = condition::new(&range.metadata, ["Ready", status, reason, message], now);
    let mut range = range.clone();
    let conditions = range.status.get_or_insert_default().conditions.get_or_insert_default();
    if conditions.iter().any(|condition| condition.type_ == "Ready" && condition.status == status) {
        return None;
    }
    conditions.retain(|condition| condition.type_ != "Ready");
    conditions.push(Condition { observed_generation: None, ..ready });
    Some(Action::update_status(range))
}

//! The running total of what the pods of a namespace use of one quota, so that a pod's end costs no scan of the namespace.
//!
//! The ledger is an index of the pod table, kept in the World's memory. The quota's first plan fills it, and `keys` keeps it
//! current. Both read the table under the ledger's lock, so an older state of a pod never replaces a newer one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use balsa_controller_runtime::object::{name_of, namespace_of, plus_seconds, uid_of};
use balsa_controller_runtime::reconcile::world::World;
use balsa_machinery::quota::{Amounts, GroupResource, add, amount_of, measure};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Pod, ResourceQuota};
use parking_lot::Mutex;
use serde_json::Value;

use super::plan::json;

pub const PODS: GroupResource<'static> = GroupResource { group: "", plural: "pods" };

#[derive(Default)]
struct Ledger {
    /// The quota whose scopes select the pods.
    quota: Value,
    /// The time of the last plan.
    now: Timestamp,
    /// The amounts of each pod, and its entry in `ends`.
    pods: BTreeMap<String, (Arc<Amounts>, Option<Timestamp>)>,
    total: Amounts,
    /// When each terminating pod stops counting, whether its node confirms the end or not.
    ends: BTreeSet<(Timestamp, String)>,
}

/// Returns the usage of the pods, and when it next changes by time alone.
pub fn usage(world: &World, quota: &ResourceQuota, now: Timestamp) -> (Amounts, Option<Timestamp>) {
    let shared = world.memory.recall::<Mutex<Ledger>>(quota).unwrap_or_default();
    world.memory.keep(uid_of(&quota.metadata).to_owned(), shared.clone());
    let mut ledger = shared.lock();
    let (namespace, quota) = (namespace_of(&quota.metadata), json(quota));
    ledger.now = now;
    if ledger.quota["spec"] != quota["spec"] {
        *ledger = Ledger { quota, now, ..Ledger::default() };
        world.pods.keys_in(namespace).iter().for_each(|key| ledger.refresh(world, namespace, &key.name));
    }
    while ledger.ends.first().is_some_and(|(end, _)| *end <= now)
        && let Some((_, name)) = ledger.ends.pop_first()
    {
        ledger.refresh(world, namespace, &name);
    }
    (ledger.total.clone(), ledger.ends.first().map(|(end, _)| *end))
}

/// Enters a changed pod into the ledgers of its namespace.
pub fn follow(world: &World, pod: &Pod) {
    let namespace = namespace_of(&pod.metadata);
    for quota in world.resource_quotas.in_namespace(namespace) {
        if let Some(ledger) = world.memory.recall::<Mutex<Ledger>>(&*quota) {
            ledger.lock().refresh(world, namespace, name_of(&pod.metadata));
        }
    }
}

impl Ledger {
    fn refresh(&mut self, world: &World, namespace: &str, name: &str) {
        if let Some((used, end)) = self.pods.remove(name) {
            for (resource, amount) in used.iter() {
                let rest = amount_of(&self.total, resource) - *amount;
                self.total.insert(resource.clone(), rest);
            }
            if let Some(end) = end {
                self.ends.remove(&(end, name.to_owned()));
            }
        }
        if let Some(pod) = world.pods.get(namespace, name) {
            self.insert(&pod);
        }
    }

    fn insert(&mut self, pod: &Pod) {
        let name = name_of(&pod.metadata).to_owned();
        let used = measure(PODS, &json(pod), self.now).counted_by(&self.quota).cloned().unwrap_or_default();
        add(&mut self.total, &used);
        // Replicas are neighbours by name, and share their amounts.
        let neighbour = self.pods.range::<String, _>(..&name).next_back().map(|(_, (used, _))| used.clone());
        let used = neighbour.filter(|theirs| **theirs == used).unwrap_or_else(|| Arc::new(used));
        let end = end_of(pod).filter(|end| *end > self.now);
        self.ends.extend(end.map(|end| (end, name.clone())));
        self.pods.insert(name, (used, end));
    }
}

fn end_of(pod: &Pod) -> Option<Timestamp> {
    let deleted = pod.metadata.deletion_timestamp.as_ref()?;
    Some(plus_seconds(deleted.0, pod.metadata.deletion_grace_period_seconds?.saturating_add(1)))
}

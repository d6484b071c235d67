//! Plans the rules of one aggregating role.

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::is_deleting;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_machinery::labels::matches;
use jiff::Timestamp;
use k8s_openapi::api::rbac::v1::{ClusterRole, PolicyRule};
use serde_json::json;

pub fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let Some(role) = world.cluster_roles.find(key) else { return Vec::new() };
    if role.aggregation_rule.is_none() || is_deleting(&role.metadata) {
        return Vec::new();
    }
    let mut rules: Vec<PolicyRule> = Vec::new();
    for part in world.cluster_roles.list() {
        if part.metadata.name == role.metadata.name || !selects(&role, &part) {
            continue;
        }
        for rule in part.rules.iter().flatten() {
            if !rules.contains(rule) {
                rules.push(rule.clone());
            }
        }
    }
    let present = role.rules.clone().unwrap_or_default();
    // The order means nothing, and is not worth a write.
    if present.len() == rules.len() && rules.iter().all(|rule| present.contains(rule)) {
        return Vec::new();
    }
    vec![Action::patch(&*role, json!({ "rules": rules }))]
}

pub fn selects(role: &ClusterRole, part: &ClusterRole) -> bool {
    let selectors = role.aggregation_rule.as_ref().and_then(|rule| rule.cluster_role_selectors.as_ref());
    selectors.into_iter().flatten().any(|selector| matches(selector, part.metadata.labels.as_ref()))
}

//! Makes and reads the allocation in a claim's status.

use balsa_controller_runtime::object::name_of;
use k8s_openapi::api::core::v1::{NodeSelector, NodeSelectorRequirement, NodeSelectorTerm};
use k8s_openapi::api::resource::v1::{
    AllocationResult, DeviceAllocationConfiguration, DeviceAllocationResult, DeviceRequestAllocationResult,
    ResourceClaim, ResourceClaimConsumerReference,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use super::candidates::Candidate;
use super::demand::applies;
use super::search::Pick;

/// `picks` are those of this claim.
pub(super) fn new(claim: &ResourceClaim, picks: &[&Pick<'_>], node: &str) -> AllocationResult {
    let results = picks.iter().map(|pick| result(pick)).collect();
    let config = Some(configuration(claim, picks)).filter(|config| !config.is_empty());
    AllocationResult {
        allocation_timestamp: None,
        devices: Some(DeviceAllocationResult { config, results: Some(results) }),
        node_selector: node_term(picks, node).map(|term| NodeSelector { node_selector_terms: vec![term] }),
    }
}

pub fn of(claim: &ResourceClaim) -> Option<&AllocationResult> {
    claim.status.as_ref()?.allocation.as_ref()
}

pub fn results(allocation: &AllocationResult) -> &[DeviceRequestAllocationResult] {
    allocation.devices.as_ref().and_then(|devices| devices.results.as_deref()).unwrap_or_default()
}

pub fn consumers(claim: &ResourceClaim) -> &[ResourceClaimConsumerReference] {
    claim.status.as_ref().and_then(|status| status.reserved_for.as_deref()).unwrap_or_default()
}

pub fn is_reserved_for(claim: &ResourceClaim, pod: &str) -> bool {
    consumers(claim).iter().any(|consumer| consumer.uid == pod)
}

/// Compares devices and nodes only, since the server may default or drop other fields.
pub fn is_same(a: &AllocationResult, b: &AllocationResult) -> bool {
    let [left, right] =
        [a, b].map(|all| results(all).iter().map(|one| (&one.driver, &one.pool, &one.device)));
    left.eq(right) && a.node_selector == b.node_selector
}

/// Whether all binding conditions are true. Fails if a failure condition is.
pub fn is_prepared(claim: &ResourceClaim) -> Result<bool, String> {
    let statuses = claim.status.as_ref().and_then(|status| status.devices.as_deref()).unwrap_or_default();
    let mut is_prepared = true;
    for result in of(claim).into_iter().flat_map(results) {
        let own = statuses.iter().filter(|status| {
            (&status.driver, &status.pool, &status.device) == (&result.driver, &result.pool, &result.device)
                && (status.share_id.is_none() || status.share_id == result.share_id)
        });
        let conditions = own.flat_map(|status| status.conditions.iter().flatten());
        let holding =
            |type_: &String| conditions.clone().find(|found| found.type_ == *type_ && found.status == "True");
        if let Some(failure) = result.binding_failure_conditions.iter().flatten().find_map(holding) {
            let name = name_of(&claim.metadata);
            return Err(format!(
                "device binding failed: claim={name}, reason={}, message={:?}",
                failure.reason, failure.message
            ));
        }
        is_prepared &= result.binding_conditions.iter().flatten().all(|type_| holding(type_).is_some());
    }
    Ok(is_prepared)
}

fn result(pick: &Pick<'_>) -> DeviceRequestAllocationResult {
    let Candidate { offer, shares, .. } = pick.candidate();
    let consumed = shares.iter().map(|share| (share.name.to_owned(), Quantity(share.amount.to_string())));
    DeviceRequestAllocationResult {
        skip_node_operations: None,
        request: pick.alternative.name.clone(),
        driver: offer.slice.spec.driver.clone(),
        pool: offer.slice.spec.pool.name.clone(),
        device: offer.device().name.clone(),
        admin_access: pick.alternative.is_admin().then_some(true),
        tolerations: pick.alternative.request.tolerations.clone(),
        binding_conditions: offer.device().binding_conditions.clone(),
        binding_failure_conditions: offer.device().binding_failure_conditions.clone(),
        share_id: offer.is_shared().then(|| uuid::Uuid::new_v4().to_string()),
        consumed_capacity: (offer.is_shared() && !shares.is_empty()).then(|| consumed.collect()),
    }
}

/// The entries of each class once, then those of the claim that concern a chosen alternative.
fn configuration(claim: &ResourceClaim, picks: &[&Pick<'_>]) -> Vec<DeviceAllocationConfiguration> {
    let mut chosen: Vec<_> = picks.iter().map(|pick| pick.alternative).collect();
    chosen.dedup_by(|a, b| a.name == b.name);
    let mut all = Vec::new();
    for alternative in &chosen {
        let users = chosen
            .iter()
            .filter(|other| other.request.device_class_name == alternative.request.device_class_name);
        let users: Vec<_> = users.map(|user| user.name.clone()).collect();
        if users[0] == alternative.name {
            let entries = alternative.class.spec.iter().flat_map(|spec| spec.config.iter().flatten());
            all.extend(entries.map(|entry| ("FromClass", Some(users.clone()), &entry.opaque)));
        }
    }
    for entry in
        claim.spec.iter().flat_map(|spec| &spec.devices).flat_map(|devices| devices.config.iter().flatten())
    {
        if chosen.is_empty()
            || chosen.iter().any(|alternative| applies(entry.requests.as_deref(), &alternative.name))
        {
            all.push(("FromClaim", entry.requests.clone(), &entry.opaque));
        }
    }
    let all = all.into_iter();
    all.map(|(source, requests, opaque)| DeviceAllocationConfiguration {
        source: source.to_owned(),
        requests,
        opaque: opaque.clone(),
    })
    .collect()
}

/// Selects the nodes that reach all devices; `None` if every node does.
fn node_term(picks: &[&Pick<'_>], node: &str) -> Option<NodeSelectorTerm> {
    let mut all = NodeSelectorTerm::default();
    for offer in picks.iter().map(|pick| pick.candidate().offer) {
        let reach = offer.reach();
        if reach.node.is_some() || offer.device().binds_to_node == Some(true) {
            let (key, operator) = ("metadata.name".to_owned(), "In".to_owned());
            let rule = NodeSelectorRequirement { key, operator, values: Some(vec![node.to_owned()]) };
            return Some(NodeSelectorTerm { match_fields: Some(vec![rule]), match_expressions: None });
        }
        // The API allows one term only.
        for term in reach.selector.into_iter().flat_map(|selector| &selector.node_selector_terms) {
            add_rules(&mut all.match_expressions, term.match_expressions.as_deref());
            add_rules(&mut all.match_fields, term.match_fields.as_deref());
        }
    }
    (all != NodeSelectorTerm::default()).then_some(all)
}

fn add_rules(all: &mut Option<Vec<NodeSelectorRequirement>>, rules: Option<&[NodeSelectorRequirement]>) {
    for rule in rules.into_iter().flatten() {
        let all = all.get_or_insert_default();
        if !all.contains(rule) {
            all.push(rule.clone());
        }
    }
}

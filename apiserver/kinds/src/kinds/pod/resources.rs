//! Validation of what containers ask for: requests, limits, and the resource claims of their pod.

use std::collections::BTreeSet;

use balsa_machinery::{Quantity, names};
use balsa_schema::error::FieldError;
use serde_json::json;

use super::{container, pod_level};
use crate::kinds::cursor::{Cursor, NameRule};
use crate::kinds::resource_names;

/// An error lists at most this many claims, so that its size does not grow with the square of the request's.
const LISTED_CLAIMS: usize = 32;

pub(super) fn validate(spec: Cursor) {
    let claims = spec.at("resourceClaims");
    let mut known = BTreeSet::new();
    for claim in claims.items() {
        let name = claim.at("name");
        if name.required() && !known.insert(claim.text_of("name")) {
            name.duplicate(name.text());
        } else {
            name.optional_name(names::dns_label);
        }
        claim_source(claim);
    }
    container::visit(spec, |container| {
        amounts(container.at("resources"));
        container_claims(container.at("resources.claims"), &known);
    });
    pod_level::validate(spec);
    if spec.at("os.name").text() != "windows" {
        container_claims(spec.at("resources.claims"), &known);
    }
    spec.at("overhead").if_set(|overhead| amounts(overhead.holding(&json!({"limits": overhead.value}))));
}

pub(in crate::kinds) fn amounts(resources: Cursor) {
    amounts_named(resources, resource_names::of_container);
}

pub(super) fn amounts_named(resources: Cursor, rule: NameRule) {
    let (limits, requests) = (resources.at("limits"), resources.at("requests"));
    let all = || limits.entries().chain(requests.entries());
    for (name, amount) in all() {
        amount.name_as(name, rule);
        resource_names::amount(name, amount);
        whole_pages(name, amount);
    }
    for (name, request) in requests.entries() {
        let is_exact = !resource_names::may_overcommit(name);
        match (request.quantity(), limits.key(name).quantity()) {
            (_, None) if is_exact => limits.missing("Limit must be set for non overcommitable resources"),
            (Some(request), Some(limit)) if request > limit || is_exact && request != limit => {
                let relation = if is_exact { "equal" } else { "less than or equal" };
                requests.invalid_as(
                    request.to_string(),
                    format!("must be {relation} to {name} limit of {limit}"),
                );
            }
            _ => {}
        }
    }
    if all().any(|(name, _)| name.starts_with("hugepages-"))
        && !all().any(|(name, _)| matches!(name, "cpu" | "memory"))
    {
        resources.forbidden("HugePages require cpu or memory");
    }
}

fn whole_pages(name: &str, amount: Cursor) {
    let Some(page) = name.strip_prefix("hugepages-") else { return };
    let Some(bytes) = amount.quantity() else { return };
    let page_bytes = Quantity::parse(page).map_or(0, |page| page.value());
    if page_bytes <= 0 || bytes.value() % page_bytes != 0 {
        amount.invalid(format!("{bytes} is not positive integer multiple of {name}"));
    }
}

fn claim_source(claim: Cursor) {
    let sources = [claim.get("resourceClaimName"), claim.get("resourceClaimTemplateName")];
    match sources {
        [None, None] => {
            claim.invalid("must specify one of: `resourceClaimName`, `resourceClaimTemplateName`")
        }
        [Some(_), Some(_)] => claim
            .invalid("at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified"),
        _ => {}
    }
    sources.iter().flatten().for_each(|name| name.name(names::dns_subdomain));
}

/// A container names a whole claim, or single requests of it, each once.
fn container_claims(claims: Cursor, known: &BTreeSet<&str>) {
    let (mut seen_names, mut seen) = (BTreeSet::new(), BTreeSet::new());
    for claim in claims.items() {
        let (name, request) = (claim.text_of("name"), claim.text_of("request"));
        if name.is_empty() {
            claim.missing("");
            continue;
        }
        if !seen.contains(&(name, "")) {
            claim.at("request").optional_name(names::dns_label);
        }
        if !seen_names.insert(name) && (request.is_empty() || seen.contains(&(name, ""))) {
            claim.duplicate(name);
        } else if !seen.insert((name, request)) {
            claim.duplicate(format!("{name}/{request}"));
        }
        if !known.contains(name) {
            let listed: Vec<String> =
                known.iter().take(LISTED_CLAIMS).map(|name| format!("{name:.63}")).collect();
            let rest = if known.is_empty() { " which is empty" } else { &format!(": {}", listed.join(", ")) };
            let detail = format!("must be one of the names in pod.spec.resourceClaims{rest}");
            claim.report(FieldError { detail, ..FieldError::not_found(claim.path(), name) });
        }
    }
}

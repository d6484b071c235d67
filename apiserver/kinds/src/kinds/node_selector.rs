//! Validation of a `NodeSelector`, as pods, volumes and devices use it.

use balsa_machinery::names;

use super::cursor::Cursor;

pub(super) fn validate(selector: Cursor) {
    let terms = selector.at("nodeSelectorTerms");
    terms.required_because("must have at least one node selector term");
    for required in terms.items() {
        term(required);
        for expression in required.at("matchExpressions").items() {
            expression.at("values").items().for_each(|value| value.name(names::label_value));
        }
    }
}

/// Does not look at label values: a term that is only preferred may name impossible ones.
pub(super) fn term(term: Cursor) {
    term.at("matchExpressions").items().for_each(label_requirement);
    term.at("matchFields").items().for_each(field_requirement);
}

fn label_requirement(requirement: Cursor) {
    let values = requirement.at("values");
    match (requirement.text_of("operator"), values.len()) {
        ("In" | "NotIn", 1..) | ("Exists" | "DoesNotExist", 0) | ("Gt" | "Lt", 1) => {}
        ("In" | "NotIn", _) => values.missing("must be specified when `operator` is 'In' or 'NotIn'"),
        ("Exists" | "DoesNotExist", _) => {
            values.forbidden("may not be specified when `operator` is 'Exists' or 'DoesNotExist'")
        }
        ("Gt" | "Lt", _) => values.missing("must be specified single value when `operator` is 'Lt' or 'Gt'"),
        (other, _) => requirement.at("operator").invalid_as(other, "not a valid selector operator"),
    }
    requirement.at("key").name(names::qualified);
}

fn field_requirement(requirement: Cursor) {
    let values = requirement.at("values");
    match requirement.text_of("operator") {
        "In" | "NotIn" if values.len() == 1 => {}
        "In" | "NotIn" => values
            .missing("must be only one value when `operator` is 'In' or 'NotIn' for node field selector"),
        other => requirement.at("operator").invalid_as(other, "not a valid selector operator"),
    }
    match requirement.text_of("key") {
        "metadata.name" => values.items().for_each(|value| value.name(names::dns_subdomain)),
        other => requirement.at("key").invalid_as(other, "not a valid field selector key"),
    }
}

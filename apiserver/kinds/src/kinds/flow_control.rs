//! FlowSchemas and priority levels: defaults, and what stock servers refuse.
//!
//! Source: k8s.io/kubernetes pkg/apis/flowcontrol/validation (behaviour and texts).

use balsa_machinery::names;
use balsa_schema::error::FieldError;
use serde_json::{Value, json};

use super::admission_rules::{lone_star, words};
use super::cursor::judge_change;
use super::default_rules::Constant::*;
use super::default_rules::{Rule, fill, fill_zeros};
use super::{Custom, Hooks};
use crate::check::{self, Errors};
use crate::flow::hand;
use crate::flow::objects::{self, EXEMPT};
use crate::walk::{each_mut, flag, items, join, set_absent, text};

pub(super) const FLOW_SCHEMA: Hooks = Hooks {
    default: |schema| fill_zeros(schema, &[Rule("spec", "matchingPrecedence", Number(1000))]),
    validate: validate_schema,
    prepare_status: Custom::prepare_status,
    validate_status,
    ..Hooks::NONE
};
pub(super) const PRIORITY_LEVEL: Hooks = Hooks {
    default: default_level,
    validate: validate_level,
    prepare_status: Custom::prepare_status,
    validate_status,
    ..Hooks::NONE
};

const VERBS: [&str; 9] =
    ["create", "delete", "deletecollection", "get", "list", "patch", "proxy", "update", "watch"];
/// Only the removed v1beta3 API used this annotation.
const ZERO_SHARES: &str = "flowcontrol.k8s.io/v1beta3-preserve-zero-concurrency-shares";
const MOST_QUEUES: i64 = 10_000_000;
const SUBJECTS: [(&str, &str); 3] =
    [("Group", "group"), ("ServiceAccount", "serviceAccount"), ("User", "user")];

fn validate_schema(schema: &Value) -> Errors {
    let mut errors = Vec::new();
    let (name, spec) = (text(schema, "/metadata/name"), &schema["spec"]);
    let precedence = spec["matchingPrecedence"].as_i64().unwrap_or_default();
    let complaint = match precedence {
        ..=0 => Some("must be a positive value"),
        10_001.. => Some("must not be greater than 10000"),
        1 if name != EXEMPT => Some("only the schema named 'exempt' may have matchingPrecedence 1"),
        _ => None,
    };
    errors.extend(complaint.map(|text| FieldError::invalid("spec.matchingPrecedence", precedence, text)));
    if let Some(method) = spec.get("distinguisherMethod") {
        let known = ["ByNamespace", "ByUser"];
        if !known.contains(&text(method, "/type")) {
            let at = "spec.distinguisherMethod.type";
            errors.push(FieldError::not_supported(at, method.clone(), &known));
        }
    }
    let at = "spec.priorityLevelConfiguration.name";
    match text(spec, "/priorityLevelConfiguration/name") {
        "" => errors.push(FieldError::required(at, "must reference a priority level")),
        level => check::value_named(level, at, names::dns_subdomain, &mut errors),
    }
    for (index, rule) in items(spec, "/rules").iter().enumerate() {
        validate_rule(rule, &format!("spec.rules[{index}]"), &mut errors);
    }
    require_fixed_spec(schema, objects::SCHEMAS, &mut errors);
    errors
}

fn validate_rule(rule: &Value, at: &str, errors: &mut Errors) {
    let subjects = items(rule, "/subjects");
    if subjects.is_empty() {
        errors.push(FieldError::required(join(at, "subjects"), "subjects must contain at least one value"));
    }
    for (index, subject) in subjects.iter().enumerate() {
        validate_subject(subject, &format!("{at}.subjects[{index}]"), errors);
    }
    let (resources, paths) = (items(rule, "/resourceRules"), items(rule, "/nonResourceRules"));
    if resources.is_empty() && paths.is_empty() {
        let detail = "at least one of resourceRules and nonResourceRules has to be non-empty";
        errors.push(FieldError::required(at, detail));
    }
    for (index, rule) in resources.iter().enumerate() {
        validate_resource_rule(rule, &format!("{at}.resourceRules[{index}]"), errors);
    }
    for (index, rule) in paths.iter().enumerate() {
        validate_path_rule(rule, &format!("{at}.nonResourceRules[{index}]"), errors);
    }
}

fn validate_subject(subject: &Value, at: &str, errors: &mut Errors) {
    let kind = text(subject, "/kind");
    let Some((_, own)) = SUBJECTS.iter().find(|(known, _)| *known == kind) else {
        let kinds = SUBJECTS.map(|(kind, _)| kind);
        errors.push(FieldError::not_supported(join(at, "kind"), kind, &kinds));
        return;
    };
    let place = join(at, own);
    match &subject[*own] {
        Value::Null => {
            errors.push(FieldError::required(
                place,
                format!("{own} is required when subject kind is '{kind}'"),
            ));
        }
        named if kind == "ServiceAccount" => validate_account(named, &place, errors),
        named => {
            check::required(named, &place, "name", errors);
        }
    }
    for (other_kind, other) in SUBJECTS.iter().filter(|(other, _)| *other != kind) {
        if subject.get(*other).is_some_and(|value| !value.is_null()) {
            let detail = format!("{other} is forbidden when subject kind is not '{other_kind}'");
            errors.push(FieldError::forbidden(join(at, other), detail));
        }
    }
}

fn validate_account(account: &Value, at: &str, errors: &mut Errors) {
    if check::required(account, at, "name", errors) && account["name"] != "*" {
        check::named(account, at, "name", names::dns_subdomain, errors);
    }
    match text(account, "/namespace") {
        "" => {
            let detail = "must specify namespace for service account";
            errors.push(FieldError::required(join(at, "namespace"), detail));
        }
        namespace => check::value_named(namespace, &join(at, "namespace"), names::dns_label, errors),
    }
}

fn validate_resource_rule(rule: &Value, at: &str, errors: &mut Errors) {
    validate_verbs(rule, at, errors);
    let lists = [("apiGroups", "api group", "api groups"), ("resources", "resource", "resources")];
    for (field, one, many) in lists {
        if words(rule, field).is_empty() {
            let detail = format!("resource rules must supply at least one {one}");
            errors.push(FieldError::required(join(at, field), detail));
        }
        lone_star(rule, at, field, many, errors);
    }
    let namespaces = words(rule, "namespaces");
    if namespaces.is_empty() && !flag(rule, "/clusterScope") {
        let detail = "resource rules that are not cluster scoped must supply at least one namespace";
        errors.push(FieldError::required(join(at, "namespaces"), detail));
    } else if namespaces.contains(&"*") {
        lone_star(rule, at, "namespaces", "namespaces", errors);
    } else {
        for (index, namespace) in namespaces.iter().enumerate() {
            let complaints = names::dns_label(namespace).into_iter();
            errors.extend(complaints.map(|text| {
                let detail = format!("each member of this list must be '*' or a DNS-1123 label; {text}");
                FieldError::invalid(format!("{at}.namespaces[{index}]"), *namespace, detail)
            }));
        }
    }
}

fn validate_path_rule(rule: &Value, at: &str, errors: &mut Errors) {
    validate_verbs(rule, at, errors);
    let paths = words(rule, "nonResourceURLs");
    if paths.is_empty() {
        let detail = "nonResourceURLs must contain at least one value";
        errors.push(FieldError::required(join(at, "nonResourceURLs"), detail));
    } else if paths.contains(&"*") {
        lone_star(rule, at, "nonResourceURLs", "non-resource URLs", errors);
    } else {
        let wrong = paths.iter().enumerate().filter_map(|(index, path)| {
            let at = format!("{at}.nonResourceURLs[{index}]");
            path_complaint(path).map(|detail| FieldError::invalid(at, *path, detail))
        });
        errors.extend(wrong);
    }
}

fn path_complaint(path: &str) -> Option<&'static str> {
    let stars = path.matches('*').count();
    match path {
        "" => Some("must not be empty"),
        "/" => None,
        _ if !path.starts_with('/') => Some("must start with slash"),
        _ if path.contains(' ') => Some("must not contain white-space"),
        _ if path.contains("//") => Some("must not contain double slash"),
        _ if stars > 1 || stars == 1 && !path.ends_with("/*") => Some("wildcard can only do suffix matching"),
        _ => None,
    }
}

fn validate_verbs(rule: &Value, at: &str, errors: &mut Errors) {
    let verbs = words(rule, "verbs");
    if verbs.is_empty() {
        errors.push(FieldError::required(join(at, "verbs"), "verbs must contain at least one value"));
    } else if verbs.contains(&"*") {
        lone_star(rule, at, "verbs", "verbs", errors);
    } else if !verbs.iter().all(|verb| VERBS.contains(verb)) {
        errors.push(FieldError::not_supported(join(at, "verbs"), rule["verbs"].clone(), &VERBS));
    }
}

fn default_level(level: &mut Value) {
    let shares = [
        Rule("spec.limited", "nominalConcurrencyShares", Number(30)),
        Rule("spec.limited", "lendablePercent", Number(0)),
        Rule("spec.exempt", "nominalConcurrencyShares", Number(0)),
        Rule("spec.exempt", "lendablePercent", Number(0)),
    ];
    fill(level, &shares);
    let queuing = [
        Rule("spec.limited.limitResponse.queuing", "queues", Number(64)),
        Rule("spec.limited.limitResponse.queuing", "handSize", Number(8)),
        Rule("spec.limited.limitResponse.queuing", "queueLengthLimit", Number(50)),
    ];
    fill_zeros(level, &queuing);
    if text(level, "/spec/type") == "Exempt" {
        each_mut(level, "spec", &mut |spec| {
            set_absent(spec, "exempt", json!({"nominalConcurrencyShares": 0, "lendablePercent": 0}));
        });
    }
}

fn validate_level(level: &Value) -> Errors {
    let mut errors = Vec::new();
    let (name, spec) = (text(level, "/metadata/name"), &level["spec"]);
    let kind = text(spec, "/type");
    if (name == EXEMPT) != (kind == "Exempt") {
        let detail = "must be 'Exempt' if and only if `name` is 'exempt'";
        errors.push(FieldError::invalid("spec.type", kind, detail));
    }
    let has = |field: &str| spec.get(field).is_some_and(|value| !value.is_null());
    if kind != "Limited" && has("limited") {
        errors.push(FieldError::forbidden("spec.limited", "must be nil if the type is not Limited"));
    }
    match kind {
        "Exempt" => {}
        "Limited" => {
            if has("exempt") {
                errors.push(FieldError::forbidden("spec.exempt", "must be nil if the type is Limited"));
            }
            if has("limited") {
                validate_response(&spec["limited"]["limitResponse"], &mut errors);
            } else {
                errors.push(FieldError::required("spec.limited", "must not be empty when type is Limited"));
            }
        }
        "" => errors.push(FieldError::required("spec.type", "")),
        _ => errors.push(FieldError::not_supported("spec.type", kind, &["Exempt", "Limited"])),
    }
    if let "Exempt" | "Limited" = kind {
        let place = kind.to_lowercase();
        validate_shares(&spec[&place], &join("spec", &place), &mut errors);
    }
    require_fixed_spec(level, objects::LEVELS, &mut errors);
    if level["metadata"]["annotations"].get(ZERO_SHARES).is_some() {
        errors.push(FieldError::forbidden(
            "metadata.annotations",
            format!("annotation '{ZERO_SHARES}' is forbidden"),
        ));
    }
    errors
}

fn validate_shares(place: &Value, at: &str, errors: &mut Errors) {
    let bounds = [
        ("nominalConcurrencyShares", 0..=i64::MAX, "must be a non-negative integer"),
        ("lendablePercent", 0..=100, "must be between 0 and 100, inclusive"),
        ("borrowingLimitPercent", 0..=i64::MAX, "if specified, must be a non-negative integer"),
    ];
    for (field, allowed, detail) in bounds {
        if let Some(number) = place[field].as_i64().filter(|number| !allowed.contains(number)) {
            errors.push(FieldError::invalid(join(at, field), number, detail));
        }
    }
}

fn validate_response(response: &Value, errors: &mut Errors) {
    let at = "spec.limited.limitResponse";
    let queuing = response.get("queuing").filter(|queuing| !queuing.is_null());
    if response["type"] != "Queue" && queuing.is_some() {
        let detail = "must be nil if limited.limitResponse.type is not Limited";
        errors.push(FieldError::forbidden(join(at, "queuing"), detail));
    }
    match (text(response, "/type"), queuing) {
        ("Reject", _) => {}
        ("", _) => errors.push(FieldError::required(join(at, "type"), "")),
        ("Queue", Some(queuing)) => validate_queuing(queuing, &join(at, "queuing"), errors),
        ("Queue", None) => {
            let detail = "must not be empty if limited.limitResponse.type is Limited";
            errors.push(FieldError::required(join(at, "queuing"), detail));
        }
        (other, _) => errors.push(FieldError::not_supported(join(at, "type"), other, &["Queue", "Reject"])),
    }
}

fn validate_queuing(queuing: &Value, at: &str, errors: &mut Errors) {
    let number = |field: &str| queuing[field].as_i64().unwrap_or_default();
    let (queues, hand_size) = (number("queues"), number("handSize"));
    let mut refuse = |field: &str, detail: String| {
        errors.push(FieldError::invalid(join(at, field), number(field), detail));
    };
    if number("queueLengthLimit") <= 0 {
        refuse("queueLengthLimit", "must be positive".to_owned());
    }
    if queues <= 0 {
        refuse("queues", "must be positive".to_owned());
    } else if queues > MOST_QUEUES {
        refuse("queues", format!("must not be greater than {MOST_QUEUES}"));
    }
    if hand_size <= 0 {
        refuse("handSize", "must be positive".to_owned());
    } else if hand_size > queues {
        refuse("handSize", format!("should not be greater than queues ({queues})"));
    } else if hand::entropy_bits(queues as u32, hand_size as u32) > hand::HASH_BITS {
        let most = hand::HASH_BITS;
        let what = format!("deckSize {queues} and handSize {hand_size}");
        refuse("handSize", format!("required entropy bits of {what} should not be greater than {most}"));
    }
}

/// What the server cannot do without stays as it is, but for what exempt requests lend.
fn require_fixed_spec(object: &Value, plural: &str, errors: &mut Errors) {
    let name = text(object, "/metadata/name");
    let Some(fixed) = objects::mandatory().find(|one| one.plural == plural && one.name == name) else {
        return;
    };
    let (mut own, mut wanted) = (object["spec"].clone(), fixed.object["spec"].clone());
    let is_exempt_level = plural == objects::LEVELS && name == EXEMPT;
    for spec in [&mut own, &mut wanted].into_iter().filter(|_| is_exempt_level) {
        crate::walk::remove(spec, "exempt");
    }
    if own != wanted {
        let part = if is_exempt_level { " except the 'spec.exempt' field" } else { "" };
        let detail = format!("spec of '{name}'{part} must equal the fixed value");
        errors.push(FieldError::invalid("spec", object["spec"].clone(), detail));
    }
}

fn validate_status(new: &Value, old: &Value) -> Errors {
    judge_change(new, old, |new, _| {
        let conditions = new.at("status.conditions");
        conditions.items().for_each(|condition| condition.require_all(&["type"]));
        conditions.unique("type");
    })
}

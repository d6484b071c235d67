//! The status of a definition: which names it got, and whether it is served.

use std::collections::BTreeSet;

use balsa_schema::error::FieldError;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::{approval, conversion, note_stored_version, structural_errors};
use crate::walk::{child, items, set, text};

/// Names that are in use in a group.
#[derive(Debug, Clone, Default)]
pub struct TakenNames {
    resources: BTreeSet<String>,
    kinds: BTreeSet<String>,
}

impl TakenNames {
    /// Adds the names of a built-in kind, or the `acceptedNames` of another definition of the group.
    pub fn add(&mut self, names: &Value) {
        let words = |fields: &[&str]| -> Vec<String> {
            let words = fields.iter().map(|field| text(names, field)).filter(|word| !word.is_empty());
            words.map(str::to_owned).collect()
        };
        self.resources.extend(words(&["/plural", "/singular"]));
        self.resources
            .extend(items(names, "/shortNames").iter().filter_map(Value::as_str).map(str::to_owned));
        self.kinds.extend(words(&["/kind", "/listKind"]));
    }
}

pub fn is_established(definition: &Value) -> bool {
    condition(definition, "Established").is_some_and(|condition| text(condition, "/status") == "True")
}

fn condition<'d>(definition: &'d Value, kind: &str) -> Option<&'d Value> {
    items(definition, "/status/conditions").iter().find(|condition| text(condition, "/type") == kind)
}

/// The status that a definition should have now. `taken` are the names that others of its group have; `is_served` says that its
/// objects can be asked for. Computed again it is the same, but for the time of new conditions.
pub fn status(definition: &Value, taken: &TakenNames, is_served: bool, now: Timestamp) -> Value {
    let mut next = definition.clone();
    note_stored_version(&mut next);
    let (names, accepted) = names(definition, taken);
    set(child(&mut next, "status"), "acceptedNames", names);
    let is_accepted = accepted.status == "True";
    let mut conditions = vec![Some(accepted), established(definition, is_accepted, is_served)];
    conditions.push(approval_condition(definition));
    let mut kept = items(definition, "/status/conditions").to_vec();
    match not_structural(definition) {
        Some(condition) => conditions.push(Some(condition)),
        None => kept.retain(|condition| text(condition, "/type") != "NonStructuralSchema"),
    }
    for condition in conditions.into_iter().flatten() {
        condition.put(&mut kept, now);
    }
    set(child(&mut next, "status"), "conditions", kept);
    next["status"].take()
}

struct Condition {
    kind: &'static str,
    status: &'static str,
    reason: &'static str,
    message: String,
}

impl Condition {
    /// The time is that of the last change from true to false or back.
    fn put(self, conditions: &mut Vec<Value>, now: Timestamp) {
        let at = conditions.iter().position(|condition| text(condition, "/type") == self.kind);
        let old = at.map(|at| &conditions[at]);
        let since = old
            .filter(|old| text(old, "/status") == self.status)
            .and_then(|old| old.get("lastTransitionTime"))
            .cloned()
            .unwrap_or_else(|| now.strftime("%Y-%m-%dT%H:%M:%SZ").to_string().into());
        let new = json!({
            "type": self.kind, "status": self.status, "reason": self.reason, "message": self.message,
            "lastTransitionTime": since,
        });
        match at {
            Some(at) => conditions[at] = new,
            None => conditions.push(new),
        }
    }
}

/// Each name is accepted on its own; the condition tells of the last one that was not.
fn names(definition: &Value, taken: &TakenNames) -> (Value, Condition) {
    let (wanted, had) = (&definition["spec"]["names"], &definition["status"]["acceptedNames"]);
    let mut names = if had.is_object() { had.clone() } else { json!({"kind": "", "plural": ""}) };
    let mut conflict = None;
    for (field, reason, others) in [
        ("plural", "PluralConflict", &taken.resources),
        ("singular", "SingularConflict", &taken.resources),
        ("shortNames", "ShortNamesConflict", &taken.resources),
        ("kind", "KindConflict", &taken.kinds),
        ("listKind", "ListKindConflict", &taken.kinds),
    ] {
        let (wanted, had) = (listed(&wanted[field]), listed(&had[field]));
        let in_use = wanted.iter().filter(|name| !had.contains(name) && others.contains(**name));
        let in_use: Vec<String> = in_use.map(|name| format!("{name:?} is already in use")).collect();
        if in_use.is_empty() {
            keep(&mut names, field, &definition["spec"]["names"][field]);
        } else {
            conflict = Some((reason, aggregate(&in_use)));
        }
    }
    keep(&mut names, "categories", &definition["spec"]["names"]["categories"]);
    let (status, (reason, message)) = match conflict {
        Some(conflict) => ("False", conflict),
        None => ("True", ("NoConflicts", "no conflicts found".to_owned())),
    };
    (names, Condition { kind: "NamesAccepted", status, reason, message })
}

/// A name, or a list of them, as a list.
fn listed(names: &Value) -> Vec<&str> {
    match names {
        Value::String(name) => vec![name],
        other => items(other, "").iter().filter_map(Value::as_str).collect(),
    }
}

fn keep(names: &mut Value, field: &str, value: &Value) {
    if !value.is_null() {
        set(names, field, value.clone());
    } else if let Some(names) = names.as_object_mut() {
        names.remove(field);
    }
}

/// One text as it is, several in brackets; repeated ones once.
fn aggregate(texts: &[String]) -> String {
    let mut seen = BTreeSet::new();
    let distinct: Vec<&str> = texts.iter().map(String::as_str).filter(|text| seen.insert(*text)).collect();
    match distinct.as_slice() {
        [one] => (*one).to_owned(),
        many => format!("[{}]", many.join(", ")),
    }
}

/// None leaves the condition as it is: what was once established stays so.
fn established(definition: &Value, is_accepted: bool, is_served: bool) -> Option<Condition> {
    if is_established(definition) || (!is_accepted && condition(definition, "Established").is_some()) {
        return None;
    }
    let client = definition.pointer("/spec/conversion/webhook/clientConfig");
    let (status, reason, message) = if !is_accepted {
        ("False", "NotAccepted", "not all names are accepted")
    } else if client.is_some_and(|client| !conversion::is_ca_bundle(client)) {
        ("False", "InvalidCABundle", "The conversion webhook CABundle is invalid")
    } else if is_served {
        ("True", "InitialNamesAccepted", "the initial names have been accepted")
    } else {
        ("False", "Installing", "the initial names have been accepted")
    };
    Some(Condition { kind: "Established", status, reason, message: message.to_owned() })
}

fn approval_condition(definition: &Value) -> Option<Condition> {
    let (approval, message) = approval::of(definition)?;
    let (status, reason) = match approval {
        approval::Approval::Missing => ("False", "MissingAnnotation"),
        approval::Approval::Invalid => ("False", "InvalidAnnotation"),
        approval::Approval::Bypassed => ("False", "UnapprovedAnnotation"),
        approval::Approval::Given => ("True", "ApprovedAnnotation"),
    };
    Some(Condition { kind: "KubernetesAPIApprovalPolicyConformant", status, reason, message })
}

fn not_structural(definition: &Value) -> Option<Condition> {
    let mut errors = Vec::new();
    if definition["spec"]["preserveUnknownFields"] == true {
        errors.push(FieldError::invalid("spec.preserveUnknownFields", true, "must be false"));
    }
    errors.extend(structural_errors(definition));
    let texts: Vec<String> = errors.iter().map(ToString::to_string).collect();
    let message = aggregate(&texts);
    (!texts.is_empty()).then_some(Condition {
        kind: "NonStructuralSchema",
        status: "True",
        reason: "Violations",
        message,
    })
}

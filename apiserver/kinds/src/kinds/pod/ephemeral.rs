//! `pods/ephemeralcontainers`: debugging containers join a pod that runs; none is changed or leaves again.

use std::collections::{BTreeMap, BTreeSet};

use balsa_schema::error::FieldError;
use jiff::Timestamp;
use serde_json::Value;

use super::super::Part;
use super::super::cursor::Cursor;
use super::annotations::MIRROR;
use super::container;
use crate::check::Errors;
use crate::walk::{child, items, keep, text};

pub(in crate::kinds) const PART: Part = Part { prepare, validate };

/// What a container beside the others may not have.
const FORBIDDEN: &[&str] = &[
    "ports",
    "livenessProbe",
    "readinessProbe",
    "startupProbe",
    "lifecycle",
    "resizePolicy",
    "restartPolicy",
    "restartPolicyRules",
];
const NOT_HERE: &str = "cannot be set for an Ephemeral Container";

/// The old pod with the new list.
fn prepare(new: &mut Value, old: &Value, _: Timestamp) {
    let mut pod = old.clone();
    keep(child(&mut pod, "spec"), new.get("spec").unwrap_or(&Value::Null), "ephemeralContainers");
    keep_identity(&mut pod, new);
    *new = pod;
}

/// Takes the metadata that a write to a subresource can change.
pub(super) fn keep_identity(pod: &mut Value, new: &Value) {
    if let (Some(metadata), Some(given)) = (pod.get_mut("metadata"), new.get("metadata")) {
        keep(metadata, given, "managedFields");
        keep(metadata, given, "generateName");
    }
}

fn validate(new: &Value, old: &Value) -> Errors {
    let mut errors = Vec::new();
    if old["metadata"]["annotations"].get(MIRROR).is_some() {
        let detail = "static pods do not support ephemeral containers";
        return vec![FieldError::forbidden("[]", detail)];
    }
    let list: BTreeMap<&str, &Value> = items(new, "/spec/ephemeralContainers")
        .iter()
        .map(|container| (text(container, "/name"), container))
        .collect();
    for known in items(old, "/spec/ephemeralContainers") {
        let name = text(known, "/name");
        let verb = match list.get(name).copied() {
            None => "removed",
            Some(container) if container != known => "changed",
            Some(_) => continue,
        };
        let detail = format!("existing ephemeral containers \"{name}\" may not be {verb}\n");
        errors.push(FieldError::forbidden("spec.ephemeralContainers", detail));
    }

    errors.extend(super::validate::changed_spec(new, old));
    errors
}

/// Checks the ephemeral containers of a pod spec. The rules for mounts, resources and security cover them too.
pub(super) fn all(spec: Cursor) {
    let Some(list) = spec.get("ephemeralContainers") else { return };
    let others = [spec.at("initContainers"), spec.at("containers")];
    let targets: BTreeSet<&str> =
        others.iter().flat_map(Cursor::items).map(|one| one.text_of("name")).collect();
    let mut names = targets.clone();
    for container in list.items() {
        container::one(container, spec);
        container::trimmed_image(container);
        let (name, target) = (container.text_of("name"), container.at("targetContainerName"));
        if !names.insert(name) {
            container.at("name").duplicate(name);
        }
        if !target.is_empty() && !targets.contains(target.text()) {
            target.report(FieldError::not_found(target.path(), target.text()));
        }
        container.forbid_all(FORBIDDEN, NOT_HERE);
        if !container.at("resources").is_empty() {
            container.at("resources").forbidden(NOT_HERE);
        }
        container
            .at("volumeMounts")
            .items()
            .for_each(|mount| mount.forbid_all(&["subPath", "subPathExpr"], NOT_HERE));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(ephemeral: Value) -> Value {
        json!({
            "metadata": {"name": "p", "labels": {"a": "1"}},
            "spec": {"containers": [{"name": "main", "image": "x"}], "ephemeralContainers": ephemeral},
        })
    }

    fn complaints(new: Value, old: &Value) -> Vec<String> {
        let mut new = new;
        prepare(&mut new, old, Timestamp::UNIX_EPOCH);
        validate(&new, old).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn debuggers_join_and_nothing_else_changes() {
        let old = pod(json!([]));
        let mut new = pod(json!([{"name": "debugger", "image": "x", "targetContainerName": "main"}]));
        new["spec"]["containers"][0]["image"] = json!("other");
        new["metadata"]["labels"] = json!({});
        prepare(&mut new, &old, Timestamp::UNIX_EPOCH);
        assert_eq!(new["spec"]["containers"], old["spec"]["containers"]);
        assert_eq!(new["metadata"], old["metadata"]);
        assert_eq!(new["spec"]["ephemeralContainers"][0]["name"], "debugger");
        assert!(validate(&new, &old).is_empty());
    }

    #[test]
    fn what_is_there_stays_as_it_is() {
        let old = pod(json!([{"name": "one", "image": "x"}, {"name": "two", "image": "x"}]));
        assert_eq!(
            complaints(pod(json!([{"name": "one", "image": "y"}])), &old),
            [
                "spec.ephemeralContainers: Forbidden: existing ephemeral containers \"one\" may not be changed\n",
                "spec.ephemeralContainers: Forbidden: existing ephemeral containers \"two\" may not be removed\n",
            ]
        );
        let probing = json!([{"name": "main", "image": "x", "targetContainerName": "no", "ports": [{"containerPort": 1}]}]);
        assert_eq!(
            complaints(pod(probing), &pod(json!([]))),
            [
                "spec.ephemeralContainers[0].name: Duplicate value: \"main\"",
                "spec.ephemeralContainers[0].targetContainerName: Not found: \"no\"",
                "spec.ephemeralContainers[0].ports: Forbidden: cannot be set for an Ephemeral Container",
            ]
        );
    }
}

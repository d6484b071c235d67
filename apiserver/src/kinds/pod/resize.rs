//! `pods/resize`: the cpu and memory of a pod and its containers, and nothing else.

use jiff::Timestamp;
use serde_json::{Map, Value, json};

use super::super::Part;
use super::super::check::Errors;
use super::super::walk::{each_mut, items, keep, text};
use super::{annotations, ephemeral, qos, validate};
use crate::error::FieldError;

pub(in crate::kinds) const PART: Part = Part { prepare, validate: validate_resize };

const LISTS: &[&str] = &["containers", "initContainers"];
const POD_LEVEL: &str = "spec.resources";
/// What can be changed while a container runs.
const RESIZABLE: &[&str] = &["cpu", "memory"];

/// The old pod with the new resources. A list with other containers stays as it was sent, and is refused.
fn prepare(new: &mut Value, old: &Value, _: Timestamp) {
    let mut pod = old.clone();
    for list in LISTS {
        if !container_names(new, list).eq(container_names(old, list)) {
            keep(&mut pod["spec"], &new["spec"], list);
        }
        let mut wanted = items(new, &format!("/spec/{list}")).iter();
        each_mut(&mut pod, &format!("spec.{list}[]"), &mut |container| {
            let given = wanted.next().unwrap_or(&Value::Null);
            keep(container, given, "resources");
            keep(container, given, "resizePolicy");
        });
    }
    keep(&mut pod["spec"], &new["spec"], "resources");
    ephemeral::keep_identity(&mut pod, new);
    *new = pod;
}

fn container_names<'p>(pod: &'p Value, list: &str) -> impl Iterator<Item = &'p str> + use<'p> {
    items(pod, &format!("/spec/{list}")).iter().map(|container| text(container, "/name"))
}

/// Returns why the containers of the two pods cannot be compared, or why this pod cannot be resized at all.
fn obstacle(new: &Value, old: &Value) -> Option<FieldError> {
    if old["metadata"]["annotations"].get(annotations::MIRROR).is_some() {
        return Some(FieldError::forbidden("[]", "static pods cannot be resized"));
    }
    if old["spec"]["os"]["name"] == "windows" {
        return Some(FieldError::forbidden("[]", "windows pods cannot be resized"));
    }
    let running =
        items(old, "/status/containerStatuses").iter().find(|status| status["state"]["running"].is_object());
    if running.is_some_and(|status| status["resources"].is_null()) {
        return Some(FieldError::forbidden("spec", "Pod running on node without support for resize"));
    }
    LISTS.iter().find_map(|list| {
        if container_names(new, list).count() != container_names(old, list).count() {
            return Some(FieldError::forbidden(
                format!("spec.{list}"),
                format!("{list} may not be added or removed on resize"),
            ));
        }
        let index = container_names(new, list)
            .zip(container_names(old, list))
            .position(|(now, before)| now != before)?;
        Some(FieldError::forbidden(
            format!("spec.{list}[{index}].name"),
            format!("{list} may not be renamed or reordered on resize"),
        ))
    })
}

fn validate_resize(new: &Value, old: &Value) -> Errors {
    if let Some(error) = obstacle(new, old) {
        return vec![error];
    }
    let mut errors = Vec::new();
    let (class, before) = (qos::class(new), qos::class(old));
    if class != before {
        let detail = "Pod QOS Class may not change as a result of resizing";
        errors.push(FieldError::invalid("spec", class, detail));
    }
    if old["spec"]["resources"].is_object() && new["spec"]["resources"].is_null() {
        errors.push(FieldError::forbidden(POD_LEVEL, "pod-level resources cannot be removed"));
    } else {
        for side in ["requests", "limits"] {
            changes(side, &new["spec"], &old["spec"], POD_LEVEL, &mut errors);
        }
    }
    for list in LISTS {
        let pairs = items(new, &format!("/spec/{list}")).iter().zip(items(old, &format!("/spec/{list}")));
        for (index, (now, before)) in pairs.enumerate() {
            let path = format!("spec.{list}[{index}].resources");
            if now["resources"]["claims"] != before["resources"]["claims"] {
                errors.push(FieldError::forbidden("spec", "only cpu and memory resources are mutable"));
            }
            for side in ["requests", "limits"] {
                changes(side, now, before, &path, &mut errors);
            }
        }
    }
    errors.extend(validate::changed_spec(new, old));
    errors
}

fn changes(side: &str, now: &Value, before: &Value, path: &str, errors: &mut Errors) {
    let none = json!({});
    let of = |container: &Value| -> Map<String, Value> {
        let amounts = container.pointer(&format!("/resources/{side}")).unwrap_or(&none);
        amounts.as_object().cloned().unwrap_or_default()
    };
    let (now, before) = (of(now), of(before));
    let fixed = |amounts: &Map<String, Value>| -> Map<String, Value> {
        amounts.iter().filter(|(name, _)| !RESIZABLE.contains(&name.as_str())).map(pair).collect()
    };
    let (prefix, suffix) = if path == POD_LEVEL { ("pod-level ", " at pod-level") } else { ("", "") };
    if fixed(&now) != fixed(&before) {
        errors.push(FieldError::forbidden(
            "spec",
            format!("only cpu and memory resources are mutable{suffix}"),
        ));
    }
    if before.keys().any(|name| RESIZABLE.contains(&name.as_str()) && !now.contains_key(name)) {
        let detail = format!("{prefix}resource {side} cannot be removed");
        errors.push(FieldError::forbidden(format!("{path}.{side}"), detail));
    }
}

fn pair((name, amount): (&String, &Value)) -> (String, Value) {
    (name.clone(), amount.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod(requests: Value) -> Value {
        json!({
            "metadata": {"name": "p"},
            "spec": {
                "restartPolicy": "Always", "dnsPolicy": "ClusterFirst", "terminationGracePeriodSeconds": 30,
                "containers": [{
                    "name": "main", "image": "x", "imagePullPolicy": "Always",
                    "terminationMessagePolicy": "File", "resources": {"requests": requests},
                }],
            },
        })
    }

    fn complaints(wanted: Value) -> Vec<String> {
        let old = pod(json!({"cpu": "100m", "ephemeral-storage": "1Gi"}));
        let mut new = wanted;
        prepare(&mut new, &old, Timestamp::UNIX_EPOCH);
        assert_eq!(new["spec"]["containers"][0]["image"], "x");
        validate_resize(&new, &old).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn the_resources_of_the_whole_pod_change_but_do_not_go() {
        let mut old = pod(json!({"cpu": "100m"}));
        old["spec"]["resources"] = json!({"requests": {"cpu": "1"}});
        for (wanted, expected) in [
            (json!({"requests": {"cpu": "2"}}), ""),
            (
                json!({"requests": {"cpu": "1m"}}),
                "must be greater than or equal to aggregate container requests of 100m",
            ),
            (json!({"requests": {"memory": "1"}}), "pod-level resource requests cannot be removed"),
            (Value::Null, "pod-level resources cannot be removed"),
        ] {
            let mut new = old.clone();
            new["spec"]["resources"] = wanted.clone();
            prepare(&mut new, &old, Timestamp::UNIX_EPOCH);
            assert_eq!(new["spec"]["resources"], wanted);
            assert_eq!(
                String::from_iter(validate_resize(&new, &old).into_iter().map(|error| error.detail)),
                expected
            );
        }
    }

    #[test]
    fn cpu_and_memory_change_and_the_class_stays() {
        let mut bigger = pod(json!({"cpu": "200m", "memory": "1Mi", "ephemeral-storage": "1Gi"}));
        bigger["spec"]["containers"][0]["image"] = json!("other");
        assert_eq!(complaints(bigger), Vec::<String>::new());
        assert_eq!(
            complaints(pod(json!({"cpu": "200m"}))),
            ["spec: Forbidden: only cpu and memory resources are mutable"]
        );
        assert_eq!(
            complaints(pod(json!({"ephemeral-storage": "1Gi"}))),
            [
                "spec: Invalid value: \"BestEffort\": Pod QOS Class may not change as a result of resizing",
                "spec.containers[0].resources.requests: Forbidden: resource requests cannot be removed",
            ]
        );
    }
}

//! `pods/resize`: the cpu and memory of a pod and its containers, and nothing else.

use balsa_schema::error::FieldError;
use jiff::Timestamp;
use serde_json::Value;

use super::super::Part;
use super::super::cursor::{Cursor, judge};
use super::{annotations, ephemeral, pod_level, qos, validate};
use crate::check::Errors;
use crate::walk::{each_mut, entries, items, keep, text};

pub(in crate::kinds) const PART: Part = Part { prepare, validate: validate_resize };

const LISTS: &[&str] = &["containers", "initContainers"];
const SIDES: [&str; 2] = ["requests", "limits"];
/// What can be changed while a container runs.
const RESIZABLE: &[&str] = &["cpu", "memory"];

/// The old pod with the new resources. Other containers stay as they were sent, and are refused.
fn prepare(new: &mut Value, old: &Value, _: Timestamp) {
    if LISTS.iter().any(|list| container_names(new, list).count() != container_names(old, list).count()) {
        return;
    }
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
    pod_level::keep_if_absent(&mut pod, old);
    pod_level::default(&mut pod["spec"]);
    ephemeral::keep_identity(&mut pod, new);
    *new = pod;
}

fn container_names<'p>(pod: &'p Value, list: &str) -> impl Iterator<Item = &'p str> + use<'p> {
    items(pod, &format!("/spec/{list}")).iter().map(|container| text(container, "/name"))
}

fn validate_resize(new: &Value, old: &Value) -> Errors {
    if old["metadata"]["annotations"].get(annotations::MIRROR).is_some() {
        return vec![FieldError::forbidden("[]", "static pods cannot be resized")];
    }
    if old["spec"]["os"]["name"] == "windows" {
        return vec![FieldError::forbidden("[]", "windows pods cannot be resized")];
    }
    let own = judge(new, |pod| {
        let (spec, before) = (pod.at("spec"), &old["spec"]);
        let class = qos::class(new);
        if class != qos::class(old) {
            spec.invalid_as(class, "Pod QOS Class may not change as a result of resizing");
        }
        let running = items(old, "/status/containerStatuses")
            .iter()
            .find(|status| status["state"]["running"].is_object());
        if running.is_some_and(|status| status["resources"].is_null()) {
            spec.forbidden("Pod running on node without support for resize");
        }
        pod_level(spec, before);
        if spec.passes(|spec| LISTS.iter().for_each(|list| same_containers(spec, before, list))) {
            containers(spec, before);
        }
    });
    [own, validate::changed_spec(new, old)].concat()
}

fn same_containers(spec: Cursor, before: &Value, list: &str) {
    let (now, before) = (spec.at(list), items(&before[list], ""));
    if now.len() != before.len() {
        return now.forbidden(&format!("{list} may not be added or removed on resize"));
    }
    for (container, _) in now.items().zip(before).filter(|(now, before)| now.value["name"] != before["name"])
    {
        container.at("name").forbidden(&format!("{list} may not be renamed or reordered on resize"));
    }
}

fn pod_level(spec: Cursor, before: &Value) {
    let (resources, before) = (spec.at("resources"), &before["resources"]);
    if !resources.is_set() && before.is_object() {
        return resources.forbidden("pod-level resources cannot be removed");
    }
    none_removed(resources, before, "pod-level resource");
    if fixed_part(resources.value) != fixed_part(before) {
        spec.forbidden("only cpu and memory resources are mutable at pod-level");
    }
}

fn containers(spec: Cursor, before: &Value) {
    for list in LISTS {
        for (container, before) in spec.at(list).items().zip(items(&before[list], "")) {
            let resources = container.at("resources");
            none_removed(resources, &before["resources"], "resource");
            if fixed_part(resources.value) == fixed_part(&before["resources"])
                && container.value["resizePolicy"] == before["resizePolicy"]
            {
                continue;
            }
            if *list == "containers" {
                spec.forbidden("only cpu and memory resources are mutable");
            } else {
                container
                    .forbidden("only cpu and memory resources for init or sidecar containers are mutable");
            }
        }
    }
}

fn none_removed(resources: Cursor, before: &Value, noun: &str) {
    for side in SIDES {
        if entries(&before[side], "").any(|(name, _)| resources.value[side][name].is_null()) {
            resources.at(side).forbidden(&format!("{noun} {side} cannot be removed"));
        }
    }
}

/// Returns the claims, and the amounts that cannot be resized.
fn fixed_part(resources: &Value) -> (&Value, [Vec<(&String, &Value)>; 2]) {
    let fixed = |side: &str| {
        entries(&resources[side], "").filter(|(name, _)| !RESIZABLE.contains(&name.as_str())).collect()
    };
    (&resources["claims"], SIDES.map(fixed))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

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
        old["spec"]["resources"] = json!({"requests": {"cpu": "1", "memory": "1"}});
        for (wanted, expected) in [
            (json!({"requests": {"cpu": "2", "memory": "1"}}), ""),
            (
                json!({"requests": {"cpu": "1m", "memory": "1"}}),
                "must be greater than or equal to aggregate container requests of 100m",
            ),
            (json!({"requests": {"cpu": "1"}}), "pod-level resource requests cannot be removed"),
            (Value::Null, ""),
        ] {
            let mut new = old.clone();
            new["spec"]["resources"] = wanted.clone();
            prepare(&mut new, &old, Timestamp::UNIX_EPOCH);
            assert_eq!(
                new["spec"]["resources"],
                *if wanted.is_null() { &old["spec"]["resources"] } else { &wanted }
            );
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
            [
                "spec.containers[0].resources.requests: Forbidden: resource requests cannot be removed",
                "spec: Forbidden: only cpu and memory resources are mutable"
            ]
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

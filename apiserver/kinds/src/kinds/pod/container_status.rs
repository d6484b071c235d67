//! Validation of the statuses of a pod's containers: their states, users and devices.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::security::LARGEST_ID;
use crate::kinds::cursor::Cursor;
use crate::walk::{entries, items, text};

/// Each list of statuses, and the list of the spec that it reports on.
const LISTS: [(&str, &str); 3] = [
    ("containerStatuses", "/containers"),
    ("initContainerStatuses", "/initContainers"),
    ("ephemeralContainerStatuses", "/ephemeralContainers"),
];
const HEALTH_MESSAGE_BYTES: usize = 1024;

/// `before` is the stored status.
pub(super) fn validate(status: Cursor, spec: &Value, before: &Value) {
    for (list, containers) in LISTS {
        let (statuses, is_ephemeral) = (status.at(list), list == "ephemeralContainerStatuses");
        let containers: BTreeMap<&str, &Value> =
            items(spec, containers).iter().map(|one| (text(one, "/name"), one)).collect();
        let alive: BTreeSet<&str> = statuses
            .items()
            .filter(|one| !one.has("state.terminated"))
            .map(|one| one.text_of("name"))
            .collect();
        let restarts_all = !is_ephemeral && restarts_all(spec);
        for former in statuses.holding(&before[list]).items().filter(|former| former.has("state.terminated"))
        {
            let (name, code) = (former.text_of("name"), former.at("state.terminated.exitCode").int());
            let may_restart = |container: &&Value| !is_ephemeral && may_restart(container, spec, code);
            if alive.contains(name) && !restarts_all && !containers.get(name).is_some_and(may_restart) {
                former.at("state").forbidden("may not be transitioned to non-terminated state");
            }
        }
        for status in statuses.items() {
            status.at("user.linux").if_set(|user| linux_user(user, spec));
            let resources = status.at("allocatedResourcesStatus");
            if is_ephemeral && !resources.is_empty() {
                resources.forbidden("must not be specified in container status");
            } else if !resources.is_empty() {
                allocated(resources, containers.get(status.text_of("name")).copied());
            }
        }
    }
}

fn restarts_all(spec: &Value) -> bool {
    let containers = items(spec, "/containers").iter().chain(items(spec, "/initContainers"));
    containers
        .flat_map(|container| items(container, "/restartPolicyRules"))
        .any(|rule| rule["action"] == "RestartAllContainers")
}

/// Unlike upstream, this counts a resize that restarts a container which then exits with 0 under `OnFailure`.
fn may_restart(container: &Value, spec: &Value, exit_code: i64) -> bool {
    let matches = |rule: &Value| {
        let is_listed = items(rule, "/exitCodes/values").iter().any(|code| *code == exit_code);
        rule["exitCodes"]["operator"] == if is_listed { "In" } else { "NotIn" }
    };
    let by_policy = match container["restartPolicy"].as_str().unwrap_or(text(spec, "/restartPolicy")) {
        "Never" => false,
        "OnFailure" => exit_code != 0,
        _ => true,
    };
    by_policy
        || items(container, "/restartPolicyRules").iter().any(matches)
        || items(container, "/resizePolicy")
            .iter()
            .any(|policy| policy["restartPolicy"] == "RestartContainer")
}

fn linux_user(user: Cursor, spec: &Value) {
    if spec["os"]["name"] == "windows" {
        return user.forbidden("cannot be set for a windows pod");
    }
    user.at("uid").within(0, LARGEST_ID);
    user.at("gid").within(0, LARGEST_ID);
    user.at("supplementalGroups").items().for_each(|group| group.within(0, LARGEST_ID));
}

fn allocated(resources: Cursor, container: Option<&Value>) {
    let known = container.map(resource_names);
    for resource in resources.items() {
        let name = resource.text_of("name");
        if known.as_ref().is_some_and(|known| !known.contains(name)) {
            let detail = if name.starts_with("claim:") {
                "must match one of the container's resource claims in a format 'claim:<claimName>/<request>' or \
                 'claim:<claimName>' if request is empty"
            } else {
                "must match one of the container's resource requests"
            };
            resource.at("name").invalid_as(name, detail);
        }
        for device in resource.at("resources").items() {
            device.at("health").one_of(&["Healthy", "Unhealthy", "Unknown"]);
            if let Some(message) = device.get("message") {
                message.required_because("must be non-empty if specified");
                message.at_most_bytes(HEALTH_MESSAGE_BYTES);
            }
        }
        resource.at("resources").unique("resourceID");
    }
}

fn resource_names(container: &Value) -> BTreeSet<String> {
    let claims = items(container, "/resources/claims").iter().map(|claim| match text(claim, "/request") {
        "" => format!("claim:{}", text(claim, "/name")),
        request => format!("claim:{}/{request}", text(claim, "/name")),
    });
    entries(container, "/resources/requests").map(|(name, _)| name.clone()).chain(claims).collect()
}

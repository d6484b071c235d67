//! The alpha and beta kinds.

use jiff::Timestamp;
use serde_json::Value;

use super::cell::{self, NONE, UNSET, age, name, since, text_or};
use super::{AGE, NAME, Printer, integer, string};
use crate::walk::{int, items, text};

pub const POD_GROUP: Printer = Printer {
    columns: &[
        NAME,
        string("Policy", "Whether the pods are placed as a gang or one by one."),
        string("Workload", "The Workload that holds the group's template."),
        string("Status", "How far scheduling has come."),
        AGE,
    ],
    row: |group, now| {
        let policy = if group["spec"]["schedulingPolicy"]["gang"].is_null() { "Basic" } else { "Gang" };
        let workload = match text(group, "/spec/workloadRef/workloadName") {
            "" => text_or(group, "/spec/podGroupTemplateRef/workload/workloadName", NONE),
            name => name.into(),
        };
        let condition =
            |kind: &str| items(group, "/status/conditions").iter().find(|one| one["type"] == kind);
        let status = match (
            condition("DisruptionTarget"),
            condition("PodGroupScheduled").or(condition("PodGroupInitiallyScheduled")),
        ) {
            (Some(disruption), _) => text(disruption, "/reason"),
            (None, Some(scheduled)) if scheduled["status"] == "True" => "Scheduled",
            (None, Some(_)) => "Unschedulable",
            (None, None) => "Pending",
        };
        vec![name(group), policy.into(), workload, status.into(), age(group, now)]
    },
};

pub const TAINT_RULE: Printer = Printer {
    columns: &[
        NAME,
        string("Key", "The key of the taint."),
        string("Value", "The value of the taint."),
        string("Effect", "The effect on claims that do not tolerate it."),
        string("TimeAdded", "Time since the taint got its effect."),
        AGE,
    ],
    row: |rule, now| {
        let taint = |pointer| cell::text(&rule["spec"]["taint"], pointer);
        let added = since(text(rule, "/spec/taint/timeAdded"), now);
        vec![name(rule), taint("/key"), taint("/value"), taint("/effect"), added, age(rule, now)]
    },
};

pub const POOL_STATUS_REQUEST: Printer = Printer {
    columns: &[
        NAME,
        string("Driver", "The driver whose pools are counted."),
        string("Total", "Devices in the listed pools."),
        string("Available", "Devices that can be allocated."),
        string("Allocated", "Devices that claims hold."),
        string("Unavailable", "Devices that are free but cannot be allocated."),
        string("Errors", "Pools that could not be counted."),
        integer("Pools", "Pools that match the request."),
        string("Status", "Whether the request is answered."),
        string("Completed", "Time since the answer."),
    ],
    row: pool_status,
};

pub const TRUST_BUNDLE: Printer = Printer {
    columns: &[NAME, string("SignerName", "The signer that the anchors belong to.")],
    row: |bundle, _| vec![name(bundle), text_or(bundle, "/spec/signerName", NONE)],
};

pub const POD_CERTIFICATE_REQUEST: Printer = Printer {
    columns: &[
        NAME,
        string("PodName", "The pod that gets the certificate."),
        string("ServiceAccountName", "The service account of the pod."),
        string("NodeName", "The node of the pod."),
        string("SignerName", "The signer that is asked."),
        string("State", "The signer's answer."),
        string("UnverifiedUserAnnotations", "Notes of the pod's author for the signer."),
    ],
    row: |request, _| {
        let spec = ["/podName", "/serviceAccountName", "/nodeName", "/signerName"];
        let mut row = vec![name(request)];
        row.extend(spec.map(|pointer| cell::text(&request["spec"], pointer)));
        row.push(text_or(request, "/status/conditions/0/type", "Pending"));
        row.push(cell::labels(request, "/spec/unverifiedUserAnnotations").into());
        row
    },
};

pub const STORAGE_VERSION: Printer = Printer {
    columns: &[
        NAME,
        string("CommonEncodingVersion", "The version that all API servers write, if they agree."),
        string("StorageVersions", "The version that each API server writes."),
        AGE,
    ],
    row: |version, now| {
        let server = |one| format!("{}={}", text(one, "/apiServerID"), text(one, "/encodingVersion"));
        let servers: Vec<String> = items(version, "/status/storageVersions").iter().map(server).collect();
        let servers = if servers.is_empty() { UNSET.to_owned() } else { cell::more(&servers, 3) };
        let common = text_or(version, "/status/commonEncodingVersion", UNSET);
        vec![name(version), common, servers.into(), age(version, now)]
    },
};

pub const MIGRATION: Printer = Printer {
    columns: &[
        NAME,
        string("Resource", "The resource whose objects are written again."),
        string("Status", "How far the migration has come."),
    ],
    row: |migration, _| {
        let resource = &migration["spec"]["resource"];
        let resource = format!("{}.{}", text(resource, "/resource"), text(resource, "/group"));
        let state = last_true(migration, &["Running", "Failed", "Succeeded"]);
        vec![name(migration), resource.trim_end_matches('.').into(), text_or(state, "/type", "Unknown")]
    },
};

/// The last true condition of one of these types, or null.
fn last_true<'v>(object: &'v Value, kinds: &[&str]) -> &'v Value {
    let mut conditions = items(object, "/status/conditions").iter();
    conditions
        .rfind(|one| one["status"] == "True" && kinds.contains(&text(one, "/type")))
        .unwrap_or(&Value::Null)
}

fn pool_status(request: &Value, now: Timestamp) -> Vec<Value> {
    let (pools, count) = (items(request, "/status/pools"), int(request, "/status/poolCount").unwrap_or(0));
    let outcome = last_true(request, &["Complete", "Failed"]);
    let is_counted = !request["status"].is_null() && outcome["type"] != "Failed";
    let shown = |sum: i64| Value::from(if is_counted { sum.to_string() } else { "-".to_owned() });
    let mut row = vec![name(request), cell::text(request, "/spec/driver")];
    for devices in ["/totalDevices", "/availableDevices", "/allocatedDevices", "/unavailableDevices"] {
        row.push(shown(pools.iter().filter_map(|pool| int(pool, devices)).sum()));
    }
    row.push(shown(pools.iter().map(|pool| i64::from(pool["validationError"].is_string())).sum()));
    let is_complete = outcome["type"] == "Complete";
    let status = if is_complete && count > pools.len() as i64 {
        format!("Complete ({}/{count} pools)", pools.len()).into()
    } else {
        text_or(outcome, "/type", "Pending")
    };
    let completed = if is_complete { since(text(outcome, "/lastTransitionTime"), now) } else { NONE.into() };
    row.extend([count.into(), status, completed]);
    row
}

//! Custom resource definitions, API services, and the components that the server looks at.

use serde_json::Value;

use super::cell::{NONE, age, name, strings};
use super::{AGE, CREATED, NAME, Printer, boolean, string};
use crate::walk::{flag, items, text};

pub(crate) const DEFINITION: Printer = Printer {
    columns: &[
        NAME,
        string("Scope", "Whether its objects belong to a namespace."),
        string("Versions", "Versions that are served."),
        CREATED,
        string("Group", "API group of its objects.").wide(),
        string("Kind", "Kind of its objects.").wide(),
        string("ShortNames", "Abbreviations for kubectl.").wide(),
        boolean("Established", "Whether its objects are served.").wide(),
    ],
    row: |object, _| {
        let served = items(object, "/spec/versions").iter().filter(|version| flag(version, "/served"));
        let mark = |version: &Value| if flag(version, "/storage") { "(storage)" } else { "" };
        let mut versions: Vec<_> =
            served.map(|version| [text(version, "/name"), mark(version)].concat()).collect();
        versions.sort();
        let mut conditions = items(object, "/status/conditions").iter();
        vec![
            name(object),
            text(object, "/spec/scope").into(),
            versions.join(",").into(),
            text(object, "/metadata/creationTimestamp").into(),
            text(object, "/spec/group").into(),
            text(object, "/spec/names/kind").into(),
            strings(object, "/spec/names/shortNames").join(",").into(),
            conditions.any(|one| one["type"] == "Established" && one["status"] == "True").into(),
        ]
    },
};

pub const API_SERVICE: Printer = Printer {
    columns: &[
        NAME,
        string("Service", "The Service behind it, or Local for what this server answers itself."),
        string("Available", "Whether requests can be answered."),
        AGE,
    ],
    row: |object, now| {
        let service = match text(object, "/spec/service/name") {
            "" => "Local".to_owned(),
            service => format!("{}/{service}", text(object, "/spec/service/namespace")),
        };
        vec![name(object), service.into(), available(object).into(), age(object, now)]
    },
};

pub const COMPONENT_STATUS: Printer = Printer {
    columns: &[
        NAME,
        string("Status", "Healthy or not."),
        string("Message", "What the component said."),
        string("Error", "Why it could not be asked."),
    ],
    row: |object, _| {
        let healthy = items(object, "/conditions").iter().find(|c| text(c, "/type") == "Healthy");
        let (status, message, error) = match healthy {
            None => ("Unknown", "", ""),
            Some(condition) => {
                let word = match text(condition, "/status") {
                    "True" => "Healthy",
                    "False" => "Unhealthy",
                    _ => "Unknown",
                };
                (word, text(condition, "/message"), text(condition, "/error"))
            }
        };
        vec![name(object), status.into(), message.into(), error.into()]
    },
};

/// `True`, or `False (Reason)`.
fn available(object: &Value) -> String {
    let condition = items(object, "/status/conditions").iter().find(|c| text(c, "/type") == "Available");
    match condition.map(|condition| (text(condition, "/status"), text(condition, "/reason"))) {
        None => NONE.to_owned(),
        Some(("True", _)) => "True".to_owned(),
        Some((status, reason)) => format!("{status} ({reason})"),
    }
}

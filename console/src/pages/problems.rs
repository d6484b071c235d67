//! Finds objects that are not healthy, and says what to do. Each kind has one rule.

use anyhow::Result;
use balsa_history::cluster::{Query, unless};
use balsa_history::resources::{items, text};
use futures::future::join_all;
use maud::{Markup, html};
use serde_json::Value;

use crate::limits::{SCAN_ITEMS, SHORT_LIST};
use crate::view::{ALL, View, has_more};
use crate::widgets::object_link;

/// The symptom, the advice, and the object's page that the advice leads to.
type Problem = (String, &'static str, &'static str);
type Rule = fn(&Value) -> Option<Problem>;

/// Pending pods have a list of their own, so that they are found among any number of running ones.
const CHECKS: [(&str, &str, Rule); 8] = [
    ("nodes", "", node),
    ("deployments.apps", "", workload),
    ("statefulsets.apps", "", workload),
    ("daemonsets.apps", "", workload),
    ("jobs.batch", "", job),
    ("persistentvolumeclaims", "", claim),
    ("pods", "status.phase=Pending", pod),
    ("pods", "status.phase!=Pending,status.phase!=Succeeded", pod),
];

pub async fn render(view: &View) -> Result<Markup> {
    let lists = join_all(
        CHECKS.map(|(kind, fields, _)| view.list(kind, Query::from([("fieldSelector", fields.to_owned())]))),
    )
    .await;
    let (mut rows, mut forbidden, mut notes) = (Vec::new(), Vec::new(), Vec::new());
    for ((kind, _, rule), list) in CHECKS.into_iter().zip(lists) {
        let Some(list) = unless(&[403], list)? else {
            forbidden.push(kind);
            continue;
        };
        let mut found = items(&list["items"]).filter_map(|object| Some((object, rule(object)?)));
        for (object, (symptom, advice, page)) in found.by_ref().take(SHORT_LIST) {
            let object = view.subject_of(kind, object)?;
            rows.push(html! { tr { td { (object_link(view, &object)) } td.bad { (symptom) } td { a data-row href=(view.link(page, &object)) { (advice) } } } });
        }
        notes.extend(
            Some(found.count())
                .filter(|more| *more > 0)
                .map(|more| format!("{more} more {kind} have problems.")),
        );
        notes.extend(has_more(&list).then(|| format!("Only the first {SCAN_ITEMS} {kind} were checked.")));
    }
    forbidden.dedup();
    notes.extend((!forbidden.is_empty()).then(|| format!("You may not list {}.", forbidden.join(", "))));
    Ok(html! {
        @if rows.is_empty() { p.good[notes.is_empty()] { "No problems found." } }
        table { @for row in rows { (row) } }
        p.muted {
            @for note in notes { (note) " " }
            @if !view.cluster.namespace.is_empty() { a href=(view.address.with("ns", ALL)) { "Check all namespaces" } }
        }
    })
}

fn condition<'a>(object: &'a Value, name: &str, status: &str) -> Option<&'a str> {
    let found =
        items(&object["status"]["conditions"]).find(|one| one["type"] == name && one["status"] == status)?;
    Some(text(&found["message"]))
}

fn node(node: &Value) -> Option<Problem> {
    if condition(node, "Ready", "True").is_none() {
        return Some(("Not ready".to_owned(), "Check the machine and its node agent", "object"));
    }
    let pressure = ["DiskPressure", "MemoryPressure", "PIDPressure"]
        .into_iter()
        .find(|name| condition(node, name, "True").is_some())?;
    Some((pressure.to_owned(), "Free that resource, or pods will be evicted", "object"))
}

fn workload(workload: &Value) -> Option<Problem> {
    if let Some(message) =
        condition(workload, "ReplicaFailure", "True").or(condition(workload, "Progressing", "False"))
    {
        return Some((message.to_owned(), "Check its last change", "versions"));
    }
    Some((balsa_history::resources::unready_pods(workload)?, "Check its last change", "versions"))
}

fn job(job: &Value) -> Option<Problem> {
    Some((format!("Failed: {}", condition(job, "Failed", "True")?), "Read its logs", "logs"))
}

fn claim(claim: &Value) -> Option<Problem> {
    (claim["status"]["phase"] != "Bound").then(|| ("No volume".to_owned(), "See what it waits for", "why"))
}

fn pod(pod: &Value) -> Option<Problem> {
    let status = &pod["status"];
    let containers = items(&status["initContainerStatuses"]).chain(items(&status["containerStatuses"]));
    let mut reasons = containers.filter_map(|container| container["state"]["waiting"]["reason"].as_str());
    let (symptom, advice, page) = match (text(&status["phase"]), reasons.next()) {
        ("Failed", _) => (status["reason"].as_str()?, "See why it was stopped", "why"),
        (_, Some(reason @ "CrashLoopBackOff")) => (reason, "Read its logs", "logs"),
        (_, Some(reason)) if reason.contains("Image") => {
            (reason, "Check the image's name and the pull secret", "object")
        }
        (_, Some(reason)) => (reason, "Check its events", "object"),
        ("Pending", None) => {
            (condition(pod, "PodScheduled", "False").unwrap_or("Pending"), "See what it waits for", "why")
        }
        _ => (
            condition(pod, "Ready", "False").and(Some("Not ready"))?,
            "Read its logs, and check its probes",
            "logs",
        ),
    };
    Some((symptom.to_owned(), advice, page))
}

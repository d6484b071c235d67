//! LimitRanger: containers without requests and limits get the namespace's; containers, pods and claims stay within its bounds.
//!
//! Source: Kubernetes 1.36, the plugin LimitRanger (behaviour and texts).

use balsa_kinds::kinds::pod::qos;
use balsa_kinds::walk::{child, each_mut, entries, items, set, set_absent, text};
use balsa_machinery::Quantity;
use balsa_machinery::quota::{Amounts, Side, amounts, of_container, of_pod};
use balsa_schema::error::ApiError;
use serde_json::Value;

use super::{AdmissionContext, Operation};

const ANNOTATION: &str = "kubernetes.io/limit-ranger";

pub(super) fn admit(
    ctx: &AdmissionContext<'_>,
    object: &mut Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    if !concerns(ctx, old) || !ctx.is("", "pods") {
        return Ok(());
    }
    for range in ctx.list("", "limitranges", ctx.namespace)? {
        let notes = fill_pod(object, &range.value());
        if !notes.is_empty() {
            let note = format!("LimitRanger plugin set: {}", notes.join("; "));
            set(child(child(object, "metadata"), "annotations"), ANNOTATION, note);
            let class = qos::class(object);
            set(child(object, "status"), "qosClass", class);
        }
    }
    Ok(())
}

pub(super) fn validate(
    ctx: &AdmissionContext<'_>,
    object: &Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    if !concerns(ctx, old) {
        return Ok(());
    }
    for range in ctx.list("", "limitranges", ctx.namespace)? {
        let range = range.value();
        let limits = items(&range, "/spec/limits").iter();
        let complaints: Vec<String> = if ctx.is("", "pods") {
            limits.flat_map(|limit| pod_complaints(object, limit)).collect()
        } else {
            limits.flat_map(|limit| claim_complaints(object, limit)).collect()
        };
        match complaints.as_slice() {
            [] => {}
            [one] => return Err(ctx.forbidden(one)),
            many => return Err(ctx.forbidden(&format!("[{}]", many.join(", ")))),
        }
    }
    Ok(())
}

/// New pods, pods that are resized, and claims, unless they are on their way out.
fn concerns(ctx: &AdmissionContext<'_>, old: Option<&Value>) -> bool {
    let is_deleting = old.is_some_and(|old| old.pointer("/metadata/deletionTimestamp").is_some());
    let is_concerned = match (ctx.operation, ctx.subresource) {
        (Operation::Create, "") => ctx.is("", "pods") || ctx.is("", "persistentvolumeclaims"),
        (Operation::Update, "") => ctx.is("", "persistentvolumeclaims"),
        (Operation::Update, "resize") => ctx.is("", "pods"),
        _ => false,
    };
    is_concerned && !is_deleting
}

/// Sets the defaults of the range in every container, and returns the annotation's text for each.
fn fill_pod(pod: &mut Value, range: &Value) -> Vec<String> {
    let mut notes = Vec::new();
    let limits = items(range, "/spec/limits").iter();
    for limit in limits.filter(|limit| text(limit, "/type") == "Container") {
        for (list, word) in [("containers", "container"), ("initContainers", "init container")] {
            each_mut(pod, &format!("spec.{list}[]"), &mut |container| {
                fill(container, limit, word, &mut notes)
            });
        }
    }
    notes
}

fn fill(container: &mut Value, limit: &Value, word: &str, notes: &mut Vec<String>) {
    let name = text(container, "/name").to_owned();
    for (source, side, what) in [("defaultRequest", "requests", "request"), ("default", "limits", "limit")] {
        let given = of_side(container, side);
        let missing: Vec<(&String, &Value)> =
            entries(limit, &format!("/{source}")).filter(|(resource, _)| !given.contains(resource)).collect();
        for (resource, amount) in &missing {
            set_absent(child(child(container, "resources"), side), resource, (*amount).clone());
        }
        if !missing.is_empty() {
            let mut resources: Vec<&str> = missing.iter().map(|(resource, _)| resource.as_str()).collect();
            resources.sort_unstable();
            notes.push(format!("{} {what} for {word} {name}", resources.join(", ")));
        }
    }
}

fn of_side(container: &Value, side: &str) -> Vec<String> {
    entries(container, &format!("/resources/{side}")).map(|(resource, _)| resource.clone()).collect()
}

/// The requests and limits of a container, pod or claim; `sort` is the type of limit that applies to it.
struct Asked<'a> {
    sort: &'a str,
    requests: Amounts,
    limits: Amounts,
}

fn pod_complaints(pod: &Value, limit: &Value) -> Vec<String> {
    let sort = text(limit, "/type");
    let asked =
        |of: &dyn Fn(Side) -> Amounts| Asked { sort, requests: of(Side::Requests), limits: of(Side::Limits) };
    match sort {
        "Container" => {
            let containers =
                ["/spec/containers", "/spec/initContainers"].iter().flat_map(|list| items(pod, list));
            containers
                .flat_map(|container| asked(&|side| of_container(container, side)).complaints(limit))
                .collect()
        }
        "Pod" => {
            let whole = |side| of_pod(pod, side, |container| of_container(container, side));
            asked(&whole).complaints(limit)
        }
        _ => Vec::new(),
    }
}

/// Of a claim only what it requests counts.
fn claim_complaints(claim: &Value, limit: &Value) -> Vec<String> {
    let sort = text(limit, "/type");
    if sort != "PersistentVolumeClaim" {
        return Vec::new();
    }
    let requests = amounts(claim, "/spec/resources/requests");
    let asked = Asked { sort, requests, limits: Amounts::new() };
    let low = amounts(limit, "/min").into_iter().filter_map(|(name, low)| asked.below(&name, low));
    let high =
        amounts(limit, "/max").into_iter().filter_map(|(name, high)| asked.requests_above(&name, high));
    low.chain(high).collect()
}

impl Asked<'_> {
    fn complaints(&self, limit: &Value) -> Vec<String> {
        let low = amounts(limit, "/min").into_iter().filter_map(|(name, low)| self.below(&name, low));
        let high = amounts(limit, "/max").into_iter().filter_map(|(name, high)| self.above(&name, high));
        let ratios = amounts(limit, "/maxLimitRequestRatio").into_iter();
        low.chain(high).chain(ratios.filter_map(|(name, ratio)| self.beyond_ratio(&name, ratio))).collect()
    }

    fn below(&self, name: &str, low: Quantity) -> Option<String> {
        let bound = format!("minimum {name} usage per {} is {low}", self.sort);
        match (self.requests.get(name), self.limits.get(name)) {
            (None, _) => Some(format!("{bound}.  No request is specified")),
            (Some(request), _) if *request < low => Some(format!("{bound}, but request is {request}")),
            (_, Some(limit)) if *limit < low => Some(format!("{bound}, but limit is {limit}")),
            _ => None,
        }
    }

    fn above(&self, name: &str, high: Quantity) -> Option<String> {
        let bound = format!("maximum {name} usage per {} is {high}", self.sort);
        match (self.limits.get(name), self.requests.get(name)) {
            (None, _) => Some(format!("{bound}.  No limit is specified")),
            (Some(limit), _) if *limit > high => Some(format!("{bound}, but limit is {limit}")),
            (_, Some(request)) if *request > high => Some(format!("{bound}, but request is {request}")),
            _ => None,
        }
    }

    fn requests_above(&self, name: &str, high: Quantity) -> Option<String> {
        let bound = format!("maximum {name} usage per {} is {high}", self.sort);
        match self.requests.get(name) {
            None => Some(format!("{bound}.  No request is specified")),
            Some(request) if *request > high => Some(format!("{bound}, but request is {request}")),
            Some(_) => None,
        }
    }

    fn beyond_ratio(&self, name: &str, most: Quantity) -> Option<String> {
        let bound = format!("{name} max limit to request ratio per {} is {most}", self.sort);
        let given = |amounts: &Amounts| amounts.get(name).copied().filter(|amount| !amount.is_zero());
        let Some(request) = given(&self.requests) else {
            return Some(format!("{bound}, but no request is specified or request is 0"));
        };
        let Some(limit) = given(&self.limits) else {
            return Some(format!("{bound}, but no limit is specified or limit is 0"));
        };
        let ratio = limit.milli_value() as f64 / request.milli_value() as f64;
        let is_beyond = ratio * 1000.0 > most.milli_value() as f64;
        is_beyond.then(|| format!("{bound}, but provided ratio is {ratio:.6}"))
    }
}

//! NodeRestriction: a node's agent writes only what is its own: its Node without protected labels, its lease, the pods
//! bound to it, and tokens for their service accounts.
//!
//! The Node authorizer has decided by the words of the request; this sees the objects.
//! Source: k8s.io/kubernetes `plugin/pkg/admission/noderestriction` (behaviour and texts).

use balsa_kinds::walk::{entries, flag, items, remove, text};
use balsa_machinery::signing_request::SigningRequest;
use balsa_schema::error::{ApiError, GroupResource};
use serde_json::Value;

use super::{AdmissionContext, Operation, PluginName, pod_certificate};
use crate::authz::{Authorizer, api_reference};
use crate::request::{RequestInfo, User};

const NODE_USER: &str = "system:node:";
const NODES_GROUP: &str = "system:nodes";
pub(super) const MIRROR: &str = "kubernetes.io/config.mirror";
const LEASE_NAMESPACE: &str = "kube-node-lease";
/// Of the labels that belong to Kubernetes, those that a node may give itself…
const NODE_LABELS: &[&str] = &[
    "beta.kubernetes.io/arch",
    "beta.kubernetes.io/instance-type",
    "beta.kubernetes.io/os",
    "failure-domain.beta.kubernetes.io/region",
    "failure-domain.beta.kubernetes.io/zone",
    "kubernetes.io/arch",
    "kubernetes.io/hostname",
    "kubernetes.io/os",
    "node.kubernetes.io/instance-type",
    "topology.kubernetes.io/region",
    "topology.kubernetes.io/zone",
];
/// … and the domains in which it may choose.
const NODE_LABEL_DOMAINS: &[&str] = &["kubelet.kubernetes.io", "node.kubernetes.io"];
/// Signers whose certificates make somebody a node.
const NODE_SIGNERS: &[&str] =
    &["kubernetes.io/kubelet-serving", "kubernetes.io/kube-apiserver-client-kubelet"];

fn node_of(user: &User) -> Option<&str> {
    user.name.strip_prefix(NODE_USER).filter(|_| user.in_group(NODES_GROUP))
}

pub(super) fn admit(ctx: &AdmissionContext<'_>, object: &Value, old: Option<&Value>) -> Result<(), ApiError> {
    let Some(node) = node_of(ctx.user) else { return Ok(()) };
    if node.is_empty() {
        return Err(ctx.forbidden(&format!("could not determine node from user {:?}", ctx.user.name)));
    }
    let refusal = match (ctx.kind.group.as_str(), ctx.kind.plural.as_str()) {
        ("", "pods") => return pod(ctx, node, object, old),
        ("", "nodes") => own_node(ctx, node, object, old),
        ("", "persistentvolumeclaims") => claim(ctx, node, object, old),
        ("coordination.k8s.io", "leases") => lease(ctx, node),
        ("storage.k8s.io", "csinodes") if ctx.name != node => {
            Some("can only access CSINode with the same name as the requesting node".to_owned())
        }
        ("resource.k8s.io", "resourceslices") => slice(ctx, node, object, old),
        ("certificates.k8s.io", "certificatesigningrequests") => signing_request(ctx, node, object),
        ("certificates.k8s.io", "podcertificaterequests") => {
            return pod_certificate::restrict_node(ctx, node, object);
        }
        _ => None,
    };
    refusal.map_or(Ok(()), |why| Err(ctx.forbidden(&why)))
}

fn pod(ctx: &AdmissionContext<'_>, node: &str, pod: &Value, old: Option<&Value>) -> Result<(), ApiError> {
    let is_mine = text(old.unwrap_or(pod), "/spec/nodeName") == node;
    let refusal = match (ctx.operation, ctx.subresource) {
        (Operation::Create, "") => return mirror_pod(ctx, node, pod),
        (Operation::Delete, "") if is_mine => None,
        (Operation::Delete, "") => {
            Some(format!("node \"{node}\" can only delete pods with spec.nodeName set to itself"))
        }
        (Operation::Create, "eviction") => {
            let absent = || ApiError::not_found(&GroupResource::new("", "pods"), ctx.name);
            let evicted = ctx.get("", "pods", ctx.namespace, ctx.name)?.ok_or_else(absent)?;
            let is_mine = text(&evicted.value(), "/spec/nodeName") == node;
            (!is_mine).then(|| format!("node {node} can only evict pods with spec.nodeName set to itself"))
        }
        (Operation::Update, "status") if is_mine => pod_status(node, pod, old.unwrap_or(&Value::Null)),
        (Operation::Update, "status") => Some(format!(
            "node \"{node}\" can only update pod status for pods with spec.nodeName set to itself"
        )),
        (Operation::Update, "") => Some(format!(
            "unexpected operation \"UPDATE\", node \"{node}\" can only create and delete mirror pods"
        )),
        (_, subresource) => Some(format!(
            "unexpected pod subresource \"{subresource}\", only 'status' and 'eviction' are allowed"
        )),
    };
    refusal.map_or(Ok(()), |why| Err(ctx.forbidden(&why)))
}

fn pod_status(node: &str, pod: &Value, old: &Value) -> Option<String> {
    let differs = |pointer: &str| is_given(pod.pointer(pointer)) != is_given(old.pointer(pointer));
    if differs("/metadata/labels") {
        return Some(format!("node \"{node}\" cannot update labels through pod status"));
    }
    // They decide which claims the node may read.
    if differs("/status/resourceClaimStatuses") {
        return Some(format!("node \"{node}\" cannot update resource claim statues"));
    }
    differs("/status/extendedResourceClaimStatus")
        .then(|| format!("node \"{node}\" cannot update extended resource claim status"))
}

/// Empty means absent.
fn is_given(value: Option<&Value>) -> Option<&Value> {
    value.filter(|value| {
        !value.is_null()
            && value.as_array().is_none_or(|list| !list.is_empty())
            && value.as_object().is_none_or(|map| !map.is_empty())
    })
}

/// A node makes no pods but the images of those that it runs from files: owned by it, and with no way to any secret.
fn mirror_pod(ctx: &AdmissionContext<'_>, node: &str, pod: &Value) -> Result<(), ApiError> {
    let refuse = |why: String| Err(ctx.forbidden(&why));
    if !entries(pod, "/metadata/annotations").any(|(key, _)| key == MIRROR) {
        return refuse(format!(
            "pod does not have \"{MIRROR}\" annotation, node \"{node}\" can only create mirror pods"
        ));
    }
    if text(pod, "/spec/nodeName") != node {
        return refuse(format!("node \"{node}\" can only create pods with spec.nodeName set to itself"));
    }
    let owner = match items(pod, "/metadata/ownerReferences") {
        [owner] => owner,
        [] => {
            return refuse(format!(
                "node \"{node}\" can only create pods with an owner reference set to itself"
            ));
        }
        _ => {
            return refuse(format!(
                "node \"{node}\" can only create pods with a single owner reference set to itself"
            ));
        }
    };
    if [("/apiVersion", "v1"), ("/kind", "Node"), ("/name", node)]
        .iter()
        .any(|(at, is)| text(owner, at) != *is)
    {
        return refuse(format!("node \"{node}\" can only create pods with an owner reference set to itself"));
    }
    if !flag(owner, "/controller") {
        return refuse(format!(
            "node \"{node}\" can only create pods with a controller owner reference set to itself"
        ));
    }
    if flag(owner, "/blockOwnerDeletion") {
        return refuse(format!("node \"{node}\" must not set blockOwnerDeletion on an owner reference"));
    }
    let Some(known) = ctx.get("", "nodes", "", node)? else {
        return Err(ApiError::not_found(&GroupResource::new("", "nodes"), node));
    };
    let uid = text(owner, "/uid");
    if known.uid != uid {
        return refuse(format!("node {node} UID mismatch: expected {uid} got {}", known.uid));
    }
    match api_reference(pod) {
        Some(resource) => refuse(format!("node \"{node}\" can not create pods that reference {resource}")),
        None => Ok(()),
    }
}

fn own_node(ctx: &AdmissionContext<'_>, node: &str, object: &Value, old: Option<&Value>) -> Option<String> {
    let name = match ctx.name {
        "" => text(object, "/metadata/name"),
        name => name,
    };
    if name != node {
        return Some(format!("node \"{node}\" is not allowed to modify node \"{name}\""));
    }
    let source = object.pointer("/spec/configSource").filter(|source| !source.is_null());
    match ctx.operation {
        Operation::Create => {
            if source.is_some() {
                return Some(format!(
                    "node \"{node}\" is not allowed to create pods with a non-nil configSource"
                ));
            }
            let protected = protected_labels(object, &Value::Null);
            (!protected.is_empty()).then(|| {
                format!(
                    "node \"{node}\" is not allowed to set the following labels: {}",
                    protected.join(", ")
                )
            })
        }
        Operation::Update => changed_node(node, object, old.unwrap_or(&Value::Null), source),
        Operation::Delete | Operation::Connect => None,
    }
}

fn changed_node(node: &str, new: &Value, old: &Value, source: Option<&Value>) -> Option<String> {
    let differs = |pointer: &str| is_given(new.pointer(pointer)) != is_given(old.pointer(pointer));
    if source.is_some() && differs("/spec/configSource") {
        return Some(format!(
            "node \"{node}\" is not allowed to update configSource to a new non-nil configSource"
        ));
    }
    if differs("/spec/taints") {
        return Some(format!("node \"{node}\" is not allowed to modify taints"));
    }
    if differs("/metadata/ownerReferences") {
        return Some(format!("node \"{node}\" is not allowed to modify ownerReferences"));
    }
    let protected = protected_labels(new, old);
    (!protected.is_empty()).then(|| format!("is not allowed to modify labels: {}", protected.join(", ")))
}

/// Labels that were set, changed or removed and with which a node could draw pods to itself, sorted.
fn protected_labels(new: &Value, old: &Value) -> Vec<String> {
    let value_in = |node: &Value, key: &str| node["metadata"]["labels"].get(key).cloned();
    let keys = entries(new, "/metadata/labels").chain(entries(old, "/metadata/labels")).map(|(key, _)| key);
    let mut changed: Vec<String> =
        keys.filter(|key| value_in(new, key) != value_in(old, key) && !is_free(key)).cloned().collect();
    changed.sort();
    changed.dedup();
    changed
}

fn is_free(label: &str) -> bool {
    let domain = label.split_once('/').map_or("", |(domain, _)| domain);
    let is_in =
        |parent: &str| domain.strip_suffix(parent).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    let is_of_kubernetes = is_in("kubernetes.io") || is_in("k8s.io");
    !is_of_kubernetes || NODE_LABELS.contains(&label) || NODE_LABEL_DOMAINS.iter().any(|parent| is_in(parent))
}

/// A node tells how far the growth of a volume has come, and changes nothing else.
fn claim(ctx: &AdmissionContext<'_>, node: &str, new: &Value, old: Option<&Value>) -> Option<String> {
    if ctx.subresource != "status" {
        return Some("may only update PVC status".to_owned());
    }
    let rest = |claim: &Value| {
        let mut claim = claim.clone();
        for member in ["managedFields", "resourceVersion"] {
            remove(&mut claim["metadata"], member);
        }
        for member in ["capacity", "conditions", "allocatedResources", "allocatedResourceStatuses"] {
            remove(&mut claim["status"], member);
        }
        claim
    };
    (rest(new) != rest(old.unwrap_or(&Value::Null))).then(|| {
        format!(
            "node \"{node}\" is not allowed to update fields other than status.quantity and status.conditions"
        )
    })
}

fn lease(ctx: &AdmissionContext<'_>, node: &str) -> Option<String> {
    if ctx.namespace != LEASE_NAMESPACE {
        return Some(format!("can only access leases in the \"{LEASE_NAMESPACE}\" system namespace"));
    }
    (ctx.name != node)
        .then(|| "can only access node lease with the same name as the requesting node".to_owned())
}

fn slice(ctx: &AdmissionContext<'_>, node: &str, slice: &Value, old: Option<&Value>) -> Option<String> {
    let verb = match ctx.operation {
        Operation::Create => "create",
        Operation::Delete => "delete",
        Operation::Update | Operation::Connect => return None,
    };
    (text(old.unwrap_or(slice), "/spec/nodeName") != node)
        .then(|| format!("can only {verb} ResourceSlice with the same NodeName as the requesting node"))
}

/// A certificate that makes its bearer a node is asked for in the node's own name.
fn signing_request(ctx: &AdmissionContext<'_>, node: &str, request: &Value) -> Option<String> {
    let is_for_nodes = NODE_SIGNERS.contains(&text(request, "/spec/signerName"));
    if ctx.operation != Operation::Create || !is_for_nodes {
        return None;
    }
    match SigningRequest::from_base64(text(request, "/spec/request")) {
        Err(why) => Some(format!("unable to parse csr: {why}")),
        // Exactly one name: servers disagree on which of several counts.
        Ok(request) if request.common_names == [format!("{NODE_USER}{node}")] => None,
        Ok(_) => Some(format!("can only create a node CSR with CN={NODE_USER}{node}")),
    }
}

/// `serviceaccounts/token`: a node gets tokens that are bound to a pod of its own, for an audience that the pod uses.
/// `ctx` names the service account.
pub async fn admit_token(
    ctx: &AdmissionContext<'_>,
    authorizer: &Authorizer,
    request: &Value,
) -> Result<(), ApiError> {
    let node = node_of(ctx.user).filter(|_| ctx.config.is_enabled(PluginName::NodeRestriction));
    let Some(node) = node else { return Ok(()) };
    let refuse = |why: &str| Err(ctx.forbidden(why));
    let bound = &request["spec"]["boundObjectRef"];
    let pod_name = text(bound, "/name");
    if text(bound, "/apiVersion") != "v1" || text(bound, "/kind") != "Pod" || pod_name.is_empty() {
        return refuse("node requested token not bound to a pod");
    }
    let uid = text(bound, "/uid");
    if uid.is_empty() {
        return refuse("node requested token with a pod binding without a uid");
    }
    let Some(pod) = ctx.get("", "pods", ctx.namespace, pod_name)? else {
        return Err(ApiError::not_found(&GroupResource::new("", "pods"), pod_name));
    };
    if pod.uid != uid {
        return refuse(&format!(
            "the UID in the bound object reference ({uid}) does not match the UID in record. The object might have been \
             deleted and then recreated"
        ));
    }
    let pod = pod.excerpt(&[&["metadata", "name"], &["spec", "nodeName"], &["spec", "volumes"]]);
    if text(&pod, "/spec/nodeName") != node {
        return refuse("node requested token bound to a pod scheduled on a different node");
    }
    let audience = match items(request, "/spec/audiences") {
        [] => "",
        [one] => one.as_str().unwrap_or_default(),
        _ => return refuse("node may only request 0 or 1 audiences"),
    };
    if uses_audience(ctx, &pod, audience)? || may_request(ctx, authorizer, audience).await {
        return Ok(());
    }
    refuse(&format!(
        "audience \"{audience}\" not found in pod spec volume, {} is not authorized to request tokens for this audience",
        ctx.user.name
    ))
}

/// In a projected volume, or because the driver of one of its volumes wants such tokens.
fn uses_audience(ctx: &AdmissionContext<'_>, pod: &Value, audience: &str) -> Result<bool, ApiError> {
    let volumes = items(pod, "/spec/volumes");
    let is_for_audience = |token: &Value| text(token, "/audience") == audience;
    let sources = volumes.iter().flat_map(|volume| items(volume, "/projected/sources"));
    if sources.filter_map(|source| source.get("serviceAccountToken")).any(is_for_audience) {
        return Ok(true);
    }
    for volume in volumes {
        if items(&driver_of(ctx, pod, volume)?, "/spec/tokenRequests").iter().any(is_for_audience) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The CSIDriver behind a volume, named in it or by way of its claim. Null if there is none.
fn driver_of(ctx: &AdmissionContext<'_>, pod: &Value, volume: &Value) -> Result<Value, ApiError> {
    let find = |group: &str, plural: &str, namespace: &str, name: &str| -> Result<Value, ApiError> {
        let found = if name.is_empty() { None } else { ctx.get(group, plural, namespace, name)? };
        Ok(found.map_or(Value::Null, |object| object.value()))
    };
    let claim = if volume.get("ephemeral").is_some() {
        format!("{}-{}", text(pod, "/metadata/name"), text(volume, "/name"))
    } else {
        text(volume, "/persistentVolumeClaim/claimName").to_owned()
    };
    let claim = find("", "persistentvolumeclaims", ctx.namespace, &claim)?;
    let bound = find("", "persistentvolumes", "", text(&claim, "/spec/volumeName"))?;
    let source = bound.get("spec").unwrap_or(volume);
    find("storage.k8s.io", "csidrivers", "", text(source, "/csi/driver"))
}

/// Operators allow further audiences by a role: the audience stands in the place of the resource.
async fn may_request(ctx: &AdmissionContext<'_>, authorizer: &Authorizer, audience: &str) -> bool {
    let asked = RequestInfo {
        is_resource_request: true,
        verb: "request-serviceaccounts-token-audience".to_owned(),
        api_version: "v1".to_owned(),
        namespace: ctx.namespace.to_owned(),
        resource: audience.to_owned(),
        name: ctx.name.to_owned(),
        ..RequestInfo::default()
    };
    authorizer.authorize(ctx.user, &asked).await.allowed
}

#[cfg(test)]
mod node_restriction_test;

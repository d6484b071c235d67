//! The Node authorizer: a kubelet reads what its own pods refer to and writes what is its own.
//!
//! `system:node:<name>` in group `system:nodes`. Objects that carry secrets go through the graph. Pods are those bound to
//! the node: a list or watch of them must select these. The rest is a fixed rule list. That a node changes only its own
//! Node and pods is for admission (NodeRestriction), which sees the objects.
//! Source: k8s.io/kubernetes `plugin/pkg/auth/authorizer/node` (behaviour and texts).

use std::sync::LazyLock;

use balsa_kinds::kinds;
use serde_json::Value;

use super::node_graph::Target;
use super::{Authorizer, Rule, bootstrap};
use crate::request::{RequestInfo, User};

const NODE_USER_PREFIX: &str = "system:node:";
const NODE_GROUP: &str = "system:nodes";
const LEASE_NAMESPACE: &str = "kube-node-lease";
const CERTIFICATE_REQUESTS: (&str, &str) = ("certificates.k8s.io", "podcertificaterequests");

static NODE_RULES: LazyLock<Vec<Rule>> = LazyLock::new(|| bootstrap::rules_of_cluster_role("system:node"));

/// The node behind a user, if it is one.
pub fn name_of(user: &User) -> Option<&str> {
    let name = user.name.strip_prefix(NODE_USER_PREFIX)?;
    user.in_group(NODE_GROUP).then_some(name)
}

/// `Err` holds the reason, empty where the authorizer just has no opinion.
pub fn check(authorizer: &Authorizer, node: &str, request: &RequestInfo) -> Result<(), String> {
    if node.is_empty() {
        return Err(format!("unknown node for user {:?}", format!("{NODE_USER_PREFIX}{node}")));
    }
    if request.is_resource_request {
        match (request.api_group.as_str(), request.resource.as_str()) {
            ("", "secrets") => return read_only(authorizer, node, Target::Secret, request),
            ("", "configmaps") => return read_only(authorizer, node, Target::ConfigMap, request),
            ("", "persistentvolumeclaims") if request.subresource == "status" => {
                return status_update(authorizer, node, request);
            }
            ("", "persistentvolumeclaims") => return get_one(authorizer, node, Target::Claim, request),
            ("", "persistentvolumes") => return get_volume(authorizer, node, request),
            ("resource.k8s.io", "resourceclaims") => {
                return get_one(authorizer, node, Target::ResourceClaim, request);
            }
            ("storage.k8s.io", "volumeattachments") => return get_attachment(authorizer, node, request),
            ("", "serviceaccounts") => return create_token(authorizer, node, request),
            ("coordination.k8s.io", "leases") => return own_lease(node, request),
            ("storage.k8s.io", "csinodes") => return own_csi_node(node, request),
            ("", "nodes") => return own_node(node, request),
            ("", "pods") => return own_pod(authorizer, node, request),
            ("resource.k8s.io", "resourceslices") => return own_slice(authorizer, node, request),
            (balsa_machinery::chaos::GROUP, "strikes") => return own_strike(node, request),
            CERTIFICATE_REQUESTS => return own_certificate_request(authorizer, node, request),
            _ => {}
        }
    }
    if NODE_RULES.iter().any(|rule| rule.allows(request)) { Ok(()) } else { Err(String::new()) }
}

fn no_relation(node: &str) -> String {
    format!("no relationship found between node '{node}' and this object")
}

fn reached(
    authorizer: &Authorizer,
    node: &str,
    target: Target,
    namespace: &str,
    name: &str,
) -> Result<(), String> {
    let found = authorizer
        .index
        .node_graph(authorizer.reader.as_ref(), |graph| graph.reaches(node, target, namespace, name));
    if found { Ok(()) } else { Err(no_relation(node)) }
}

/// get, list and watch of one object by name.
fn read_only(
    authorizer: &Authorizer,
    node: &str,
    target: Target,
    request: &RequestInfo,
) -> Result<(), String> {
    if !matches!(request.verb.as_str(), "get" | "list" | "watch") {
        return Err("can only read resources of this type".into());
    }
    named(authorizer, node, target, request).or_else(|why| {
        let is_in_use = target == Target::Secret
            && request.subresource.is_empty()
            && unlocks_volume(authorizer, node, request);
        if is_in_use { Ok(()) } else { Err(why) }
    })
}

/// Whether a volume that the node mounts names the secret. Looked for only when no pod does: it reads every such volume.
fn unlocks_volume(authorizer: &Authorizer, node: &str, request: &RequestInfo) -> bool {
    let claims = authorizer.index.node_graph(authorizer.reader.as_ref(), |graph| graph.claims(node));
    claims.iter().any(|(namespace, name)| {
        let claim = read(authorizer, ("", "persistentvolumeclaims"), namespace, name).unwrap_or_default();
        let volume = claim["spec"]["volumeName"].as_str().unwrap_or_default();
        let volume = read(authorizer, ("", "persistentvolumes"), "", volume).unwrap_or_default();
        // The claim alone could name any volume.
        let bound = &volume["spec"]["claimRef"];
        bound["namespace"] == **namespace
            && bound["name"] == **name
            && names_secret(&volume, namespace, request)
    })
}

/// The secrets that mounting takes; those for attaching and resizing by controllers are not for nodes.
fn names_secret(volume: &Value, claim_namespace: &str, request: &RequestInfo) -> bool {
    const CSI: [&str; 3] = ["nodePublishSecretRef", "nodeStageSecretRef", "nodeExpandSecretRef"];
    const IN_TREE: [&str; 7] = ["cephfs", "cinder", "flexVolume", "iscsi", "rbd", "scaleIO", "storageos"];
    let spec = &volume["spec"];
    let text = |value: &Value| value.as_str().filter(|text| !text.is_empty()).map(str::to_owned);
    let is_it = |namespace: &Value, name: &Value| {
        text(name).is_some_and(|name| name == request.name)
            && text(namespace).unwrap_or_else(|| claim_namespace.to_owned()) == request.namespace
    };
    let by_csi = CSI.iter().map(|field| &spec["csi"][*field]);
    let by_driver = IN_TREE.iter().map(|driver| &spec[*driver]["secretRef"]);
    by_csi.chain(by_driver).any(|secret| is_it(&secret["namespace"], &secret["name"]))
        || is_it(&spec["azureFile"]["secretNamespace"], &spec["azureFile"]["secretName"])
}

fn get_one(authorizer: &Authorizer, node: &str, target: Target, request: &RequestInfo) -> Result<(), String> {
    if request.verb != "get" {
        return Err("can only get individual resources of this type".into());
    }
    named(authorizer, node, target, request)
}

fn named(authorizer: &Authorizer, node: &str, target: Target, request: &RequestInfo) -> Result<(), String> {
    if !request.subresource.is_empty() {
        return Err("cannot read subresource".into());
    }
    if request.name.is_empty() {
        return Err("No Object name found".into());
    }
    reached(authorizer, node, target, &request.namespace, &request.name)
}

fn status_update(authorizer: &Authorizer, node: &str, request: &RequestInfo) -> Result<(), String> {
    if !matches!(request.verb.as_str(), "update" | "patch") || request.name.is_empty() {
        return Err("can only update individual resources of this type".into());
    }
    reached(authorizer, node, Target::Claim, &request.namespace, &request.name)
}

fn get_volume(authorizer: &Authorizer, node: &str, request: &RequestInfo) -> Result<(), String> {
    if request.verb != "get" || request.name.is_empty() {
        return Err("can only get individual resources of this type".into());
    }
    let Some(volume) = read(authorizer, ("", "persistentvolumes"), "", &request.name) else {
        return Err(no_relation(node));
    };
    let claim = &volume["spec"]["claimRef"];
    let text = |field: &str| claim[field].as_str().unwrap_or_default();
    reached(authorizer, node, Target::Claim, text("namespace"), text("name"))
}

fn get_attachment(authorizer: &Authorizer, node: &str, request: &RequestInfo) -> Result<(), String> {
    if request.verb != "get" || request.name.is_empty() {
        return Err("can only get individual resources of this type".into());
    }
    match read(authorizer, ("storage.k8s.io", "volumeattachments"), "", &request.name) {
        Some(attachment) if attachment["spec"]["nodeName"] == node => Ok(()),
        _ => Err(no_relation(node)),
    }
}

fn create_token(authorizer: &Authorizer, node: &str, request: &RequestInfo) -> Result<(), String> {
    if request.verb == "get" && request.subresource.is_empty() && !request.name.is_empty() {
        // Credential providers for image pulls read the service accounts of the node's pods.
        return reached(authorizer, node, Target::ServiceAccount, &request.namespace, &request.name);
    }
    if request.verb != "create" || request.subresource != "token" {
        return Err("can only create tokens for individual service accounts".into());
    }
    if request.name.is_empty() {
        return Err("can only create tokens for individual service accounts".into());
    }
    reached(authorizer, node, Target::ServiceAccount, &request.namespace, &request.name)
}

fn own_lease(node: &str, request: &RequestInfo) -> Result<(), String> {
    if !matches!(request.verb.as_str(), "get" | "create" | "update" | "patch" | "delete") {
        return Err("can only get, create, update, patch, or delete a node lease".into());
    }
    if request.namespace != LEASE_NAMESPACE {
        return Err(format!("can only access leases in the {LEASE_NAMESPACE:?} system namespace"));
    }
    // The name of a new lease is in its body: admission checks it.
    if request.verb != "create" && request.name != node {
        return Err("can only access node lease with the same name as the requesting node".into());
    }
    Ok(())
}

fn own_csi_node(node: &str, request: &RequestInfo) -> Result<(), String> {
    if !matches!(request.verb.as_str(), "get" | "create" | "update" | "patch" | "delete") {
        return Err("can only get, create, update, patch, or delete a CSINode".into());
    }
    if !request.subresource.is_empty() {
        return Err("cannot authorize CSINode subresources".into());
    }
    if request.verb != "create" && request.name != node {
        return Err("can only access CSINode with the same name as the requesting node".into());
    }
    Ok(())
}

/// Reads go by the name, so that an agent can look for its Node before it has made it.
fn own_node(node: &str, request: &RequestInfo) -> Result<(), String> {
    match (request.subresource.as_str(), request.verb.as_str()) {
        ("", "create" | "update" | "patch") | ("status", "update" | "patch") => Ok(()),
        ("", "get" | "list" | "watch") => match request.name.as_str() {
            name if name == node => Ok(()),
            "" => Err(format!("node '{node}' cannot read all nodes, only its own Node object")),
            name => Err(format!("node '{node}' cannot read '{name}', only its own Node object")),
        },
        _ => Err(String::new()),
    }
}

fn own_pod(authorizer: &Authorizer, node: &str, request: &RequestInfo) -> Result<(), String> {
    let related = || reached(authorizer, node, Target::Pod, &request.namespace, &request.name);
    match (request.subresource.as_str(), request.verb.as_str()) {
        ("", "get") => related(),
        ("", "list" | "watch") if selects_node(node, request) => Ok(()),
        ("", "list" | "watch") if !request.name.is_empty() => related(),
        ("", "list" | "watch") => Err("can only list/watch pods with spec.nodeName field selector".into()),
        ("", "create" | "delete") | ("status", "update" | "patch") | ("eviction", "create") => Ok(()),
        _ => Err(String::new()),
    }
}

fn own_slice(authorizer: &Authorizer, node: &str, request: &RequestInfo) -> Result<(), String> {
    if !request.subresource.is_empty() {
        return Err("cannot authorize ResourceSlice subresources".into());
    }
    match request.verb.as_str() {
        "create" => Ok(()),
        "list" | "watch" | "deletecollection" if selects_node(node, request) => Ok(()),
        "list" | "watch" | "deletecollection" => {
            Err("can only list/watch/deletecollection resourceslices with nodeName field selector".into())
        }
        _ => match read(authorizer, ("resource.k8s.io", "resourceslices"), "", &request.name) {
            Some(slice) if slice["spec"]["nodeName"] == node => Ok(()),
            _ => Err(no_relation(node)),
        },
    }
}

fn own_certificate_request(authorizer: &Authorizer, node: &str, request: &RequestInfo) -> Result<(), String> {
    if !request.subresource.is_empty() {
        return Err("nodes may not access the status subresource of PodCertificateRequests".into());
    }
    match request.verb.as_str() {
        "create" => Ok(()),
        "list" | "watch" if selects_node(node, request) => Ok(()),
        "list" | "watch" => {
            Err("can only list/watch podcertificaterequests with nodeName field selector".into())
        }
        "get" => match read(authorizer, CERTIFICATE_REQUESTS, &request.namespace, &request.name) {
            Some(found) if found["spec"]["nodeName"] == node => Ok(()),
            _ => Err(no_relation(node)),
        },
        verb => Err(format!("nodes may not {verb} podcertificaterequests")),
    }
}

/// The name and the uid of the machine behind a user. The machine's Strikes have them in place of a node's name.
pub fn machine_of(user: &User) -> Option<&str> {
    user.name
        .strip_prefix("balsa:machine:")
        .filter(|_| user.groups.iter().any(|group| group.starts_with("balsa:machines:")))
}

pub fn is_own_strike_of_machine(user: &User, request: &RequestInfo) -> bool {
    request.api_group == balsa_machinery::chaos::GROUP
        && request.resource == "strikes"
        && machine_of(user).is_some_and(|machine| own_strike(machine, request).is_ok())
}

/// Admission checks whose status is updated.
fn own_strike(node: &str, request: &RequestInfo) -> Result<(), String> {
    match (request.subresource.as_str(), request.verb.as_str()) {
        ("", "list" | "watch") if selects_node(node, request) => Ok(()),
        ("status", "update") => Ok(()),
        _ => {
            Err("can only list/watch strikes with spec.nodeName field selector, and update their status"
                .into())
        }
    }
}

fn selects_node(node: &str, request: &RequestInfo) -> bool {
    request.selected("spec.nodeName").is_some_and(|selected| selected == node)
}

fn read(
    authorizer: &Authorizer,
    (group, plural): (&str, &str),
    namespace: &str,
    name: &str,
) -> Option<Value> {
    let kind = kinds::lookup_resource(group, plural)?;
    Some(authorizer.reader.object(kind, namespace, name)?.value())
}

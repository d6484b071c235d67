//! Warnings about valid objects: deprecated fields, fields that are ignored, and likely mistakes.
//!
//! They come with a create and with an update of the object itself. Pods and templates warn only when they are new or changed.

use serde_json::Value;

use super::cursor::{Cursor, collect_warnings};
use super::{Kind, deprecated, names, pod};
use crate::limits;

impl Kind {
    /// `old` is absent on create.
    pub(crate) fn object_warnings(&self, new: &Value, old: Option<&Value>) -> Vec<String> {
        if self.custom.is_some() {
            return Vec::new();
        }
        let found = collect_warnings(new, |object| {
            if old.is_none() {
                on_create(&self.plural, object);
            }
            on_write(&self.plural, object);
            let is_changed = |template: &Cursor| {
                old.is_none_or(|old| *template.value != *object.holding(old).at(&template.path()).value)
            };
            let template = self.pod_spec_path().and_then(|path| object.get(path.strip_suffix(".spec")?));
            template.filter(is_changed).into_iter().for_each(pod::warnings::warn);
        });
        found.take(limits::OBJECT_WARNINGS).collect()
    }
}

fn on_create(plural: &str, object: Cursor) {
    match plural {
        "pods" => {
            host_name(object, "the Pod's hostname");
            pod::warnings::warn(object);
        }
        "deployments" | "replicasets" | "replicationcontrollers" | "jobs" | "cronjobs" => {
            host_name(object, "Pod names and hostnames")
        }
        "ingresses"
            if object.at("metadata.annotations").key("kubernetes.io/ingress.class").is_set()
                && !object.has("spec.ingressClassName") =>
        {
            object.warn(r#"annotation "kubernetes.io/ingress.class" is deprecated, please use 'spec.ingressClassName' instead"#);
        }
        "endpointslices" if object.text_of("addressType") == "FQDN" => {
            object.at("spec.addressType").warn("FQDN endpoints are deprecated")
        }
        "resourcequotas" => quota(object),
        _ => {}
    }
}

fn on_write(plural: &str, object: Cursor) {
    let spec = object.at("spec");
    match plural {
        "services" => service(object),
        "nodes" => spec
            .at("externalID")
            .if_set(|id| id.warn("this field is deprecated, and is unused by Kubernetes")),
        "persistentvolumeclaims" => {
            old_class_annotation(object);
            deprecated::fractional_bytes(spec.at("resources"));
        }
        "persistentvolumes" => {
            old_class_annotation(object);
            object.at("metadata.annotations").key("volume.beta.kubernetes.io/mount-options").if_set(
                |options| options.warn(r#"deprecated since v1.31; use "mountOptions" attribute instead"#),
            );
            if spec.text_of("persistentVolumeReclaimPolicy") == "Recycle" {
                let advice = "The Recycle reclaim policy is deprecated. Instead, the recommended approach is to use dynamic provisioning.";
                spec.at("persistentVolumeReclaimPolicy").warn(advice);
            }
            spec.at("nodeAffinity.required.nodeSelectorTerms").items().for_each(deprecated::node_term);
            deprecated::volume_source(spec);
        }
        _ => {}
    }
}

fn host_name(object: Cursor, usage: &str) {
    let name = object.at("metadata.name");
    let complaints = names::dns_label(name.text()).join(" ");
    if !complaints.is_empty() {
        name.warn(&format!("this is used in {usage}, which can result in surprising behavior; a DNS label is recommended: [{complaints}]"));
    }
}

fn old_class_annotation(object: Cursor) {
    let advice = r#"deprecated since v1.8; use "storageClassName" attribute instead"#;
    object
        .at("metadata.annotations")
        .key("volume.beta.kubernetes.io/storage-class")
        .if_set(|class| class.warn(advice));
}

fn quota(quota: Cursor) {
    let hard = quota.at("spec.hard");
    for resource in ["cpu", "memory", "ephemeral-storage"] {
        let (requests, limits) = (format!("requests.{resource}"), format!("limits.{resource}"));
        let requests = if hard.key(&requests).is_set() || resource == "ephemeral-storage" {
            &requests
        } else {
            resource
        };
        let amounts = hard.key(requests).quantity().zip(hard.key(&limits).quantity());
        if let Some((request, limit)) = amounts.filter(|(request, limit)| request > limit) {
            quota.warn(&format!(
                "ResourceQuota {requests} ({request}) should be less than {limits} ({limit})"
            ));
        }
    }
}

fn service(service: Cursor) {
    let spec = service.at("spec");
    let (is_headless, is_name) =
        (spec.text_of("clusterIP") == "None", spec.text_of("type") == "ExternalName");
    let (has_external, hints) = (spec.has("externalIPs"), "service.kubernetes.io/topology-aware-hints");
    let cases = [
        (
            service.at("metadata.annotations").key(hints).is_set(),
            "annotation service.kubernetes.io/topology-aware-hints is deprecated, please use service.kubernetes.io/topology-mode instead",
        ),
        (is_headless && spec.has("loadBalancerIP"), "spec.loadBalancerIP is ignored for headless services"),
        (is_headless && has_external, "spec.externalIPs is ignored for headless services"),
        (
            is_headless && spec.text_of("sessionAffinity") != "None",
            "spec.SessionAffinity is ignored for headless services",
        ),
        (
            has_external && !is_headless && !is_name,
            "spec.externalIPs is deprecated and may no longer be implemented in some clusters",
        ),
        (has_external && is_name, r#"spec.externalIPs is ignored when spec.type is "ExternalName""#),
        (
            spec.has("externalName") && !is_name,
            r#"spec.externalName is ignored when spec.type is not "ExternalName""#,
        ),
        (
            spec.text_of("trafficDistribution") == "PreferClose",
            r#"spec.trafficDistribution: "PreferClose" is deprecated; use "PreferSameZone""#,
        ),
    ];
    cases.into_iter().filter(|(applies, _)| *applies).for_each(|(_, text)| service.warn(text));
}

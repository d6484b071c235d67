//! Warnings about valid objects: deprecated fields, fields that are ignored, and likely mistakes.
//!
//! They come with a create and with an update of the object itself. Pods and templates warn only when they are new or changed.

use std::collections::BTreeSet;

use balsa_machinery::names;
use serde_json::Value;

use super::cursor::{Cursor, collect_warnings};
use super::{Kind, address_warnings, deprecated, pod, tls_secret};
use crate::walk::items;
use crate::{limits, metadata_rules};

impl Kind {
    /// `old` is absent on create.
    pub fn object_warnings(&self, new: &Value, old: Option<&Value>) -> Vec<String> {
        let found = collect_warnings(new, |object| {
            if self.custom.is_some() {
                return bare_finalizers(object.at("metadata.finalizers"), old.unwrap_or(&Value::Null));
            }
            if self.group == "admissionregistration.k8s.io" {
                static_name(object.at("metadata.name"));
            }
            if old.is_none() {
                on_create(&self.plural, object);
            }
            on_write(&self.plural, object);
            on_change(&self.plural, object, old.unwrap_or(&Value::Null));
            address_warnings::of_object(&self.plural, object);
            let is_changed = |template: &Cursor| {
                old.is_none_or(|old| *template.value != *object.holding(old).at(&template.path()).value)
            };
            let template = self.pod_spec_path().and_then(|path| object.get(path.strip_suffix(".spec")?));
            template
                .filter(is_changed)
                .into_iter()
                .for_each(|template| pod::warnings::of_template(object, template));
        });
        found.take(limits::OBJECT_WARNINGS).collect()
    }

    pub fn status_warnings(&self, new: &Value) -> Vec<String> {
        if self.custom.is_some() {
            return Vec::new();
        }
        let found =
            collect_warnings(new, |object| address_warnings::of_status(&self.plural, object.at("status")));
        found.take(limits::OBJECT_WARNINGS).collect()
    }
}

fn on_create(plural: &str, object: Cursor) {
    match plural {
        "pods" => {
            host_name(object, "the Pod's hostname");
            pod::warnings::warn(object, object);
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
        "secrets" if object.text_of("type") == "kubernetes.io/tls" => tls_secret::warn(object),
        "statefulsets" => stateful_set(spec),
        "resourceslices" if spec.text_of("driver").contains(char::is_uppercase) => {
            let driver = spec.at("driver");
            driver.warn(&format!(
                "driver names should be lowercase; {:?} contains uppercase characters",
                driver.text()
            ));
        }
        "runtimeclasses" | "storageclasses" | "csistoragecapacities" => node_labels(object),
        _ => {}
    }
}

/// Warnings that come only when their fields are new or changed. `old` is null on create.
fn on_change(plural: &str, object: Cursor, old: &Value) {
    const MOUNTABLE: &str = "kubernetes.io/enforce-mountable-secrets";
    let spec = object.at("spec");
    match plural {
        "serviceaccounts" if old["metadata"]["annotations"][MOUNTABLE].is_null() => {
            let advice =
                "deprecated in v1.32+; prefer separate namespaces to isolate access to mounted secrets";
            object.at("metadata.annotations").key(MOUNTABLE).if_set(|annotation| annotation.warn(advice));
        }
        "csidrivers"
            if spec.value["tokenRequests"] != old["spec"]["tokenRequests"]
                && !spec.at("tokenRequests").is_empty()
                && !spec.has("serviceAccountTokenInSecrets") =>
        {
            object.warn(
                "spec.serviceAccountTokenInSecrets is unset; if supported by this CSI driver, set to true to prevent \
                 possible logging of tokens in volume attributes",
            );
        }
        "jobs" if *spec.value != old["spec"] => large_job(spec),
        "cronjobs" if *spec.value != old["spec"] => large_job(spec.at("jobTemplate.spec")),
        _ => {}
    }
}

/// Built-in kinds refuse such names.
fn bare_finalizers(finalizers: Cursor, old: &Value) {
    let known: BTreeSet<&str> = items(old, "/metadata/finalizers").iter().filter_map(Value::as_str).collect();
    for name in finalizers.items().map(|finalizer| finalizer.text()) {
        if !known.contains(name) && !metadata_rules::prefixed_finalizer(name).is_empty() {
            let path = if name.contains('.') { " including a path (/)" } else { "" };
            finalizers.warn(&format!(
                "{name:?}: prefer a domain-qualified finalizer name{path} to avoid accidental conflicts with other finalizer writers"
            ));
        }
    }
}

fn static_name(name: Cursor) {
    super::request::reserved_name(name.text()).iter().for_each(|why| name.warn(why));
}

fn large_job(spec: Cursor) {
    if spec.text_of("completionMode") == "Indexed"
        && spec.at("completions").int() > 100_000
        && spec.at("parallelism").int() > 10_000
    {
        spec.warn(
            "In Indexed Jobs with a number of completions higher than 10^5 and a parallelism higher than 10^4, \
             Kubernetes might not be able to track completedIndexes when a big number of indexes fail",
        );
    }
}

fn stateful_set(spec: Cursor) {
    for template in spec.at("volumeClaimTemplates").items() {
        deprecated::fractional_bytes(template.holding(&template.value["spec"]).at("resources"));
    }
    let limit = spec.at("revisionHistoryLimit");
    if limit.int() < 0 {
        limit.warn("a negative value retains all historical revisions; a value >= 0 is recommended");
    }
}

/// Takes a RuntimeClass, a StorageClass or a CSIStorageCapacity. Each has one of these selectors.
fn node_labels(object: Cursor) {
    let advise = |place: Cursor, label: &str| {
        deprecated::node_label(label).into_iter().for_each(|advice| place.warn(advice))
    };
    let (of_runtime, of_capacity) =
        (object.at("scheduling.nodeSelector"), object.at("nodeTopology.matchLabels"));
    of_runtime.entries().for_each(|(label, _)| advise(of_runtime, label));
    deprecated::node_term(object.at("nodeTopology"));
    of_capacity.entries().for_each(|(label, _)| advise(of_capacity.at(label), label));
    for topology in object.at("allowedTopologies").items() {
        for expression in topology.at("matchLabelExpressions").items() {
            advise(expression.at("key"), expression.text_of("key"));
        }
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

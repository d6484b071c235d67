//! The controllers that kube-controller-manager 1.36 names, and which of them `--controllers` and `--feature-gates` select.

use balsa_base::flags::kubernetes::{Feature, Features};

use crate::driver::Controller;
use crate::world::Source::{self, *};
use crate::{
    attach_detach, autoscaler, bootstrap_token, certificates, cluster_role_aggregation, cronjob, daemonset,
    deployment, device_taint_eviction, disruption, endpoints, endpointslice, endpointslice_mirroring,
    ephemeral_volume, garbage, job, legacy_token, namespace, node_ipam, node_lifecycle, node_ttl,
    pod_certificate_cleaner, pod_garbage, podgroup_protection, policy_status, pool_status, replicaset,
    resourceclaim, resourcequota, root_ca, selinux_warning, service_cidr, serviceaccount, statefulset,
    storage_migration, storage_version_garbage, taint_eviction, token_secret, trust_bundle,
    ttl_after_finished, volume_binder, volume_expander, volume_protection,
};

/// Stock's words for one controller. An empty one does not exist.
pub struct Entry {
    pub controller: Controller,
    /// The parts of the World that it looks at. Only those of running controllers are fed.
    pub sources: &'static [Source],
    /// The older name that `--controllers` still takes.
    pub alias: &'static str,
    /// The service account in `kube-system`.
    pub account: &'static str,
    /// The label `name` of its work queue's metrics.
    pub queue: &'static str,
    /// The flag that sets the number of workers.
    pub workers_flag: &'static str,
}

pub(crate) const fn entry(
    controller: Controller,
    sources: &'static [Source],
    [alias, account, queue, workers_flag]: [&'static str; 4],
) -> Entry {
    Entry { controller, sources, alias, account, queue, workers_flag }
}

#[rustfmt::skip]
pub const PRESENT: &[Entry] = &[
    entry(deployment::CONTROLLER, &[Deployment, ReplicaSet, Pod],
        ["deployment", "deployment-controller", "deployment", "concurrent-deployment-syncs"]),
    entry(replicaset::CONTROLLER, &[ReplicaSet, Pod],
        ["replicaset", "replicaset-controller", "replicaset", "concurrent-replicaset-syncs"]),
    entry(replicaset::REPLICATION_CONTROLLER, &[ReplicationController, Pod],
        ["replicationcontroller", "replication-controller", "replicationmanager", "concurrent-rc-syncs"]),
    entry(daemonset::CONTROLLER, &[DaemonSet, ControllerRevision, Node, Pod],
        ["daemonset", "daemon-set-controller", "daemonset", "concurrent-daemonset-syncs"]),
    entry(statefulset::CONTROLLER, &[StatefulSet, ControllerRevision, PersistentVolumeClaim, Pod],
        ["statefulset", "statefulset-controller", "statefulset", "concurrent-statefulset-syncs"]),
    entry(job::CONTROLLER, &[Job, Pod],
        ["job", "job-controller", "job", "concurrent-job-syncs"]),
    entry(cronjob::CONTROLLER, &[CronJob, Job],
        ["cronjob", "cronjob-controller", "cronjob", "concurrent-cron-job-syncs"]),
    entry(ttl_after_finished::CONTROLLER, &[Job],
        ["ttl-after-finished", "ttl-after-finished-controller", "ttl_jobs_to_delete", "concurrent-ttl-after-finished-syncs"]),
    entry(autoscaler::CONTROLLER, &[HorizontalPodAutoscaler, Pod],
        ["horizontalpodautoscaling", "horizontal-pod-autoscaler", "horizontalpodautoscaler", "concurrent-horizontal-pod-autoscaler-syncs"]),
    entry(endpointslice::CONTROLLER, &[Service, EndpointSlice, Node, Pod],
        ["endpointslice", "endpointslice-controller", "endpoint_slice", "concurrent-service-endpoint-syncs"]),
    entry(endpointslice_mirroring::CONTROLLER, &[Service, Endpoints, EndpointSlice],
        ["endpointslicemirroring", "endpointslicemirroring-controller", "endpoint_slice_mirroring", "mirroring-concurrent-service-endpoint-syncs"]),
    entry(endpoints::CONTROLLER, &[Service, Endpoints, Pod],
        ["endpoint", "endpoint-controller", "endpoint", "concurrent-endpoint-syncs"]),
    entry(service_cidr::CONTROLLER, &[ServiceCIDR, Service],
        ["", "service-cidrs-controller", "ipaddresses", ""]),
    entry(serviceaccount::CONTROLLER, &[Namespace, ServiceAccount],
        ["serviceaccount", "service-account-controller", "serviceaccount", ""]),
    entry(token_secret::CONTROLLER, &[Secret, ServiceAccount],
        ["serviceaccount-token", "", "serviceaccount_tokens_secret", "concurrent-serviceaccount-token-syncs"]),
    entry(root_ca::CONTROLLER, &[Namespace, ConfigMap],
        ["root-ca-cert-publisher", "root-ca-cert-publisher", "root_ca_cert_publisher", ""]),
    entry(certificates::APPROVER, &[CertificateSigningRequest],
        ["csrapproving", "certificate-controller", "certificate", ""]),
    entry(certificates::SIGNER, &[CertificateSigningRequest],
        ["csrsigning", "certificate-controller", "certificate", ""]),
    entry(certificates::CLEANER, &[CertificateSigningRequest],
        ["csrcleaner", "certificate-controller", "certificate", ""]),
    entry(bootstrap_token::SIGNER, &[Secret, ConfigMap],
        ["bootstrapsigner", "bootstrap-signer", "bootstrap_signer_queue", ""]),
    entry(bootstrap_token::CLEANER, &[Secret],
        ["tokencleaner", "token-cleaner", "token_cleaner", ""]),
    entry(namespace::CONTROLLER, &[Namespace, Graph],
        ["namespace", "namespace-controller", "namespace", "concurrent-namespace-syncs"]),
    entry(garbage::CONTROLLER, &[Graph],
        ["garbagecollector", "generic-garbage-collector", "garbage_collector_attempt_to_delete", "concurrent-gc-syncs"]),
    entry(node_lifecycle::CONTROLLER, &[Node, Lease, Pod],
        ["nodelifecycle", "node-controller", "node_lifecycle_controller", ""]),
    entry(taint_eviction::CONTROLLER, &[Node, Pod],
        ["", "node-controller", "noexec_taint_pod", ""]),
    entry(node_ipam::CONTROLLER, &[Node],
        ["nodeipam", "node-controller", "cidrallocator_node", ""]),
    entry(node_ttl::CONTROLLER, &[Node],
        ["ttl", "ttl-controller", "ttlcontroller", ""]),
    entry(pod_garbage::CONTROLLER, &[Node, Pod],
        ["podgc", "pod-garbage-collector", "orphaned_pods_nodes", ""]),
    entry(cluster_role_aggregation::CONTROLLER, &[ClusterRole],
        ["clusterrole-aggregation", "clusterrole-aggregation-controller", "ClusterRoleAggregator", ""]),
    entry(disruption::CONTROLLER, &[PodDisruptionBudget, Deployment, ReplicaSet, StatefulSet, Pod],
        ["disruption", "disruption-controller", "disruption", ""]),
    entry(resourcequota::CONTROLLER, &[ResourceQuota, PersistentVolumeClaim, Service, Pod, ResourceClaim, DeviceClass, Graph],
        ["resourcequota", "resourcequota-controller", "resourcequota_primary", "concurrent-resource-quota-syncs"]),
    entry(policy_status::CONTROLLER, &[ValidatingAdmissionPolicy],
        ["", "validatingadmissionpolicy-status-controller", "validatingadmissionpolicy-status", "concurrent-validating-admission-policy-status-syncs"]),
    entry(legacy_token::CONTROLLER, &[Secret, ServiceAccount, ConfigMap, Pod],
        ["legacy-service-account-token-cleaner", "legacy-service-account-token-cleaner", "legacy_token_cleaner", ""]),
    entry(trust_bundle::CONTROLLER, &[ClusterTrustBundle, Namespace],
        ["", "kube-apiserver-serving-clustertrustbundle-publisher", "ca_cert_publisher_cluster_trust_bundles", ""]),
    entry(pod_certificate_cleaner::CONTROLLER, &[PodCertificateRequest],
        ["", "podcertificaterequestcleaner", "podcertificaterequest_cleaner", ""]),
    entry(storage_migration::CONTROLLER, &[StorageVersionMigration],
        ["svm", "storage-version-migrator-controller", "storage-version-migrator-controller", ""]),
    entry(storage_version_garbage::CONTROLLER, &[StorageVersion, Lease],
        ["storage-version-gc", "storage-version-garbage-collector", "storage_version_garbage_collector_storageversions", ""]),
    entry(podgroup_protection::CONTROLLER, &[PodGroup, Pod],
        ["", "podgroup-protection-controller", "podgroupprotection", ""]),
    entry(device_taint_eviction::CONTROLLER, &[ResourceClaim, ResourceSlice, DeviceTaintRule, Pod],
        ["", "device-taint-eviction-controller", "device-taint-eviction-controller", "concurrent-device-taint-eviction-syncs"]),
    entry(pool_status::CONTROLLER, &[ResourcePoolStatusRequest, ResourceSlice, ResourceClaim],
        ["", "resourcepoolstatusrequest-controller", "resourcepoolstatusrequest", ""]),
    entry(selinux_warning::CONTROLLER, &[PersistentVolume, PersistentVolumeClaim, CSIDriver, Pod],
        ["", "selinux-warning-controller", "selinux_warning", ""]),
    entry(resourceclaim::CONTROLLER, &[ResourceClaim, ResourceClaimTemplate, Pod],
        ["resource-claim-controller", "resource-claim-controller", "resource_claim", "concurrent-resourceclaim-syncs"]),
    entry(volume_binder::CONTROLLER, &[PersistentVolume, PersistentVolumeClaim, StorageClass],
        ["persistentvolume-binder", "persistent-volume-binder", "claims", ""]),
    entry(crate::local_volume::CONTROLLER, &[PersistentVolume, PersistentVolumeClaim, StorageClass, CSIStorageCapacity, Node],
        ["local-volume-provisioner", "local-volume-provisioner", "local_volume", ""]),
    entry(volume_expander::CONTROLLER, &[PersistentVolume, PersistentVolumeClaim],
        ["persistentvolume-expander", "expand-controller", "volume_expand", ""]),
    entry(attach_detach::CONTROLLER, &[VolumeAttachment, CSIDriver, PersistentVolume, PersistentVolumeClaim, Node, Pod],
        ["attachdetach", "attachdetach-controller", "pvcs", ""]),
    entry(ephemeral_volume::CONTROLLER, &[PersistentVolumeClaim, Pod],
        ["ephemeral-volume", "ephemeral-volume-controller", "ephemeral_volume", "concurrent-ephemeralvolume-syncs"]),
    entry(volume_protection::CLAIMS, &[PersistentVolumeClaim, Pod],
        ["pvc-protection", "pvc-protection-controller", "pvcprotection", ""]),
    entry(volume_protection::VOLUMES, &[PersistentVolume],
        ["pv-protection", "pv-protection-controller", "pvprotection", ""]),
    entry(volume_protection::ATTRIBUTES_CLASSES, &[VolumeAttributesClass, PersistentVolume, PersistentVolumeClaim],
        ["", "volumeattributesclass-protection-controller", "vacprotection", ""]),
];

/// `*` does not include these.
const OFF_BY_DEFAULT: [&str; 3] =
    [bootstrap_token::SIGNER.name, bootstrap_token::CLEANER.name, selinux_warning::CONTROLLER.name];

/// These run only while their gate is on.
const GATED: [(&str, Feature); 7] = [
    (device_taint_eviction::CONTROLLER.name, Feature::DraDeviceTaints),
    (pod_certificate_cleaner::CONTROLLER.name, Feature::PodCertificateRequest),
    (podgroup_protection::CONTROLLER.name, Feature::GenericWorkload),
    (pool_status::CONTROLLER.name, Feature::DraResourcePoolStatus),
    (storage_migration::CONTROLLER.name, Feature::StorageVersionMigrator),
    (storage_version_garbage::CONTROLLER.name, Feature::StorageVersionApi),
    (trust_bundle::CONTROLLER.name, Feature::ClusterTrustBundle),
];

/// Name and alias. As in stock, `--controllers` takes them, but another program runs them.
const CLOUD: [[&str; 2]; 3] = [
    ["service-lb-controller", "service"],
    ["node-route-controller", "route"],
    ["cloud-node-lifecycle-controller", "cloud-node-lifecycle"],
];

/// By name or alias. The cloud controllers are found too.
pub fn find(name: &str) -> Option<&'static Entry> {
    PRESENT.iter().chain(crate::cloud::ENTRIES).find(|entry| entry.is_called(name))
}

/// A controller that the catalog does not know may look at everything.
pub fn sources(name: &str) -> &'static [Source] {
    find(name).map_or(Source::ALL, |entry| entry.sources)
}

/// Checks a value of `--controllers`, and names all its mistakes.
pub fn check(list: &str) -> Result<String, String> {
    let mistakes: Vec<_> = list.split(',').filter_map(mistake).collect();
    if mistakes.is_empty() { Ok(list.to_owned()) } else { Err(mistakes.join("; ")) }
}

fn mistake(word: &str) -> Option<String> {
    let name = word.strip_prefix('-').unwrap_or(word);
    if matches!(name, "*" | "") || PRESENT.iter().any(|entry| entry.is_called(name)) {
        return None;
    }
    (!CLOUD.as_flattened().contains(&name)).then(|| {
        format!("\"{name}\" is not in the list of known controllers: use kube-controller-manager's names")
    })
}

/// One line for each controller that `list` asks for by name and that will not run.
pub fn skipped(list: &str, features: Features) -> Vec<String> {
    let line = |name| {
        if CLOUD.as_flattened().contains(&name) {
            return Some(format!("{name} is skipped: `balsa cloud-controllers` runs it"));
        }
        Some(format!(
            "{name} is skipped: it needs --feature-gates={}=true",
            find(name)?.closed_gate(features)?.name()
        ))
    };
    list.split(',').filter_map(line).collect()
}

impl Entry {
    /// The gate that keeps the controller from running, if any.
    pub fn closed_gate(&self, features: Features) -> Option<Feature> {
        GATED
            .into_iter()
            .find_map(|(name, gate)| (name == self.controller.name && !features.has(gate)).then_some(gate))
    }

    /// The first word that names the controller decides; without one, `*` does.
    pub fn is_selected(&self, list: &str) -> bool {
        match list.split(',').find(|word| self.is_called(word.trim_start_matches('-'))) {
            Some(word) => !word.starts_with('-'),
            None => {
                list.split(',').any(|word| word == "*") && !OFF_BY_DEFAULT.contains(&self.controller.name)
            }
        }
    }

    fn is_called(&self, name: &str) -> bool {
        !name.is_empty() && (self.controller.name == name || self.alias == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_decide_before_the_star() {
        let count = |list| PRESENT.iter().filter(|entry| entry.is_selected(list)).count();
        assert_eq!(count("deployment"), 1);
        assert_eq!(count("*"), PRESENT.len() - 3);
        assert_eq!(count("*,tokencleaner,bootstrapsigner,-nodeipam"), PRESENT.len() - 2);
    }

    #[test]
    fn a_known_name_that_cannot_run_is_taken_with_a_remedy() {
        assert_eq!(PRESENT.len() + CLOUD.len(), 52 + 1, "stock's, and the local provisioner");
        assert!(check("*,route,-service,svm").is_ok());
        assert!(check("route,-nonsense").unwrap_err().contains("nonsense"));
        let lines = [
            "route is skipped: `balsa cloud-controllers` runs it",
            "svm is skipped: it needs --feature-gates=StorageVersionMigrator=true",
        ];
        assert_eq!(skipped("*,route,-service,svm,job", Features::default()), lines);
        assert!(skipped("*,svm", Features::of("StorageVersionMigrator=true")).is_empty());
    }
}

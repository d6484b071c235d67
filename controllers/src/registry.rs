//! Lists the controllers, and selects them by `--controllers` and `--feature-gates`.

use balsa_base::flags::kubernetes::{Features, Gate};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::Source::{self, *};
use balsa_controller_runtime::upstream_names::UpstreamNames;

use crate::cleanup::{garbage, namespace, pod_garbage, storage_migration, storage_version_garbage};
use crate::cloud;
use crate::identity::{
    bootstrap_token, certificates, cluster_role_aggregation, legacy_token, pod_certificate_cleaner, root_ca,
    serviceaccount, token_secret, trust_bundle,
};
use crate::network::{endpoints, endpointslice, endpointslice_mirroring, node_ipam, service_cidr};
use crate::nodes::{
    device_taint_eviction, node_lifecycle, node_ttl, pool_status, resourceclaim, taint_eviction,
};
use crate::policy::{disruption, policy_status, resourcequota};
use crate::storage::{
    attach_detach, ephemeral_volume, local_volume, selinux_warning, volume_binder, volume_expander,
    volume_protection,
};
use crate::workloads::{
    autoscaler, cronjob, daemonset, deployment, job, podgroup_protection, replicaset, statefulset,
    ttl_after_finished,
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

const fn entry(controller: Controller, sources: &'static [Source]) -> Entry {
    let UpstreamNames { alias, account, queue, workers_flag } =
        UpstreamNames::of(controller.name).expect("add a row to runtime/src/upstream_names.rs");
    Entry { controller, sources, alias, account, queue, workers_flag }
}

#[rustfmt::skip]
pub const PRESENT: &[Entry] = &[
    entry(deployment::CONTROLLER, &[Deployment, ReplicaSet, Pod]),
    entry(replicaset::CONTROLLER, &[ReplicaSet, Pod]),
    entry(replicaset::REPLICATION_CONTROLLER, &[ReplicationController, Pod]),
    entry(daemonset::CONTROLLER, &[DaemonSet, ControllerRevision, Node, Pod]),
    entry(statefulset::CONTROLLER, &[StatefulSet, ControllerRevision, PersistentVolumeClaim, Pod]),
    entry(job::CONTROLLER, &[Job, Pod]),
    entry(cronjob::CONTROLLER, &[CronJob, Job]),
    entry(ttl_after_finished::CONTROLLER, &[Job]),
    entry(autoscaler::CONTROLLER, &[HorizontalPodAutoscaler, Pod]),
    entry(endpointslice::CONTROLLER, &[Service, EndpointSlice, Node, Pod]),
    entry(endpointslice_mirroring::CONTROLLER, &[Service, Endpoints, EndpointSlice]),
    entry(endpoints::CONTROLLER, &[Service, Endpoints, EndpointSlice, Pod]),
    entry(cloud::node_balancer::CONTROLLER, &[Service, Node]),
    entry(service_cidr::CONTROLLER, &[ServiceCIDR, Service]),
    entry(serviceaccount::CONTROLLER, &[Namespace, ServiceAccount]),
    entry(token_secret::CONTROLLER, &[Secret, ServiceAccount]),
    entry(root_ca::CONTROLLER, &[Namespace, ConfigMap]),
    entry(certificates::APPROVER, &[CertificateSigningRequest]),
    entry(certificates::SIGNER, &[CertificateSigningRequest]),
    entry(certificates::CLEANER, &[CertificateSigningRequest]),
    entry(bootstrap_token::SIGNER, &[Secret, ConfigMap]),
    entry(bootstrap_token::CLEANER, &[Secret]),
    entry(namespace::CONTROLLER, &[Namespace, Graph]),
    entry(garbage::CONTROLLER, &[Graph]),
    entry(node_lifecycle::CONTROLLER, &[Node, Lease, Pod]),
    entry(taint_eviction::CONTROLLER, &[Node, Pod]),
    entry(node_ipam::CONTROLLER, &[Node]),
    entry(node_ttl::CONTROLLER, &[Node]),
    entry(pod_garbage::CONTROLLER, &[Node, Pod]),
    entry(cluster_role_aggregation::CONTROLLER, &[ClusterRole]),
    entry(disruption::CONTROLLER, &[PodDisruptionBudget, Deployment, ReplicaSet, StatefulSet, Pod]),
    entry(resourcequota::CONTROLLER, &[ResourceQuota, PersistentVolumeClaim, Service, Pod, ResourceClaim, DeviceClass, Graph]),
    entry(policy_status::CONTROLLER, &[ValidatingAdmissionPolicy]),
    entry(legacy_token::CONTROLLER, &[Secret, ServiceAccount, ConfigMap, Pod]),
    entry(trust_bundle::CONTROLLER, &[ClusterTrustBundle, Namespace]),
    entry(pod_certificate_cleaner::CONTROLLER, &[PodCertificateRequest]),
    entry(storage_migration::CONTROLLER, &[StorageVersionMigration]),
    entry(storage_version_garbage::CONTROLLER, &[StorageVersion, Lease]),
    entry(podgroup_protection::CONTROLLER, &[PodGroup, Pod]),
    entry(device_taint_eviction::CONTROLLER, &[ResourceClaim, ResourceSlice, DeviceTaintRule, Pod]),
    entry(pool_status::CONTROLLER, &[ResourcePoolStatusRequest, ResourceSlice, ResourceClaim]),
    entry(selinux_warning::CONTROLLER, &[PersistentVolume, PersistentVolumeClaim, CSIDriver, Pod]),
    entry(resourceclaim::CONTROLLER, &[ResourceClaim, ResourceClaimTemplate, Pod]),
    entry(volume_binder::CONTROLLER, &[PersistentVolume, PersistentVolumeClaim, StorageClass]),
    entry(local_volume::CONTROLLER, &[PersistentVolume, PersistentVolumeClaim, StorageClass, CSIStorageCapacity, Node]),
    entry(volume_expander::CONTROLLER, &[PersistentVolume, PersistentVolumeClaim]),
    entry(attach_detach::CONTROLLER, &[VolumeAttachment, CSIDriver, PersistentVolume, PersistentVolumeClaim, Node, Pod]),
    entry(ephemeral_volume::CONTROLLER, &[PersistentVolumeClaim, Pod]),
    entry(volume_protection::CLAIMS, &[PersistentVolumeClaim, Pod]),
    entry(volume_protection::VOLUMES, &[PersistentVolume]),
    entry(volume_protection::ATTRIBUTES_CLASSES, &[VolumeAttributesClass, PersistentVolume, PersistentVolumeClaim]),
];

#[rustfmt::skip]
pub const CLOUD_ENTRIES: &[Entry] = &[
    entry(cloud::node::CONTROLLER, &[Node]),
    entry(cloud::lifecycle::CONTROLLER, &[Node]),
    entry(cloud::service::CONTROLLER, &[Service, IPAddress, Node]),
    entry(cloud::route::CONTROLLER, &[Node]),
];

/// `*` does not include these.
const OFF_BY_DEFAULT: [&str; 3] =
    [bootstrap_token::SIGNER.name, bootstrap_token::CLEANER.name, selinux_warning::CONTROLLER.name];

/// These run only while their gate is on.
const GATED: [(&str, Gate); 7] = [
    (device_taint_eviction::CONTROLLER.name, Gate::DraDeviceTaints),
    (pod_certificate_cleaner::CONTROLLER.name, Gate::PodCertificateRequest),
    (podgroup_protection::CONTROLLER.name, Gate::GenericWorkload),
    (pool_status::CONTROLLER.name, Gate::DraResourcePoolStatus),
    (storage_migration::CONTROLLER.name, Gate::StorageVersionMigrator),
    (storage_version_garbage::CONTROLLER.name, Gate::StorageVersionApi),
    (trust_bundle::CONTROLLER.name, Gate::ClusterTrustBundle),
];

/// Name and alias. As in stock, `--controllers` takes them, but another program runs them.
const CLOUD: [[&str; 2]; 3] = [
    ["service-lb-controller", "service"],
    ["node-route-controller", "route"],
    ["cloud-node-lifecycle-controller", "cloud-node-lifecycle"],
];

/// By name or alias. The cloud controllers are found too.
pub fn find(name: &str) -> Option<&'static Entry> {
    PRESENT.iter().chain(CLOUD_ENTRIES).find(|entry| entry.is_called(name))
}

/// A controller that the registry does not know may look at everything.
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
            find(name)?.missing_gate(features)?.name()
        ))
    };
    list.split(',').filter_map(line).collect()
}

impl Entry {
    /// The gate that keeps the controller from running, if any.
    pub(crate) fn missing_gate(&self, features: Features) -> Option<Gate> {
        GATED
            .into_iter()
            .find_map(|(name, gate)| (name == self.controller.name && !features.is_on(gate)).then_some(gate))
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
        assert_eq!(
            PRESENT.len() + CLOUD.len(),
            52 + 2,
            "stock's, the local provisioner and the node balancer"
        );
        assert!(check("*,route,-service,svm").is_ok());
        assert!(check("route,-nonsense").unwrap_err().contains("nonsense"));
        let lines = [
            "route is skipped: `balsa cloud-controllers` runs it",
            "svm is skipped: it needs --feature-gates=StorageVersionMigrator=true",
        ];
        assert_eq!(skipped("*,route,-service,svm,job", Features::of("StorageVersionMigrator=false")), lines);
        assert!(skipped("*,svm", Features::of("StorageVersionMigrator=true")).is_empty());
    }
}

//! The table of alpha and beta kinds. None is served unless `--runtime-config` asks for it; most need a feature gate too.
//!
//! Each resource is stored in the version that release 0.1 stores, so that its servers can read it during an upgrade.

use super::row::{Words, cluster, namespaced, status};
use super::{Kind, certificate, convert, device, migration, pod_group, pod_group_beta, storage_version};
use crate::table as print;

const CERTIFICATES: &str = "certificates.k8s.io";
const RESOURCE: &str = "resource.k8s.io";
const SCHEDULING: &str = "scheduling.k8s.io";

pub(super) fn rows() -> Vec<Kind> {
    vec![
        trust_bundle("v1beta1"),
        pod_certificate_request("v1beta1"),
        trust_bundle("v1alpha1")
            .deprecated("certificates.k8s.io/v1alpha1 ClusterTrustBundle is deprecated in v1.34+, unavailable in v1.37+")
            .converts(convert::TRUST_BUNDLE),
        pod_group("v1beta1").needs_resource_version().hooks(pod_group_beta::HOOKS).converts(pod_group_beta::CONVERSION),
        workload("v1beta1").needs_resource_version().converts(pod_group_beta::CONVERSION),
        pod_group("v1alpha2").hooks(pod_group::HOOKS),
        workload("v1alpha2"),
        taint_rule("v1beta2"),
        taint_rule("v1alpha3")
            .deprecated("resource.k8s.io/v1alpha3 DeviceTaintRule is deprecated in v1.36+, unavailable in v1.39+")
            .converts(convert::TAINT_RULE),
        cluster(RESOURCE, "v1alpha3", Words("ResourcePoolStatusRequest", "resourcepoolstatusrequests", "resourcepoolstatusrequest"))
            .with_status(const { &[status("ResourcePoolStatusRequest")] })
            .needs_resource_version()
            .hooks(device::pool_status::HOOKS)
            .prints(print::POOL_STATUS_REQUEST),
        cluster("internal.apiserver.k8s.io", "v1alpha1", Words("StorageVersion", "storageversions", "storageversion"))
            .with_status(const { &[status("StorageVersion")] })
            .needs_resource_version()
            .hooks(storage_version::HOOKS)
            .prints(print::STORAGE_VERSION),
        migration("v1beta1"),
    ]
}

fn pod_group(version: &'static str) -> Kind {
    namespaced(SCHEDULING, version, Words("PodGroup", "podgroups", "podgroup"))
        .with_status(const { &[status("PodGroup")] })
        .prints(print::POD_GROUP)
}

fn workload(version: &'static str) -> Kind {
    namespaced(SCHEDULING, version, Words("Workload", "workloads", "workload")).hooks(pod_group::WORKLOAD)
}

pub(super) fn migration(version: &'static str) -> Kind {
    let words = Words("StorageVersionMigration", "storageversionmigrations", "storageversionmigration");
    cluster("storagemigration.k8s.io", version, words)
        .with_status(const { &[status("StorageVersionMigration")] })
        .needs_resource_version()
        .hooks(migration::HOOKS)
        .prints(print::MIGRATION)
}

pub(super) fn pod_certificate_request(version: &'static str) -> Kind {
    namespaced(
        CERTIFICATES,
        version,
        Words("PodCertificateRequest", "podcertificaterequests", "podcertificaterequest"),
    )
    .with_status(const { &[status("PodCertificateRequest")] })
    .needs_resource_version()
    .hooks(certificate::pod_request::HOOKS)
    .prints(print::POD_CERTIFICATE_REQUEST)
}

pub(super) fn trust_bundle(version: &'static str) -> Kind {
    cluster(CERTIFICATES, version, Words("ClusterTrustBundle", "clustertrustbundles", "clustertrustbundle"))
        .needs_resource_version()
        .hooks(certificate::trust_bundle::HOOKS)
        .prints(print::TRUST_BUNDLE)
}

pub(super) fn taint_rule(version: &'static str) -> Kind {
    cluster(RESOURCE, version, Words("DeviceTaintRule", "devicetaintrules", "devicetaintrule"))
        .with_status(const { &[status("DeviceTaintRule")] })
        .counts_generations()
        .hooks(device::taint::RULE)
        .prints(print::TAINT_RULE)
}

//! The built-in kinds that are served only while a feature gate is on.

use balsa_base::flags::kubernetes::Gate;

use super::Kind;

const GATED: [(&str, &str, Gate); 5] = [
    ("certificates.k8s.io", "ClusterTrustBundle", Gate::ClusterTrustBundle),
    ("certificates.k8s.io", "PodCertificateRequest", Gate::PodCertificateRequest),
    ("scheduling.k8s.io", "PodGroup", Gate::GenericWorkload),
    ("scheduling.k8s.io", "Workload", Gate::GenericWorkload),
    ("storagemigration.k8s.io", "StorageVersionMigration", Gate::StorageVersionMigrator),
];

pub(super) fn of(group: &str, kind: &str) -> Option<Gate> {
    GATED.iter().find(|row| (row.0, row.1) == (group, kind)).map(|(.., gate)| *gate)
}

impl Kind {
    /// Returns the feature gate without which this kind is not served.
    pub fn gate(&self) -> Option<Gate> {
        of(&self.group, &self.kind)
    }
}

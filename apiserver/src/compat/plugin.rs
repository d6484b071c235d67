//! The released enum of admission plugins, which `PluginName` succeeds.

use crate::admission::{AdmissionConfig, PluginName};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Plugin {
    AlwaysPullImages,
    CertificateApproval,
    CertificateSigning,
    CertificateSubjectRestriction,
    ClusterTrustBundleAttest,
    DefaultIngressClass,
    DefaultStorageClass,
    DefaultTolerationSeconds,
    DenyServiceExternalIPs,
    ExtendedResourceToleration,
    JobValidation,
    LimitPodHardAntiAffinityTopology,
    LimitRanger,
    MutatingAdmissionPolicy,
    MutatingAdmissionWebhook,
    NamespaceLifecycle,
    NodeRestriction,
    PersistentVolumeClaimResize,
    PodGroupProtection,
    PodGroupWorkloadExists,
    PodSecurity,
    PodTopologyLabels,
    Priority,
    ResourceQuota,
    RuntimeClass,
    ServiceAccount,
    StorageObjectInUseProtection,
    TaintNodesByCondition,
    ValidatingAdmissionPolicy,
    ValidatingAdmissionWebhook,
}

impl AdmissionConfig {
    pub fn runs(&self, plugin: Plugin) -> bool {
        self.is_enabled(plugin.into())
    }
}

impl From<Plugin> for PluginName {
    fn from(plugin: Plugin) -> Self {
        match plugin {
            Plugin::AlwaysPullImages => Self::AlwaysPullImages,
            Plugin::CertificateApproval => Self::CertificateApproval,
            Plugin::CertificateSigning => Self::CertificateSigning,
            Plugin::CertificateSubjectRestriction => Self::CertificateSubjectRestriction,
            Plugin::ClusterTrustBundleAttest => Self::ClusterTrustBundleAttest,
            Plugin::DefaultIngressClass => Self::DefaultIngressClass,
            Plugin::DefaultStorageClass => Self::DefaultStorageClass,
            Plugin::DefaultTolerationSeconds => Self::DefaultTolerationSeconds,
            Plugin::DenyServiceExternalIPs => Self::DenyServiceExternalIPs,
            Plugin::ExtendedResourceToleration => Self::ExtendedResourceToleration,
            Plugin::JobValidation => Self::JobValidation,
            Plugin::LimitPodHardAntiAffinityTopology => Self::LimitPodHardAntiAffinityTopology,
            Plugin::LimitRanger => Self::LimitRanger,
            Plugin::MutatingAdmissionPolicy => Self::MutatingAdmissionPolicy,
            Plugin::MutatingAdmissionWebhook => Self::MutatingAdmissionWebhook,
            Plugin::NamespaceLifecycle => Self::NamespaceLifecycle,
            Plugin::NodeRestriction => Self::NodeRestriction,
            Plugin::PersistentVolumeClaimResize => Self::PersistentVolumeClaimResize,
            Plugin::PodGroupProtection => Self::PodGroupProtection,
            Plugin::PodGroupWorkloadExists => Self::PodGroupWorkloadExists,
            Plugin::PodSecurity => Self::PodSecurity,
            Plugin::PodTopologyLabels => Self::PodTopologyLabels,
            Plugin::Priority => Self::Priority,
            Plugin::ResourceQuota => Self::ResourceQuota,
            Plugin::RuntimeClass => Self::RuntimeClass,
            Plugin::ServiceAccount => Self::ServiceAccount,
            Plugin::StorageObjectInUseProtection => Self::StorageObjectInUseProtection,
            Plugin::TaintNodesByCondition => Self::TaintNodesByCondition,
            Plugin::ValidatingAdmissionPolicy => Self::ValidatingAdmissionPolicy,
            Plugin::ValidatingAdmissionWebhook => Self::ValidatingAdmissionWebhook,
        }
    }
}

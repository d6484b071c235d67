//! The released enums of feature gates. [`Gate`] succeeds both.

use crate::flags::kubernetes::{Features, Gate};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    ApiServerIdentity,
    ClusterTrustBundle,
    DraDeviceTaintRules,
    DraDeviceTaints,
    DraResourcePoolStatus,
    GangScheduling,
    GenericWorkload,
    PodCertificateRequest,
    StorageVersionApi,
    StorageVersionMigrator,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ExtraFeature {
    ConstrainedImpersonation,
    DraGranularStatusAuthorization,
    StrictIpCidrValidation,
    AllowUnsafeMalformedObjectDeletion,
    ClusterTrustBundleProjection,
    HpaScaleToZero,
    PersistentVolumeClaimUnusedSinceTime,
}

impl Feature {
    /// The name in `--feature-gates`.
    pub fn name(self) -> &'static str {
        Gate::from(self).name()
    }
}

impl Features {
    pub fn has(self, feature: Feature) -> bool {
        self.is_on(feature.into())
    }

    pub fn has_extra(self, feature: ExtraFeature) -> bool {
        self.is_on(feature.into())
    }
}

impl From<Feature> for Gate {
    fn from(feature: Feature) -> Self {
        match feature {
            Feature::ApiServerIdentity => Self::ApiServerIdentity,
            Feature::ClusterTrustBundle => Self::ClusterTrustBundle,
            Feature::DraDeviceTaintRules => Self::DraDeviceTaintRules,
            Feature::DraDeviceTaints => Self::DraDeviceTaints,
            Feature::DraResourcePoolStatus => Self::DraResourcePoolStatus,
            Feature::GangScheduling => Self::GangScheduling,
            Feature::GenericWorkload => Self::GenericWorkload,
            Feature::PodCertificateRequest => Self::PodCertificateRequest,
            Feature::StorageVersionApi => Self::StorageVersionApi,
            Feature::StorageVersionMigrator => Self::StorageVersionMigrator,
        }
    }
}

impl From<ExtraFeature> for Gate {
    fn from(feature: ExtraFeature) -> Self {
        match feature {
            ExtraFeature::ConstrainedImpersonation => Self::ConstrainedImpersonation,
            ExtraFeature::DraGranularStatusAuthorization => Self::DraGranularStatusAuthorization,
            ExtraFeature::StrictIpCidrValidation => Self::StrictIpCidrValidation,
            ExtraFeature::AllowUnsafeMalformedObjectDeletion => Self::AllowUnsafeMalformedObjectDeletion,
            ExtraFeature::ClusterTrustBundleProjection => Self::ClusterTrustBundleProjection,
            ExtraFeature::HpaScaleToZero => Self::HpaScaleToZero,
            ExtraFeature::PersistentVolumeClaimUnusedSinceTime => Self::PersistentVolumeClaimUnusedSinceTime,
        }
    }
}

impl TryFrom<Gate> for Feature {
    type Error = Gate;

    fn try_from(gate: Gate) -> Result<Self, Gate> {
        let released = [
            Self::ApiServerIdentity,
            Self::ClusterTrustBundle,
            Self::DraDeviceTaintRules,
            Self::DraDeviceTaints,
            Self::DraResourcePoolStatus,
            Self::GangScheduling,
            Self::GenericWorkload,
            Self::PodCertificateRequest,
            Self::StorageVersionApi,
            Self::StorageVersionMigrator,
        ];
        released.into_iter().find(|feature| Gate::from(*feature) == gate).ok_or(gate)
    }
}

// It was released with these traits, which the library's lock does not imply.
impl std::panic::UnwindSafe for crate::metrics::instrument::Histogram {}
impl std::panic::RefUnwindSafe for crate::metrics::instrument::Histogram {}

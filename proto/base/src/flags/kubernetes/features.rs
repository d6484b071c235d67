//! The feature gates that switch something here, with stock's defaults and dependencies.
//!
//! In: the text of `--feature-gates`. Out: [`Features`], which a component asks whether a gate is on.

use super::super::gates;

/// A gate that takes both values. Callers may match this enum exhaustively, so new gates go into [`ExtraFeature`].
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

/// A further gate that takes both values. Unlike [`Feature`], this enum can grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ExtraFeature {
    ConstrainedImpersonation,
    DraGranularStatusAuthorization,
    StrictIpCidrValidation,
}

/// Each gate with its name and its default.
const SWITCHES: &[(Feature, &str, bool)] = &[
    (Feature::ApiServerIdentity, "APIServerIdentity", true),
    (Feature::ClusterTrustBundle, "ClusterTrustBundle", false),
    (Feature::DraDeviceTaintRules, "DRADeviceTaintRules", false),
    (Feature::DraDeviceTaints, "DRADeviceTaints", true),
    (Feature::DraResourcePoolStatus, "DRAResourcePoolStatus", false),
    (Feature::GangScheduling, "GangScheduling", false),
    (Feature::GenericWorkload, "GenericWorkload", false),
    (Feature::PodCertificateRequest, "PodCertificateRequest", false),
    (Feature::StorageVersionApi, "StorageVersionAPI", false),
    (Feature::StorageVersionMigrator, "StorageVersionMigrator", false),
];

const EXTRA_SWITCHES: &[(ExtraFeature, &str, bool)] = &[
    (ExtraFeature::ConstrainedImpersonation, "ConstrainedImpersonation", true),
    (ExtraFeature::DraGranularStatusAuthorization, "DRAResourceClaimGranularStatusAuthorization", true),
    (ExtraFeature::StrictIpCidrValidation, "StrictIPCIDRValidation", true),
];

/// The first gate of a pair can be on only while the second is.
const DEPENDENCIES: &[(Feature, Feature)] = &[
    (Feature::DraDeviceTaintRules, Feature::DraDeviceTaints),
    (Feature::GangScheduling, Feature::GenericWorkload),
    (Feature::StorageVersionApi, Feature::ApiServerIdentity),
];

impl Feature {
    /// The name in `--feature-gates`.
    pub fn name(self) -> &'static str {
        SWITCHES.iter().find(|(feature, ..)| *feature == self).expect("every feature has a row").1
    }

    fn bit(self) -> u64 {
        1 << self as u32
    }
}

impl ExtraFeature {
    fn bit(self) -> u64 {
        1 << (SWITCHES.len() + self as usize)
    }
}

/// The bit in [`Features`], the name and the default of every gate.
pub(super) fn switches() -> impl Iterator<Item = (u64, &'static str, bool)> {
    let extra = EXTRA_SWITCHES.iter().map(|&(feature, name, default)| (feature.bit(), name, default));
    SWITCHES.iter().map(|&(feature, name, default)| (feature.bit(), name, default)).chain(extra)
}

/// The gates that are on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Features(u64);

impl Default for Features {
    fn default() -> Features {
        Features::of("")
    }
}

impl Features {
    /// Reads a text that [`super::gates::parse`] has passed. Gates that it does not name have their defaults.
    pub fn of(text: &str) -> Features {
        let on = switches().filter(|(_, name, default)| gates::value(text, name).unwrap_or(*default));
        Features(on.map(|(bit, ..)| bit).sum())
    }

    pub fn has(self, feature: Feature) -> bool {
        self.0 & feature.bit() != 0
    }

    pub fn has_extra(self, feature: ExtraFeature) -> bool {
        self.0 & feature.bit() != 0
    }

    /// One complaint for each gate that is on without the gate that it depends on.
    pub(super) fn unmet_dependencies(self) -> Vec<String> {
        let unmet = DEPENDENCIES.iter().filter(|(feature, needed)| self.has(*feature) && !self.has(*needed));
        let complaint = |(feature, needed): &(Feature, Feature)| {
            format!("{}=true depends on a gate that is off: add {}=true", feature.name(), needed.name())
        };
        unmet.map(complaint).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::super::gates::parse;
    use super::{Feature, Features};

    #[test]
    fn a_gate_has_its_default_or_the_last_value_given() {
        let defaults = Features::default();
        assert!(defaults.has(Feature::DraDeviceTaints) && !defaults.has(Feature::GenericWorkload));
        let text = parse("GenericWorkload=false,DRADeviceTaints=false,kube:GenericWorkload=true").unwrap();
        let given = Features::of(&text);
        assert!(!given.has(Feature::DraDeviceTaints) && given.has(Feature::GenericWorkload));
    }

    #[test]
    fn a_gate_is_refused_without_the_gate_that_it_depends_on() {
        let refusal = "GangScheduling=true depends on a gate that is off: add GenericWorkload=true";
        assert_eq!(parse("GangScheduling=true"), Err(refusal.to_owned()));
    }
}

//! The feature gates that switch something here, with stock's defaults and dependencies.
//!
//! In: the text of `--feature-gates`. Out: [`Features`], which a component asks whether a gate is on.

use super::super::gates;

/// A gate that takes both values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    ApiServerIdentity,
    ClusterTrustBundle,
    ConstrainedImpersonation,
    DraDeviceTaintRules,
    DraDeviceTaints,
    DraResourcePoolStatus,
    GangScheduling,
    GenericWorkload,
    PodCertificateRequest,
    StrictIpCidrValidation,
    StorageVersionApi,
    StorageVersionMigrator,
    DraGranularStatusAuthorization,
}

/// Each gate with its name and its default.
pub(super) const SWITCHES: &[(Feature, &str, bool)] = &[
    (Feature::ApiServerIdentity, "APIServerIdentity", true),
    (Feature::ClusterTrustBundle, "ClusterTrustBundle", false),
    (Feature::ConstrainedImpersonation, "ConstrainedImpersonation", true),
    (Feature::DraDeviceTaintRules, "DRADeviceTaintRules", false),
    (Feature::DraDeviceTaints, "DRADeviceTaints", true),
    (Feature::DraGranularStatusAuthorization, "DRAResourceClaimGranularStatusAuthorization", true),
    (Feature::DraResourcePoolStatus, "DRAResourcePoolStatus", false),
    (Feature::GangScheduling, "GangScheduling", false),
    (Feature::GenericWorkload, "GenericWorkload", false),
    (Feature::PodCertificateRequest, "PodCertificateRequest", false),
    (Feature::StorageVersionApi, "StorageVersionAPI", false),
    (Feature::StorageVersionMigrator, "StorageVersionMigrator", false),
    (Feature::StrictIpCidrValidation, "StrictIPCIDRValidation", true),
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
        let on = SWITCHES.iter().filter(|(_, name, default)| gates::value(text, name).unwrap_or(*default));
        Features(on.map(|(feature, ..)| feature.bit()).sum())
    }

    pub fn has(self, feature: Feature) -> bool {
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

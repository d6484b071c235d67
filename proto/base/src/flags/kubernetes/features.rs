//! The feature gates that switch something here, with stock's defaults and dependencies.
//!
//! In: the text of `--feature-gates`. Out: [`Features`], which a component asks whether a gate is on.

use std::sync::LazyLock;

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
    AllowUnsafeMalformedObjectDeletion,
    ClusterTrustBundleProjection,
    HpaScaleToZero,
    PersistentVolumeClaimUnusedSinceTime,
}

/// `gates.txt` has the defaults.
const SWITCHES: &[(Feature, &str)] = &[
    (Feature::ApiServerIdentity, "APIServerIdentity"),
    (Feature::ClusterTrustBundle, "ClusterTrustBundle"),
    (Feature::DraDeviceTaintRules, "DRADeviceTaintRules"),
    (Feature::DraDeviceTaints, "DRADeviceTaints"),
    (Feature::DraResourcePoolStatus, "DRAResourcePoolStatus"),
    (Feature::GangScheduling, "GangScheduling"),
    (Feature::GenericWorkload, "GenericWorkload"),
    (Feature::PodCertificateRequest, "PodCertificateRequest"),
    (Feature::StorageVersionApi, "StorageVersionAPI"),
    (Feature::StorageVersionMigrator, "StorageVersionMigrator"),
];

const EXTRA_SWITCHES: &[(ExtraFeature, &str)] = &[
    (ExtraFeature::ConstrainedImpersonation, "ConstrainedImpersonation"),
    (ExtraFeature::DraGranularStatusAuthorization, "DRAResourceClaimGranularStatusAuthorization"),
    (ExtraFeature::StrictIpCidrValidation, "StrictIPCIDRValidation"),
    (ExtraFeature::AllowUnsafeMalformedObjectDeletion, "AllowUnsafeMalformedObjectDeletion"),
    (ExtraFeature::ClusterTrustBundleProjection, "ClusterTrustBundleProjection"),
    (ExtraFeature::HpaScaleToZero, "HPAScaleToZero"),
    (ExtraFeature::PersistentVolumeClaimUnusedSinceTime, "PersistentVolumeClaimUnusedSinceTime"),
];

/// The first gate of a pair can be on only while the second is. Without a value, it goes off with the second.
const DEPENDENCIES: &[(&str, &str)] = &[
    ("ClusterTrustBundleProjection", "ClusterTrustBundle"),
    ("DRADeviceTaintRules", "DRADeviceTaints"),
    ("GangScheduling", "GenericWorkload"),
    ("StorageVersionAPI", "APIServerIdentity"),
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

/// The name and the state of each gate in `gates.txt`.
pub(super) fn states() -> impl Iterator<Item = (&'static str, &'static str)> {
    include_str!("gates.txt")
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split_once(' '))
}

/// The bit in [`Features`] and the name of each gate that takes both values.
fn switches() -> impl Iterator<Item = (u64, &'static str)> {
    let extra = EXTRA_SWITCHES.iter().map(|&(feature, name)| (feature.bit(), name));
    SWITCHES.iter().map(|&(feature, name)| (feature.bit(), name)).chain(extra)
}

fn is_on(text: &str, name: &str) -> bool {
    gates::value(text, name).unwrap_or_else(|| {
        states().any(|row| row == (name, "default-on"))
            && DEPENDENCIES.iter().all(|(gate, needed)| *gate != name || is_on(text, needed))
    })
}

/// One complaint for each gate that is on without the gate that it depends on.
pub(super) fn unmet_dependencies(text: &str) -> Vec<String> {
    let unmet = DEPENDENCIES.iter().filter(|(gate, needed)| is_on(text, gate) && !is_on(text, needed));
    unmet
        .map(|(gate, needed)| format!("{gate}=true depends on a gate that is off: add {needed}=true"))
        .collect()
}

/// The gates that are on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Features(u64);

impl Default for Features {
    fn default() -> Features {
        static DEFAULT: LazyLock<Features> = LazyLock::new(|| Features::of(""));
        *DEFAULT
    }
}

impl Features {
    /// Reads a text that [`super::gates::parse`] has passed. Gates that it does not name have their defaults.
    pub fn of(text: &str) -> Features {
        for (name, _) in
            states().filter(|(name, state)| *state == "kept-on" && gates::value(text, name) == Some(false))
        {
            tracing::warn!(
                "--feature-gates={name}=false has no effect, because the feature is always enabled: remove it"
            );
        }
        Features(switches().filter(|(_, name)| is_on(text, name)).map(|(bit, _)| bit).sum())
    }

    pub fn has(self, feature: Feature) -> bool {
        self.0 & feature.bit() != 0
    }

    pub fn has_extra(self, feature: ExtraFeature) -> bool {
        self.0 & feature.bit() != 0
    }
}

#[cfg(test)]
mod tests {
    use super::super::gates::parse;
    use super::{Feature, Features, states, switches};

    #[test]
    fn each_gate_with_a_default_switches_something() {
        let mut known: Vec<_> = switches().map(|(_, name)| name).collect();
        known.sort_unstable();
        let listed = states().filter(|(_, state)| state.starts_with("default-"));
        assert_eq!(known, listed.map(|(name, _)| name).collect::<Vec<_>>());
    }

    #[test]
    fn a_gate_without_a_value_follows_the_gate_that_it_depends_on() {
        assert!(!Features::of(&parse("DRADeviceTaints=false").unwrap()).has(Feature::DraDeviceTaintRules));
        assert!(Features::of("GenericWorkload=true").has(Feature::GangScheduling));
    }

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

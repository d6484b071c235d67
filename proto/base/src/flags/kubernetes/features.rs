//! The feature gates that switch something here, with stock's defaults and dependencies.
//!
//! In: the text of `--feature-gates`. Out: [`Features`], which a component asks whether a gate is on.

use std::sync::LazyLock;

use super::super::gates;

/// A gate that takes both values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Gate {
    AllowUnsafeMalformedObjectDeletion,
    ApiServerIdentity,
    ClusterTrustBundle,
    ClusterTrustBundleProjection,
    ConstrainedImpersonation,
    DraDeviceTaintRules,
    DraDeviceTaints,
    DraGranularStatusAuthorization,
    DraResourcePoolStatus,
    GangScheduling,
    GenericWorkload,
    HpaScaleToZero,
    PersistentVolumeClaimUnusedSinceTime,
    PodCertificateRequest,
    StorageVersionApi,
    StorageVersionMigrator,
    StrictIpCidrValidation,
    ComponentFlagz,
    ComponentStatusz,
    ContainerCheckpoint,
    ContainerRestartRules,
    TerminatingReplicas,
    PodLevelResize,
    KubeletInUserNamespace,
    MatchLabelKeysInPodTopologySpread,
    MaxUnavailableStatefulSet,
    PodLevelResources,
    PodsApi,
    ResourceHealthStatus,
    ResourceHealthStatusMessage,
    RestartAllContainers,
    VolumeLimitScaling,
}

/// `gates.txt` has the defaults.
const SWITCHES: &[(Gate, &str)] = &[
    (Gate::AllowUnsafeMalformedObjectDeletion, "AllowUnsafeMalformedObjectDeletion"),
    (Gate::ApiServerIdentity, "APIServerIdentity"),
    (Gate::ClusterTrustBundle, "ClusterTrustBundle"),
    (Gate::ClusterTrustBundleProjection, "ClusterTrustBundleProjection"),
    (Gate::ConstrainedImpersonation, "ConstrainedImpersonation"),
    (Gate::DraDeviceTaintRules, "DRADeviceTaintRules"),
    (Gate::DraDeviceTaints, "DRADeviceTaints"),
    (Gate::DraGranularStatusAuthorization, "DRAResourceClaimGranularStatusAuthorization"),
    (Gate::DraResourcePoolStatus, "DRAResourcePoolStatus"),
    (Gate::GangScheduling, "GangScheduling"),
    (Gate::GenericWorkload, "GenericWorkload"),
    (Gate::HpaScaleToZero, "HPAScaleToZero"),
    (Gate::PersistentVolumeClaimUnusedSinceTime, "PersistentVolumeClaimUnusedSinceTime"),
    (Gate::PodCertificateRequest, "PodCertificateRequest"),
    (Gate::StorageVersionApi, "StorageVersionAPI"),
    (Gate::StorageVersionMigrator, "StorageVersionMigrator"),
    (Gate::StrictIpCidrValidation, "StrictIPCIDRValidation"),
    (Gate::ComponentFlagz, "ComponentFlagz"),
    (Gate::ComponentStatusz, "ComponentStatusz"),
    (Gate::ContainerCheckpoint, "ContainerCheckpoint"),
    (Gate::ContainerRestartRules, "ContainerRestartRules"),
    (Gate::TerminatingReplicas, "DeploymentReplicaSetTerminatingReplicas"),
    (Gate::PodLevelResize, "InPlacePodLevelResourcesVerticalScaling"),
    (Gate::KubeletInUserNamespace, "KubeletInUserNamespace"),
    (Gate::MatchLabelKeysInPodTopologySpread, "MatchLabelKeysInPodTopologySpread"),
    (Gate::MaxUnavailableStatefulSet, "MaxUnavailableStatefulSet"),
    (Gate::PodLevelResources, "PodLevelResources"),
    (Gate::PodsApi, "PodsAPI"),
    (Gate::ResourceHealthStatus, "ResourceHealthStatus"),
    (Gate::ResourceHealthStatusMessage, "ResourceHealthStatusMessage"),
    (Gate::RestartAllContainers, "RestartAllContainersOnContainerExits"),
    (Gate::VolumeLimitScaling, "VolumeLimitScaling"),
];

/// The first gate of a pair can be on only while the second is. Without a value, it goes off with the second.
const DEPENDENCIES: &[(&str, &str)] = &[
    ("ClusterTrustBundleProjection", "ClusterTrustBundle"),
    ("DRADeviceTaintRules", "DRADeviceTaints"),
    ("GangScheduling", "GenericWorkload"),
    ("StorageVersionAPI", "APIServerIdentity"),
];

impl Gate {
    /// The name in `--feature-gates`.
    pub fn name(self) -> &'static str {
        SWITCHES.iter().find(|(feature, ..)| *feature == self).expect("every feature has a row").1
    }

    fn bit(self) -> u64 {
        1 << self as u32
    }
}

/// The name and the state of each gate in `gates.txt`.
pub(super) fn states() -> impl Iterator<Item = (&'static str, &'static str)> {
    include_str!("gates.txt")
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split_once(' '))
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
        Features(SWITCHES.iter().filter(|(_, name)| is_on(text, name)).map(|(gate, _)| gate.bit()).sum())
    }

    pub fn is_on(self, gate: Gate) -> bool {
        self.0 & gate.bit() != 0
    }
}

#[cfg(test)]
mod tests {
    use super::super::gates::parse;
    use super::{Features, Gate, SWITCHES, states};

    #[test]
    fn each_gate_with_a_default_switches_something() {
        let mut known: Vec<_> = SWITCHES.iter().map(|(_, name)| *name).collect();
        known.sort_unstable();
        let listed = states().filter(|(_, state)| state.starts_with("default-"));
        assert_eq!(known, listed.map(|(name, _)| name).collect::<Vec<_>>());
    }

    #[test]
    fn a_gate_without_a_value_follows_the_gate_that_it_depends_on() {
        assert!(!Features::of(&parse("DRADeviceTaints=false").unwrap()).is_on(Gate::DraDeviceTaintRules));
        assert!(Features::of("GenericWorkload=true").is_on(Gate::GangScheduling));
    }

    #[test]
    fn a_gate_has_its_default_or_the_last_value_given() {
        let defaults = Features::default();
        assert!(defaults.is_on(Gate::DraDeviceTaints) && !defaults.is_on(Gate::GenericWorkload));
        let text = parse("GenericWorkload=false,DRADeviceTaints=false,kube:GenericWorkload=true").unwrap();
        let given = Features::of(&text);
        assert!(!given.is_on(Gate::DraDeviceTaints) && given.is_on(Gate::GenericWorkload));
    }

    #[test]
    fn a_gate_is_refused_without_the_gate_that_it_depends_on() {
        let refusal = "GangScheduling=true depends on a gate that is off: add GenericWorkload=true";
        assert_eq!(parse("GangScheduling=true"), Err(refusal.to_owned()));
    }
}

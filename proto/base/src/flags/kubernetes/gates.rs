//! `--feature-gates` of kube-apiserver, kube-controller-manager, kube-scheduler and the kubelet, which share one list.
//! Source: the feature gates of Kubernetes 1.36.

use std::sync::LazyLock;

use super::super::gates::{self, Gate, gate};
use super::features::{Features, switches};

/// Stock takes no other value than true.
const LOCKED_ON: &str = "\
    APIServerTracing AggregatedDiscoveryRemoveBetaType AnonymousAuthConfigurableEndpoints AnyVolumeDataSource \
    AuthorizeNodeWithSelectors AuthorizeWithSelectors BtreeWatchCache CPUManagerPolicyOptions CRDValidationRatcheting \
    CSIServiceAccountTokenSecrets ConsistentListFromCache CustomResourceFieldSelectors DRAAdminAccess \
    DeclarativeValidation DisableAllocatorDualWrite DisableNodeKubeProxyVersion DynamicResourceAllocation \
    ExecProbeTimeout ExternalServiceAccountTokenSigner ImageMaximumGCAge ImageVolume InPlacePodVerticalScaling \
    JobBackoffLimitPerIndex JobManagedBy JobPodReplacementPolicy JobSuccessPolicy KubeletCgroupDriverFromCRI \
    KubeletFineGrainedAuthz KubeletPSI KubeletPodResourcesDynamicResources KubeletPodResourcesGet KubeletTracing \
    LogarithmicScaleDown MatchLabelKeysInPodAffinity MultiCIDRServiceAllocator MutableCSINodeAllocatableCount \
    NFTablesProxyMode NodeInclusionPolicyInPodTopologySpread NodeLogQuery NodeSwap OrderedNamespaceDeletion \
    PodLifecycleSleepAction PodLifecycleSleepActionAllowZero PodObservedGenerationTracking PodSchedulingReadiness \
    PreferSameTrafficDistribution ProcMountType RecoverVolumeExpansionFailure RecursiveReadOnlyMounts \
    RelaxedDNSSearchValidation RelaxedEnvironmentVariableValidation ResilientWatchCacheInitialization RetryGenerateName \
    SELinuxChangePolicy SELinuxMountReadWriteOncePod SchedulerQueueingHints SeparateTaintEvictionController \
    ServiceAccountTokenJTI ServiceAccountTokenNodeBinding ServiceAccountTokenNodeBindingValidation \
    ServiceAccountTokenPodNodeInfo SidecarContainers StreamingCollectionEncodingToJSON \
    StreamingCollectionEncodingToProtobuf StructuredAuthenticationConfiguration SupplementalGroupsPolicy SystemdWatchdog \
    TopologyManagerPolicyOptions UserNamespacesSupport VolumeAttributesClass WinDSR WinOverlay";

/// Stock takes no other value than false.
const LOCKED_OFF: &str = "\
    AllowOverwriteTerminationGracePeriodSeconds GitRepoVolumeDriver SeparateCacheWatchRPC";

/// Features that can be switched off in stock, and are always on here.
const PRESENT: &str = "\
    DRAConsumableCapacity DRADeviceBindingConditions DRAExtendedResource DRAPartitionableDevices DRAPrioritizedList \
    APIResponseCompression AllowServiceExternalIPs AuthorizePodWebsocketUpgradeCreatePermission CPUCFSQuotaPeriod \
    EnvFiles ExtendWebSocketsToKubelet HPAConfigurableTolerance ListFromCacheSnapshot MutablePodResourcesForSuspendedJobs \
    MutableSchedulingDirectivesForSuspendedJobs OpenAPIEnums PodDeletionCost PodReadyToStartContainersCondition \
    MutatingAdmissionPolicy PodTopologyLabelsAdmission RelaxedServiceNameValidation ServiceAccountNodeAudienceRestriction \
    ServiceCIDRStatusFieldWiping StorageNamespaceIndex StorageVersionHash UnauthenticatedHTTP2DOSMitigation WatchList";

/// Features that are not here.
const ABSENT: &str = "\
    AllowDNSOnlyNodeCSR AllowInsecureKubeletCertificateSigningRequests AllowParsingUserUIDFromCertAuth \
    AllowUnsafeMalformedObjectDeletion CBORServingAndStorage CPUManagerPolicyAlphaOptions CPUManagerPolicyBetaOptions \
    CRDObservedGenerationTracking CRIListStreaming CSIVolumeHealth ChangeContainerStatusOnKubeletRestart \
    CloudControllerManagerWatchBasedRoutesReconciliation CloudControllerManagerWebhook ClusterTrustBundleProjection \
    ComponentFlagz ComponentStatusz ContainerCheckpoint ContainerRestartRules \
    ContainerStopSignals ControllerManagerReleaseLeaderElectionLockOnExit CoordinatedLeaderElection \
    CrossNamespaceVolumeDataSource \
    DRAListTypeAttributes DRANodeAllocatableResources \
    DRAResourceClaimDeviceStatus DRAWorkloadResourceClaims \
    DeploymentReplicaSetTerminatingReplicas DisableCPUQuotaWithExclusiveCPUs EventedPLEG GracefulNodeShutdown \
    GracefulNodeShutdownBasedOnPodPriority HPAScaleToZero HostnameOverride ImageVolumeWithDigest \
    InPlacePodLevelResourcesVerticalScaling InPlacePodVerticalScalingExclusiveCPUs \
    InPlacePodVerticalScalingExclusiveMemory InPlacePodVerticalScalingInitContainers KMSv1 KubeletCrashLoopBackOffMax \
    KubeletEnsureSecretPulledImages KubeletInUserNamespace KubeletSeparateDiskGC \
    KubeletServiceAccountTokenForCredentialProviders LocalStorageCapacityIsolationFSQuotaMonitoring LoggingAlphaOptions \
    ManifestBasedAdmissionControlConfig MatchLabelKeysInPodTopologySpread MatchLabelKeysInPodTopologySpreadSelectorMerge \
    MaxUnavailableStatefulSet MemoryQoS MutablePVNodeAffinity NativeHistograms NodeDeclaredFeatures \
    PersistentVolumeClaimUnusedSinceTime PodAndContainerStatsFromCRI PodLevelResourceManagers PodLevelResources \
    PodLogsQuerySplitStreams PodsAPI PortForwardWebsockets QOSReserved ReduceDefaultCrashLoopBackOffDecay \
    ReloadKubeletClientCAFile ReloadKubeletServerCertificateFile RemoteRequestHeaderUID ResourceHealthStatus \
    ResourceHealthStatusMessage RestartAllContainersOnContainerExits RotateKubeletServerCertificate \
    RuntimeClassInImageCriAPI SELinuxMount ShardedListAndWatch StorageCapacityScoring \
    StructuredAuthenticationConfigurationEgressSelector StructuredAuthenticationConfigurationJWKSMetrics \
    TaintTolerationComparisonOperators TokenRequestServiceAccountUIDValidation TopologyAwareWorkloadScheduling \
    TopologyManagerPolicyAlphaOptions TopologyManagerPolicyBetaOptions TranslateStreamCloseWebsocketRequests \
    UnknownVersionInteroperabilityProxy UserNamespacesHostNetworkSupport VolumeLimitScaling WindowsCPUAndMemoryAffinity \
    WindowsGracefulNodeShutdown WindowsHostNetwork WorkloadAwarePreemption WorkloadWithJob";

/// How stock does something inside; nobody can tell from outside which value it has.
const INSIDE: &str = "\
    APIServingWithRoutine ClearingNominatedNodeNameAfterBinding ConcurrentWatchObjectDecode ContextualLogging \
    DRASchedulerFilterTimeout DeclarativeValidationBeta DeclarativeValidationTakeover DetectCacheInconsistency \
    KubeletPodResourcesListUseActivePods KubeletRegistrationGetOnExistsOnly LoggingBetaOptions \
    NominatedNodeNameForExpectation OpportunisticBatching PLEGOnDemandRelist PreventStaticPodAPIReferences \
    SchedulerAsyncAPICalls SchedulerAsyncPreemption SchedulerPopFromBackoffQ SizeBasedListCostEstimate \
    StaleControllerConsistencyDaemonSet StaleControllerConsistencyJob StaleControllerConsistencyReplicaSet \
    StaleControllerConsistencyStatefulSet StatefulSetSemanticRevisionComparison WatchCacheInitializationPostStartHook";

static GATES: LazyLock<Vec<Gate>> = LazyLock::new(|| {
    let all = [
        ("AllAlpha AllBeta", Some(false), "enable each gate by name"),
        (LOCKED_ON, Some(true), "the feature is locked to true"),
        (LOCKED_OFF, Some(false), "the feature is locked to false"),
        (PRESENT, Some(true), "the feature is always enabled"),
        (ABSENT, Some(false), "Balsa cannot enable this gate; remove it"),
        (INSIDE, None, ""),
    ];
    let gates = |(names, value, why): (&'static str, Option<bool>, &'static str)| {
        names.split_whitespace().map(move |name| gate(name, value, why))
    };
    let switches = switches().map(|(_, name, _)| gate(name, None, ""));
    all.into_iter().flat_map(gates).chain(switches).collect()
});

/// For clap. As in stock, gates may name their component, of which there is one: `kube:WatchList=true`.
pub fn parse(text: &str) -> Result<String, String> {
    let bare = |part: &str| part.trim().trim_start_matches("kube:").to_owned();
    let text: Vec<String> = text.split(',').map(bare).collect();
    let text = gates::parse(&text.join(","), &GATES)?;
    let unmet = Features::of(&text).unmet_dependencies();
    if unmet.is_empty() { Ok(text) } else { Err(unmet.join("; ")) }
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn gates_are_taken_at_the_value_that_they_have() {
        assert!(
            parse("SidecarContainers=true,kube:WatchList=true,MemoryQoS=false,OpportunisticBatching=0")
                .is_ok()
        );
        assert_eq!(
            parse("SidecarContainers=false,MemoryQoS=true,Nonsense=true,WatchList"),
            Err("SidecarContainers=false is not supported: the feature is locked to true; \
                 MemoryQoS=true is not supported: Balsa cannot enable this gate; remove it; \
                 unrecognized feature gate: Nonsense; missing bool value for WatchList"
                .to_owned())
        );
    }
}

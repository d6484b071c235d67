upstream-fails:
  They need a binary of the previous etcd release:
    - e2e.TestClusterUpgradeAfterPromotingMembers
    - e2e.TestDowngradeCancellationAfterDowngrading1InClusterOf3
    - e2e.TestDowngradeCancellationAfterDowngrading2InClusterOf3
    - e2e.TestDowngradeCancellationRightAfterEnablingClusterOf1
    - e2e.TestDowngradeCancellationRightAfterEnablingClusterOf3
    - e2e.TestDowngradeCancellationWithoutEnablingClusterOf1
    - e2e.TestDowngradeCancellationWithoutEnablingClusterOf3
    - e2e.TestDowngradeUpgrade2InClusterOf3
    - e2e.TestDowngradeUpgradeClusterOf1
    - e2e.TestDowngradeUpgradeClusterOf1WithSnapshot
    - e2e.TestDowngradeUpgradeClusterOf3
    - e2e.TestDowngradeUpgradeClusterOf3WithSnapshot
    - e2e.TestMixVersionsSnapshotByAddingMember
    - e2e.TestMixVersionsSnapshotByMockingPartition
    - e2e.TestReleaseUpgrade
    - e2e.TestReleaseUpgradeWithRestart
    - e2e.TestV2DeprecationSnapshotMatches
    - e2e.TestV2DeprecationSnapshotRecover
  Its sample file is not part of the Go module:
    - e2e.TestEtcdExampleConfig
  It does not wait for its server to exit, so the check for leaked goroutines fails when it runs alone:
    - e2e.TestEtcdUnixPeers
internals:
  They need etcd's failpoints:
    - e2e.TestDefragNoSpace
    - e2e.TestFailoverOnDefrag
    - e2e.TestIssue20271
    - e2e.TestLeaseRevokeDuringRenew
    - e2e.TestLeaseRevoke_ClientSwitchToOtherMember
    - e2e.TestLeaseRevoke_IgnoreOldLeader
    - e2e.TestRecoverSnapshotBackend
    - e2e.TestReproduce17780
    - e2e.TestReproduce19406
    - e2e.TestResumeCompactionOnTombstone
    - e2e.TestSnapDBDirSyncErrorRecovery
    - e2e.TestSnapDBReceiveCrashWindow
  They read or write etcd's data files, or set their options:
    - e2e.TestBootstrapDefragFlag
    - e2e.TestBreakConsistentIndexNewerThanSnapshot
    - e2e.TestCompactHashCheckDetectCorruption
    - e2e.TestCompactHashCheckDetectCorruptionInterrupt
    - e2e.TestCompactHashCheckDetectCorruptionInterruptWithFeatureGate
    - e2e.TestCompactHashCheckDetectCorruptionWithFeatureGate
    - e2e.TestCtlV3DefragOffline
    - e2e.TestCtlV3SnapshotVersion
    - e2e.TestEtcdCorruptHash
    - e2e.TestEtcdDeprecatedFlags
    - e2e.TestEtctlutlMigrate
    - e2e.TestForceNewCluster_BackendConsistentIndexAheadOfWAL
    - e2e.TestForceNewCluster_MemberCount
    - e2e.TestHTTPLivezReadyzHandler/corrupt
    - e2e.TestPeriodicCheckDetectsCorruption
    - e2e.TestRestoreCompactionRevBump
  They wait for a line of etcd's log:
    - e2e.TestConnectionRejectMessage
    - e2e.TestEtcdListenMetricsURLsWithMissingClientTLSInfo
    - e2e.TestEtcdPeerCNAuth
    - e2e.TestEtcdPeerLocalAddr
    - e2e.TestEtcdPeerMultiCNAuth
    - e2e.TestEtcdPeerNameAuth
    - e2e.TestSnapshotCatchupEntriesFlag
    - e2e.TestV2DeprecationEnforceDefaultValue
    - e2e.TestV2DeprecationNotYet
    - e2e.TestWarningApplyDuration
  They run the proxies that etcd's binary also contains:
    - e2e.TestGateway
    - e2e.TestGrpcProxyAutoSync
    - e2e.TestGrpcProxyTLSVersions
  They block one member's peer port, which partitions etcd's transport and not Balsa's:
    - e2e.TestHTTPHealthHandler/network_partitioned
    - e2e.TestHTTPLivezReadyzHandler/network_partitioned
  It lists the metrics of Go, bbolt and the v2 store:
    - e2e.TestNoMetricsMissing

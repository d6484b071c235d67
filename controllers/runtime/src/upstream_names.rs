//! Lists upstream's names for each controller, which RBAC rules, dashboards and flags depend on.

/// An empty name means that upstream has none.
pub struct UpstreamNames {
    pub alias: &'static str,
    pub account: &'static str,
    pub queue: &'static str,
    pub workers_flag: &'static str,
}

/// The controller, then the fields of [`UpstreamNames`].
#[rustfmt::skip]
const ROWS: &[[&str; 5]] = &[
    ["deployment-controller", "deployment", "deployment-controller", "deployment", "concurrent-deployment-syncs"],
    ["replicaset-controller", "replicaset", "replicaset-controller", "replicaset", "concurrent-replicaset-syncs"],
    ["replicationcontroller-controller", "replicationcontroller", "replication-controller", "replicationmanager", "concurrent-rc-syncs"],
    ["daemonset-controller", "daemonset", "daemon-set-controller", "daemonset", "concurrent-daemonset-syncs"],
    ["statefulset-controller", "statefulset", "statefulset-controller", "statefulset", "concurrent-statefulset-syncs"],
    ["job-controller", "job", "job-controller", "job", "concurrent-job-syncs"],
    ["cronjob-controller", "cronjob", "cronjob-controller", "cronjob", "concurrent-cron-job-syncs"],
    ["ttl-after-finished-controller", "ttl-after-finished", "ttl-after-finished-controller", "ttl_jobs_to_delete", "concurrent-ttl-after-finished-syncs"],
    ["horizontal-pod-autoscaler-controller", "horizontalpodautoscaling", "horizontal-pod-autoscaler", "horizontalpodautoscaler", "concurrent-horizontal-pod-autoscaler-syncs"],
    ["endpointslice-controller", "endpointslice", "endpointslice-controller", "endpoint_slice", "concurrent-service-endpoint-syncs"],
    ["endpointslice-mirroring-controller", "endpointslicemirroring", "endpointslicemirroring-controller", "endpoint_slice_mirroring", "mirroring-concurrent-service-endpoint-syncs"],
    ["endpoints-controller", "endpoint", "endpoint-controller", "endpoint", "concurrent-endpoint-syncs"],
    ["service-cidr-controller", "", "service-cidrs-controller", "ipaddresses", ""],
    ["serviceaccount-controller", "serviceaccount", "service-account-controller", "serviceaccount", ""],
    ["serviceaccount-token-controller", "serviceaccount-token", "", "serviceaccount_tokens_secret", "concurrent-serviceaccount-token-syncs"],
    ["root-ca-certificate-publisher-controller", "root-ca-cert-publisher", "root-ca-cert-publisher", "root_ca_cert_publisher", ""],
    ["certificatesigningrequest-approving-controller", "csrapproving", "certificate-controller", "certificate", ""],
    ["certificatesigningrequest-signing-controller", "csrsigning", "certificate-controller", "certificate", ""],
    ["certificatesigningrequest-cleaner-controller", "csrcleaner", "certificate-controller", "certificate", ""],
    ["bootstrap-signer-controller", "bootstrapsigner", "bootstrap-signer", "bootstrap_signer_queue", ""],
    ["token-cleaner-controller", "tokencleaner", "token-cleaner", "token_cleaner", ""],
    ["namespace-controller", "namespace", "namespace-controller", "namespace", "concurrent-namespace-syncs"],
    ["garbage-collector-controller", "garbagecollector", "generic-garbage-collector", "garbage_collector_attempt_to_delete", "concurrent-gc-syncs"],
    ["node-lifecycle-controller", "nodelifecycle", "node-controller", "node_lifecycle_controller", ""],
    ["taint-eviction-controller", "", "node-controller", "noexec_taint_pod", ""],
    ["node-ipam-controller", "nodeipam", "node-controller", "cidrallocator_node", ""],
    ["ttl-controller", "ttl", "ttl-controller", "ttlcontroller", ""],
    ["pod-garbage-collector-controller", "podgc", "pod-garbage-collector", "orphaned_pods_nodes", ""],
    ["clusterrole-aggregation-controller", "clusterrole-aggregation", "clusterrole-aggregation-controller", "ClusterRoleAggregator", ""],
    ["disruption-controller", "disruption", "disruption-controller", "disruption", "concurrent-disruption-syncs"],
    ["resourcequota-controller", "resourcequota", "resourcequota-controller", "resourcequota_primary", "concurrent-resource-quota-syncs"],
    ["validatingadmissionpolicy-status-controller", "", "validatingadmissionpolicy-status-controller", "validatingadmissionpolicy-status", "concurrent-validating-admission-policy-status-syncs"],
    ["legacy-serviceaccount-token-cleaner-controller", "legacy-service-account-token-cleaner", "legacy-service-account-token-cleaner", "legacy_token_cleaner", ""],
    ["kube-apiserver-serving-clustertrustbundle-publisher-controller", "", "kube-apiserver-serving-clustertrustbundle-publisher", "ca_cert_publisher_cluster_trust_bundles", ""],
    ["podcertificaterequest-cleaner-controller", "", "podcertificaterequestcleaner", "podcertificaterequest_cleaner", ""],
    ["storage-version-migrator-controller", "svm", "storage-version-migrator-controller", "storage-version-migrator-controller", ""],
    ["storageversion-garbage-collector-controller", "storage-version-gc", "storage-version-garbage-collector", "storage_version_garbage_collector_storageversions", ""],
    ["podgroup-protection-controller", "", "podgroup-protection-controller", "podgroupprotection", ""],
    ["device-taint-eviction-controller", "", "device-taint-eviction-controller", "device-taint-eviction-controller", "concurrent-device-taint-eviction-syncs"],
    ["resourcepoolstatusrequest-controller", "", "resourcepoolstatusrequest-controller", "resourcepoolstatusrequest", ""],
    ["selinux-warning-controller", "", "selinux-warning-controller", "selinux_warning", ""],
    ["resourceclaim-controller", "resource-claim-controller", "resource-claim-controller", "resource_claim", "concurrent-resourceclaim-syncs"],
    ["persistentvolume-binder-controller", "persistentvolume-binder", "persistent-volume-binder", "claims", ""],
    ["local-volume-provisioner-controller", "local-volume-provisioner", "local-volume-provisioner", "local_volume", ""],
    ["node-load-balancer-controller", "node-load-balancer", "service-controller", "node_load_balancer", ""],
    ["persistentvolume-expander-controller", "persistentvolume-expander", "expand-controller", "volume_expand", ""],
    ["persistentvolume-attach-detach-controller", "attachdetach", "attachdetach-controller", "pvcs", ""],
    ["ephemeral-volume-controller", "ephemeral-volume", "ephemeral-volume-controller", "ephemeral_volume", "concurrent-ephemeralvolume-syncs"],
    ["persistentvolumeclaim-protection-controller", "pvc-protection", "pvc-protection-controller", "pvcprotection", ""],
    ["persistentvolume-protection-controller", "pv-protection", "pv-protection-controller", "pvprotection", ""],
    ["volumeattributesclass-protection-controller", "", "volumeattributesclass-protection-controller", "vacprotection", ""],
    ["cloud-node-controller", "cloud-node", "node-controller", "Nodes", "concurrent-node-syncs"],
    ["cloud-node-lifecycle-controller", "cloud-node-lifecycle", "node-controller", "cloud_node_lifecycle", "concurrent-node-lifecycle-syncs"],
    ["service-lb-controller", "service", "service-controller", "service", "concurrent-service-syncs"],
    ["node-route-controller", "route", "route-controller", "Routes", ""],
];

impl UpstreamNames {
    /// Also finds an alias. A `const fn` has neither iterators nor `==` on strings.
    pub const fn of(controller: &str) -> Option<Self> {
        let mut rows = ROWS;
        while let [[name, alias, account, queue, workers_flag], rest @ ..] = rows {
            if name.eq_ignore_ascii_case(controller)
                || (!alias.is_empty() && alias.eq_ignore_ascii_case(controller))
            {
                return Some(Self { alias, account, queue, workers_flag });
            }
            rows = rest;
        }
        None
    }
}

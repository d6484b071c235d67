//! Lists the well-known names by which the World selects objects.

/// The finalizer of a pod whose end is not counted yet.
pub const JOB_TRACKING_FINALIZER: &str = "batch.kubernetes.io/job-tracking";

/// The ConfigMap in `kube-system`.
pub const LEGACY_TOKEN_CONFIG_MAP: &str = "kube-apiserver-legacy-service-account-token-tracking";

pub const SERVICE_ACCOUNT_TOKEN_TYPE: &str = "kubernetes.io/service-account-token";

pub const BOOTSTRAP_TOKEN_TYPE: &str = "bootstrap.kubernetes.io/token";

/// The `managed-by` label of slices that list Balsa's components, which are not pods. It counts only in `kube-system`.
pub const COMPONENTS_MANAGER: &str = "components.balsa.local";
pub const LOCAL_PROVISIONER: &str = "volumes.balsa.local";

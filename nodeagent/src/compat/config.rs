//! The released form of [`NodeConfig`], which describes the fields.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU16;
use std::path::{Path, PathBuf};
use std::time::Duration;

use balsa_client::ClientConfig;
use k8s_openapi::api::core::v1::Taint;

use crate::cgroup;
use crate::config::{NodeConfig, RuntimeChoice};
use crate::host::capacity::Reserved;
use crate::host::thresholds::Thresholds;
use crate::node::cloud::CloudFlags;
use crate::pod::sysctls;
use crate::serve::rotate;

#[derive(Clone)]
pub struct Config {
    pub node_name: String,
    pub hostname: String,
    pub node_ips: Vec<IpAddr>,
    pub labels: BTreeMap<String, String>,
    pub taints: Vec<Taint>,
    pub cloud: CloudFlags,
    pub register_node: bool,
    pub root_dir: PathBuf,
    pub pod_logs_dir: PathBuf,
    pub client: Option<ClientConfig>,
    pub runtime: RuntimeChoice,
    pub cluster_dns: Vec<IpAddr>,
    pub cluster_domain: String,
    pub resolv_conf: PathBuf,
    pub static_pod_dir: Option<PathBuf>,
    pub listen: SocketAddr,
    pub client_ca_pem: Option<Vec<u8>>,
    pub serving_files: Option<(PathBuf, PathBuf)>,
    pub max_pods: u32,
    pub reserved: Reserved,
    pub resources: ResourceSettings,
    pub thresholds: Thresholds,
    pub enforces_cpu_quota: bool,
    pub placement: crate::placement::settings::Settings,
    pub sysctls: sysctls::Allowed,
    pub pods: crate::worker::settings::Settings,
    pub log_rotation: rotate::Policy,
    pub services: balsa_network::Args,
    pub proxy_client: Option<ClientConfig>,
    pub pressure_transition: Duration,
    pub cgroup_driver: cgroup::Driver,
    pub serializes_pulls: bool,
    pub max_parallel_pulls: Option<NonZeroU16>,
    pub healthz: SocketAddr,
    pub rotates_certificates: bool,
    pub kubeconfig: Option<PathBuf>,
    pub notes: Vec<String>,
}

/// Keeps a copy of the original `NodeConfig`, so that the settings without a field in [`Config`] survive.
#[derive(Clone, Default)]
pub struct ResourceSettings {
    origin: Option<Box<NodeConfig>>,
}

impl std::panic::UnwindSafe for ResourceSettings {}
impl std::panic::RefUnwindSafe for ResourceSettings {}

impl std::fmt::Debug for ResourceSettings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.origin.as_ref().map(|origin| &origin.resources).fmt(f)
    }
}

impl Config {
    /// Upstream's defaults, with everything of this node below `data_dir` and containerd as a child.
    pub fn in_data_dir(data_dir: &Path) -> Self {
        NodeConfig::in_data_dir(data_dir).into()
    }

    /// Turns graceful shutdown on where systemd runs, unless the configuration file decides.
    pub fn with_graceful_shutdown(self) -> Self {
        NodeConfig::from(self).with_graceful_shutdown().into()
    }
}

/// A macro, so that both directions share one list of fields.
macro_rules! conversions {
    ($($field:ident)*) => {
        impl From<NodeConfig> for Config {
            fn from(node: NodeConfig) -> Self {
                let resources = ResourceSettings { origin: Some(Box::new(node.clone())) };
                Self { resources, $($field: node.$field),* }
            }
        }

        impl From<Config> for NodeConfig {
            fn from(config: Config) -> Self {
                let rest = config.resources.origin.map_or_else(|| Self::in_data_dir(&config.root_dir), |origin| *origin);
                Self { $($field: config.$field,)* ..rest }
            }
        }
    };
}

conversions! {
    node_name hostname node_ips labels taints cloud register_node root_dir pod_logs_dir client runtime
    cluster_dns cluster_domain resolv_conf static_pod_dir listen client_ca_pem serving_files max_pods reserved
    thresholds enforces_cpu_quota placement sysctls pods log_rotation services proxy_client
    pressure_transition cgroup_driver serializes_pulls max_parallel_pulls healthz rotates_certificates
    kubeconfig notes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_without_a_released_field_survive_changes_of_the_others() {
        let mut config = Config::in_data_dir(Path::new("/nowhere"));
        let document = serde_json::json!({ "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "enableServer": false, "maxPods": 5 });
        assert_eq!(
            crate::kubelet_config::apply_document(document.as_object().unwrap(), &mut config),
            [""; 0]
        );

        let node = NodeConfig::from(Config { max_pods: config.max_pods + 1, ..config });

        assert_eq!((node.max_pods, node.server.is_disabled), (6, true));
    }
}

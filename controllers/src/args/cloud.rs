//! The command line of `balsa cloud-controllers`, with cloud-controller-manager's flag names.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use balsa_base::flags::kubernetes::{LogFlags, gates};
use balsa_base::flags::{Refused, value};
use balsa_controller_runtime::election::ElectionArgs;
use balsa_controller_runtime::error::Error;
use balsa_controller_runtime::flags::{client_config, period};
use balsa_controller_runtime::health::flags::HealthArgs;
use balsa_controller_runtime::local_provider::{AddressRange, Local};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::provider::Cloud;
use balsa_controller_runtime::reconcile::world::settings::Settings;
use clap::{ArgAction, Args, value_parser};
use ipnet::Ipv4Net;

use super::cloud_refused::CloudControllerManager;
use crate::manager::ManagerConfig;
use crate::registry::{CLOUD_ENTRIES, Entry};

/// Where cloud-controller-manager answers health checks.
pub const PORT: u16 = 10258;

#[derive(Args, Clone, Debug)]
pub struct CloudArgs {
    #[command(flatten)]
    _refused: Refused<CloudControllerManager>,
    /// Kubeconfig with the address of the API server and the credentials to use
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// URL of the API server; overrides the one in the kubeconfig
    #[arg(long, default_value = "")]
    pub master: String,
    /// Addresses to assign to LoadBalancer Services, as CIDRs or FIRST-LAST; they must be unused on the nodes' network
    #[arg(long, value_delimiter = ',', value_name = "RANGES")]
    pub load_balancer_range: Vec<AddressRange>,
    /// IPv4 pod CIDR of the cluster; routes are managed only if it is set
    #[arg(long, value_name = "CIDR", value_parser = network)]
    pub cluster_cidr: Option<Ipv4Net>,
    /// IPv4 subnet that the nodes share; a node whose address is outside it gets no route
    #[arg(long, value_name = "CIDR", value_parser = network, requires = "cluster_cidr")]
    pub link_cidr: Option<Ipv4Net>,
    /// Manage the routes to the nodes' pod CIDRs, and set each node's NetworkUnavailable condition
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true",
          default_value_t = true, value_parser = value::boolean)]
    pub configure_cloud_routes: bool,
    /// Comma-separated controllers to run: `*` enables the default set, `NAME` enables one, `-NAME` disables one
    #[arg(long, value_delimiter = ',', value_parser = controller, default_value = "*", allow_hyphen_values = true)]
    pub controllers: Vec<String>,
    /// Number of nodes to reconcile in parallel
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u16).range(1..))]
    pub concurrent_node_syncs: u16,
    /// Number of unready nodes to look up at the provider in parallel
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u16).range(1..))]
    concurrent_node_lifecycle_syncs: u16,
    /// Number of Services to reconcile in parallel
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u16).range(1..))]
    pub concurrent_service_syncs: u16,
    /// How often to refresh each node's addresses from the cloud provider
    #[arg(long, default_value = "5m", value_parser = period)]
    pub node_status_update_frequency: Duration,
    /// How often to ask the cloud provider whether a NotReady node is shut down or deleted
    #[arg(long, default_value = "5s", value_parser = period)]
    pub node_monitor_period: Duration,
    /// How often to send unchanged routes to the cloud provider again
    #[arg(long, default_value = "10s", value_parser = period)]
    pub route_reconciliation_period: Duration,
    /// Cluster name shown in the log and in the metric balsa_cluster_info
    #[arg(long, default_value = "kubernetes")]
    pub cluster_name: String,
    /// Send each controller's writes as its own service account in kube-system
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true",
          default_value_t = false, value_parser = value::boolean)]
    pub use_service_account_credentials: bool,
    #[command(flatten)]
    pub health: HealthArgs,
    #[command(flatten)]
    pub election: ElectionArgs,
    /// Name of the Lease used for leader election
    #[arg(long, default_value = "cloud-controller-manager")]
    pub leader_elect_resource_name: String,
    #[command(flatten)]
    pub log: LogFlags,
    /// Feature gates of Kubernetes 1.37, as comma-separated NAME=true|false pairs
    #[arg(long, default_value = "", value_parser = gates::parse)]
    pub feature_gates: String,
}

impl CloudArgs {
    #[doc(hidden)]
    pub fn load(self) -> Result<ManagerConfig, Error> {
        let settings = Settings { cloud: self.cloud()?, ..Settings::default() };
        let mut client = client_config(self.kubeconfig.as_ref(), "cloud-controller-manager")?;
        if !self.master.is_empty() {
            client.server.clone_from(&self.master);
        }
        Ok(ManagerConfig {
            settings,
            client,
            uses_service_accounts: self.use_service_account_credentials,
            controllers: self.selected_controllers(),
            health: self.health.config(PORT),
            leader_election: self.election.config(&self.leader_elect_resource_name),
            cluster_name: self.cluster_name,
        })
    }

    pub(crate) fn cloud(&self) -> Result<Cloud, Error> {
        let ranges = self.load_balancer_range.clone();
        if let Some(pods) = self.cluster_cidr.filter(|pods| ranges.iter().any(|range| range.overlaps(*pods)))
        {
            let problem =
                format!("it overlaps --cluster-cidr {pods}; give unused addresses of the nodes' network");
            return Err(Error::flag("load-balancer-range", problem));
        }
        Ok(Cloud {
            provider: Arc::new(Local { ranges, link: self.link_cidr }),
            routed_cidr: self.cluster_cidr.filter(|_| self.configure_cloud_routes),
            address_period: self.node_status_update_frequency,
            monitor_period: self.node_monitor_period,
            route_period: self.route_reconciliation_period,
        })
    }

    fn selected_controllers(&self) -> Vec<Controller> {
        let list = self.controllers.join(",");
        let with_workers = |entry: &Entry| match entry.workers_flag {
            "concurrent-node-syncs" => {
                Controller { workers: self.concurrent_node_syncs.into(), ..entry.controller }
            }
            "concurrent-node-lifecycle-syncs" => {
                Controller { workers: self.concurrent_node_lifecycle_syncs.into(), ..entry.controller }
            }
            "concurrent-service-syncs" => {
                Controller { workers: self.concurrent_service_syncs.into(), ..entry.controller }
            }
            _ => entry.controller,
        };
        CLOUD_ENTRIES.iter().filter(|entry| entry.is_selected(&list)).map(with_workers).collect()
    }
}

fn controller(word: &str) -> Result<String, String> {
    let name = word.strip_prefix('-').unwrap_or(word);
    if word == "*" || CLOUD_ENTRIES.iter().any(|entry| [entry.controller.name, entry.alias].contains(&name)) {
        return Ok(word.to_owned());
    }
    let known: Vec<_> = CLOUD_ENTRIES.iter().map(|entry| entry.controller.name).collect();
    Err(format!("\"{name}\" is not in the list of known controllers: {}", known.join(", ")))
}

fn network(text: &str) -> Result<Ipv4Net, &'static str> {
    text.parse().map_err(|_| "the nodes route only IPv4: give one network, such as 10.244.0.0/16")
}

#[cfg(test)]
mod tests {
    use super::*;
    use balsa_controller_testing::pki::parse_flags;

    #[test]
    fn flags_select_controllers_and_workers() {
        let line = "--cloud-provider=local --controllers=*,-route,-cloud-node-controller --concurrent-service-syncs=3";
        let selected = parse_flags::<CloudArgs>(line).unwrap().selected_controllers();
        let selected: Vec<_> = selected.iter().map(|one| (one.name, one.workers)).collect();
        assert_eq!(selected, [("cloud-node-lifecycle-controller", 1), ("service-lb-controller", 3)]);
    }

    #[test]
    fn mistakes_are_named() {
        for (line, expected) in [
            ("--cloud-provider=aws", "only local"),
            ("--controllers=deployment", "service-lb-controller"),
            ("--cluster-cidr=fd00::/48", "only IPv4"),
            ("--node-monitor-period=0", "100ms"),
            ("--cluster-cidr=10.244.0.0/16 --load-balancer-range=10.0.0.1,10.244.9.0/24", "overlaps"),
        ] {
            let cloud =
                parse_flags::<CloudArgs>(line).and_then(|args| args.cloud().map_err(|why| why.to_string()));
            assert!(cloud.as_ref().is_err_and(|error| error.contains(expected)), "{line}: {cloud:?}");
        }
    }
}

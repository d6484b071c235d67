//! The flags of `balsa up`, which `balsa join` has too.

use std::net::IpAddr;
use std::path::PathBuf;

use balsa_nodeagent::dual_stack::PerFamily;

use super::cluster_flags::ClusterFlags;
use crate::part::Part;

const REMEMBERED: &str = "This machine (remembered for later starts)";
const PARTS: &str = "Single parts";

#[derive(Debug, Clone, clap::Args)]
pub struct Args {
    /// Where everything is kept: certificates, the store, containers, volumes.
    #[arg(long, default_value = "/var/lib/balsa")]
    pub data_dir: PathBuf,

    /// A CRI v1 socket to use in place of a containerd of our own, such as unix:///run/containerd/containerd.sock.
    #[arg(long, value_name = "URL")]
    pub container_runtime_endpoint: Option<String>,

    /// Sysctls beyond the safe ones that pods may set, such as kernel.msg*,net.core.somaxconn.
    #[arg(long, value_name = "PATTERNS")]
    pub allowed_unsafe_sysctls: Option<String>,

    /// What is logged: error, warn, info, debug, or a filter such as info,balsa_store=debug.
    #[arg(long, default_value = "warn")]
    pub log_level: String,

    /// Start although these checks of the machine find an error.
    #[arg(long, value_name = "CHECKS", value_delimiter = ',')]
    pub ignore_preflight_errors: Vec<Check>,

    /// The form of the log on stderr.
    #[arg(long, value_name = "FORMAT", default_value = "auto")]
    pub log_format: crate::logging::Format,

    /// Only prepare the data directory. A later balsa up starts the machine, and needs the flags that are not remembered.
    #[arg(long)]
    pub no_start: bool,

    /// Name of this machine and its node; the host name if not given.
    #[arg(long, help_heading = REMEMBERED)]
    pub node_name: Option<String>,

    /// Address that other machines reach this one at; that of the route to them if not given. It may change.
    /// In a dual-stack cluster, one of the other family may follow; by default one of the same interface.
    #[arg(long, value_name = "IP[,IP]", help_heading = REMEMBERED)]
    pub node_ip: Option<PerFamily<IpAddr>>,

    /// Port of the API server, on all addresses [default: 6443]
    #[arg(long, help_heading = REMEMBERED)]
    pub secure_port: Option<u16>,

    /// Port of the store for clients [default: 2379]
    #[arg(long, help_heading = REMEMBERED)]
    pub store_client_port: Option<u16>,

    /// Port of the store for peers [default: 2380]
    #[arg(long, help_heading = REMEMBERED)]
    pub store_peer_port: Option<u16>,

    /// Further names and addresses of the API server. Those of the first machine also go to control planes that join.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', help_heading = REMEMBERED)]
    pub tls_san: Option<Vec<String>>,

    /// A control plane without a member of the store. A control plane that has a member gives it up.
    #[arg(long, help_heading = REMEMBERED)]
    pub external_store: bool,

    /// Run only these parts in this process.
    #[arg(long, value_name = "PARTS", value_delimiter = ',', help_heading = PARTS)]
    pub only: Vec<Part>,

    /// Print the flags of a part, one a line, for a stock program in its place.
    #[arg(long, value_name = "PART", help_heading = PARTS)]
    pub print_flags: Option<Part>,

    /// A flag for the store. It replaces the flag of that name that balsa would give. May be repeated.
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true, help_heading = PARTS)]
    pub store_arg: Vec<String>,

    /// A flag for the API server.
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true, help_heading = PARTS)]
    pub apiserver_arg: Vec<String>,

    /// A flag for the controllers.
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true, help_heading = PARTS)]
    pub controllers_arg: Vec<String>,

    /// A flag for the cloud controllers.
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true, help_heading = PARTS)]
    pub cloud_controllers_arg: Vec<String>,

    /// A flag for the scheduler.
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true, help_heading = PARTS)]
    pub scheduler_arg: Vec<String>,

    /// A flag for the ingress controller.
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true, help_heading = PARTS)]
    pub ingress_arg: Vec<String>,

    /// A flag for the node agent.
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true, help_heading = PARTS)]
    pub nodeagent_arg: Vec<String>,

    #[command(flatten)]
    pub cluster: ClusterFlags,

    #[command(flatten, next_help_heading = "Backups of a control plane (remembered for later starts)")]
    pub backup: crate::machine::backup_policy::Policy,
}

impl Args {
    /// The values of `--PART-arg`.
    pub fn flags_for(&self, part: Part) -> &[String] {
        match part {
            Part::Store => &self.store_arg,
            Part::Apiserver => &self.apiserver_arg,
            Part::Controllers => &self.controllers_arg,
            Part::Cloud => &self.cloud_controllers_arg,
            Part::Scheduler => &self.scheduler_arg,
            Part::NodeAgent => &self.nodeagent_arg,
            Part::Ingress => &self.ingress_arg,
            Part::Keeper => &[],
        }
    }

    /// Whether `--PART-arg` sets the flag `name`.
    pub fn overrides(&self, part: Part, name: &str) -> bool {
        self.flags_for(part).iter().any(|flag| flag.trim_start_matches('-').split('=').next() == Some(name))
    }
}

/// The names for `--ignore-preflight-errors`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Check {
    Ports,
    Programs,
    Cgroups,
    Modules,
    Limits,
    Clock,
    Disk,
    All,
}

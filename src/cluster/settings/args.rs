//! The flags of `balsa up`, which `balsa join` has too.

use std::net::IpAddr;
use std::path::PathBuf;

use balsa_network::dual_stack::PerFamily;

use super::cluster_flags::ClusterFlags;
use crate::host::part::Part;

const REMEMBERED: &str = "This machine (remembered for later starts)";
const PARTS: &str = "Single parts";

#[derive(Debug, Clone, clap::Args)]
pub struct Args {
    /// Directory for certificates, the store, containers and volumes.
    #[arg(long, default_value = "/var/lib/balsa")]
    pub data_dir: PathBuf,

    /// Use the container runtime at this CRI v1 socket instead of starting containerd, such as unix:///run/containerd/containerd.sock.
    #[arg(long, value_name = "URL")]
    pub container_runtime_endpoint: Option<String>,

    /// Unsafe sysctls that pods may set, such as kernel.msg*,net.core.somaxconn.
    #[arg(long, value_name = "PATTERNS")]
    pub allowed_unsafe_sysctls: Option<String>,

    /// Log level: error, warn, info, debug, or a filter such as info,balsa_store=debug.
    #[arg(long, default_value = "warn")]
    pub log_level: String,

    /// Treat errors from these preflight checks as warnings.
    #[arg(long, value_name = "CHECKS", value_delimiter = ',')]
    pub ignore_preflight_errors: Vec<Check>,

    /// Format of the log on stderr.
    #[arg(long, value_name = "FORMAT", default_value = "auto")]
    pub log_format: crate::cli::logging::Format,

    /// Prepare the data directory and exit. A later `balsa up` uses the flags of this line, except --only.
    #[arg(long)]
    pub no_start: bool,

    /// Name of this machine and its Node. Default: the host name.
    #[arg(long, help_heading = REMEMBERED)]
    pub node_name: Option<String>,

    /// IP address at which other machines reach this one; it may change between starts. Default: the source address of the route to
    /// them. For dual-stack, add an address of the other family; by default one is taken from the same interface.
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

    /// Additional host names and IP addresses for the API server's certificate. Control planes that join inherit those of the first
    /// machine, unless `balsa config set` names others.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', help_heading = REMEMBERED)]
    pub tls_san: Option<Vec<String>>,

    /// Run this control plane without a store member. If it has one, that member is removed.
    #[arg(long, help_heading = REMEMBERED)]
    pub external_store: bool,

    /// Run only these components in this process.
    #[arg(long, value_name = "PARTS", value_delimiter = ',', help_heading = PARTS)]
    pub only: Vec<Part>,

    /// Print a component's flags, one per line, so that you can run the upstream binary in its place.
    #[arg(long, value_name = "PART", help_heading = PARTS)]
    pub print_flags: Option<Part>,

    /// Extra flag for the store. Overrides Balsa's own value for that flag. Repeatable.
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true, help_heading = PARTS)]
    pub store_arg: Vec<String>,

    /// Extra flag for the API server. Repeatable.
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true, help_heading = PARTS)]
    pub apiserver_arg: Vec<String>,

    /// Extra flag for the controllers. Repeatable.
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true, help_heading = PARTS)]
    pub controllers_arg: Vec<String>,

    /// Extra flag for the cloud controllers. Repeatable.
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true, help_heading = PARTS)]
    pub cloud_controllers_arg: Vec<String>,

    /// Extra flag for the scheduler. Repeatable.
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true, help_heading = PARTS)]
    pub scheduler_arg: Vec<String>,

    /// Extra flag for the ingress controller. Repeatable.
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true, help_heading = PARTS)]
    pub ingress_arg: Vec<String>,

    /// Extra flag for the node agent. Repeatable.
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true, help_heading = PARTS)]
    pub nodeagent_arg: Vec<String>,

    #[command(flatten)]
    pub cluster: ClusterFlags,

    #[command(flatten, next_help_heading = "Backups of a control plane (remembered for later starts)")]
    pub backup: crate::cluster::machines::backup_policy::Policy,

    /// The settings that the cluster holds, which win over these flags.
    #[arg(skip)]
    pub shared: crate::cluster::machines::shared_config::SharedConfig,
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

    /// Whether `--PART-arg` or the cluster sets the flag `name`.
    pub fn overrides(&self, part: Part, name: &str) -> bool {
        self.flags_for(part).iter().any(|flag| flag.trim_start_matches('-').split('=').next() == Some(name))
            || self.shared.flags_of(part).any(|(held, _)| held == name)
    }
}

/// The names for `--ignore-preflight-errors`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Check {
    Ports,
    Programs,
    Cgroups,
    Modules,
    Limits,
    Clock,
    Disk,
    Ranges,
    All,
}

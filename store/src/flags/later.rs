//! The flags that came after `Args` was released. `args::Flags` joins the two.

use std::path::PathBuf;
use std::time::Duration;

use balsa_base::flags::{duration, value};

/// As in etcd, an empty value means the default. The alias keeps clap from treating the `Option` as an absent flag.
type Optional<T> = Option<T>;

fn optional<T, E>(parse: fn(&str) -> Result<T, E>) -> impl Fn(&str) -> Result<Option<T>, E> + Clone {
    move |text| (!text.is_empty()).then(|| parse(text)).transpose()
}

#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "Checks and repair")]
pub struct CheckFlags {
    /// If this member's data is lost or damaged, set it aside and get a new copy from a healthy majority.
    #[arg(long, env = "ETCD_AUTO_REPAIR", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", default_value_t = false, action = clap::ArgAction::Set, value_parser = value::boolean)]
    pub auto_repair: bool,

    /// How often all members read their data and compare it. The leader's value counts, and 0 means never. Default: 6h.
    #[arg(long, env = "ETCD_SCRUB_INTERVAL", value_name = "DURATION", value_parser = duration::parse)]
    pub scrub_interval: Option<Duration>,

    /// Hash the history before each compaction, as etcd does, so that HashKV at that revision stays the same. It reads all data.
    #[arg(long, env = "ETCD_HASH_COMPACTIONS", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", default_value_t = false, action = clap::ArgAction::Set, value_parser = value::boolean)]
    pub hash_compactions: bool,

    /// For this long after a start, --strict-reconfig-check counts no other member as healthy. etcd waits 5s.
    #[arg(long, env = "ETCD_RECONFIG_SETTLE_TIME", value_name = "DURATION", default_value = "0s", value_parser = duration::parse)]
    pub reconfig_settle_time: Duration,
}

#[derive(Debug, Clone, clap::Args)]
pub struct CompactionFlags {
    /// Number of revisions that one step of a compaction looks at. Default: 1000
    #[arg(id = "compaction-batch-limit", value_name = "COUNT", value_parser = optional(str::parse::<usize>))]
    pub batch_limit: Optional<usize>,
    /// Shortest pause between the steps of a long compaction. Default: as long as the step took
    #[arg(id = "compaction-sleep-interval", value_name = "DURATION", value_parser = optional(duration::parse))]
    pub sleep_interval: Optional<Duration>,
}

#[derive(Clone, clap::Args)]
pub struct DiscoveryFlags {
    /// Another store or etcd through which new members find each other, instead of --initial-cluster
    #[arg(id = "discovery-endpoints", value_name = "URLS", value_parser = optional(str::parse::<String>))]
    pub endpoints: Optional<String>,
    /// Name of the new cluster in the discovery service
    #[arg(id = "discovery-token", value_name = "NAME", value_parser = optional(str::parse::<String>))]
    pub token: Optional<String>,
    /// CA that signed the discovery service's certificate
    #[arg(id = "discovery-cacert", value_name = "FILE", value_parser = optional(str::parse::<PathBuf>))]
    pub cacert: Optional<PathBuf>,
    /// Client certificate for the discovery service
    #[arg(id = "discovery-cert", value_name = "FILE", value_parser = optional(str::parse::<PathBuf>))]
    pub cert: Optional<PathBuf>,
    /// Key of --discovery-cert
    #[arg(id = "discovery-key", value_name = "FILE", value_parser = optional(str::parse::<PathBuf>))]
    pub key: Optional<PathBuf>,
    /// User of the discovery service
    #[arg(id = "discovery-user", value_name = "NAME", value_parser = optional(str::parse::<String>))]
    pub user: Optional<String>,
    /// Password of --discovery-user
    #[arg(id = "discovery-password", value_name = "TEXT", value_parser = optional(str::parse::<String>))]
    pub password: Optional<String>,
    /// Use no TLS unless an endpoint or a certificate asks for it. Default: true
    #[arg(id = "discovery-insecure-transport", value_name = "BOOL", value_parser = optional(value::boolean))]
    pub insecure_transport: Optional<bool>,
    /// Accept any certificate from the discovery service
    #[arg(id = "discovery-insecure-skip-tls-verify", value_name = "BOOL", value_parser = optional(value::boolean))]
    pub insecure_skip_tls_verify: Optional<bool>,
    /// Timeout for connecting to the discovery service. Default: 2s
    #[arg(id = "discovery-dial-timeout", value_name = "DURATION", value_parser = optional(duration::parse))]
    pub dial_timeout: Optional<Duration>,
    /// Timeout for requests to the discovery service. Default: 5s
    #[arg(id = "discovery-request-timeout", value_name = "DURATION", value_parser = optional(duration::parse))]
    pub request_timeout: Optional<Duration>,
    /// Interval of pings to the discovery service. Default: 2s
    #[arg(id = "discovery-keepalive-time", value_name = "DURATION", value_parser = optional(duration::parse))]
    pub keepalive_time: Optional<Duration>,
    /// Timeout for those pings. Default: 6s
    #[arg(id = "discovery-keepalive-timeout", value_name = "DURATION", value_parser = optional(duration::parse))]
    pub keepalive_timeout: Optional<Duration>,
}

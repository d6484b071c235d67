//! Reads a member's settings from etcd's flags, `ETCD_*` variables or a configuration file.

mod all;
pub mod file;
mod process;

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::PossibleValuesParser;

use crate::config::{
    AutoCompactionMode, Config, ConfigError, Maintenance, parse_initial_cluster, parse_retention, parse_urls,
};
use crate::flags::{AccessFlags, LogFlags, OlderNames, Refused, ServingFlags, TlsFlags, gates};
use crate::limits;
#[doc(hidden)]
pub use all::Flags;
use balsa_base::flags::duration;
pub use process::{unrecognized, warn_about_unrecognized, with_two_dashes};

#[derive(Debug, Clone, clap::Args)]
pub struct Args {
    /// First, since it looks at all that was given, and reading takes that away.
    #[command(flatten)]
    pub refused: Refused,

    /// Name of this member, as used in --initial-cluster.
    #[arg(long, env = "ETCD_NAME", default_value = "default")]
    pub name: String,

    /// Data directory of this member. Default: `<name>.etcd` in the working directory.
    #[arg(long, env = "ETCD_DATA_DIR")]
    pub data_dir: Option<PathBuf>,

    /// Comma-separated URLs to serve clients on. An https URL enables TLS.
    #[arg(long, env = "ETCD_LISTEN_CLIENT_URLS", default_value = "http://localhost:2379")]
    pub listen_client_urls: String,

    /// Client URLs to publish in the member list. Default: --listen-client-urls.
    #[arg(long, env = "ETCD_ADVERTISE_CLIENT_URLS")]
    pub advertise_client_urls: Option<String>,

    /// Comma-separated URLs to serve the other members on.
    #[arg(long, env = "ETCD_LISTEN_PEER_URLS", default_value = "http://localhost:2380")]
    pub listen_peer_urls: String,

    /// Peer URLs of this member at its first start. They must match its entry in --initial-cluster.
    #[arg(long, env = "ETCD_INITIAL_ADVERTISE_PEER_URLS", default_value = "http://localhost:2380")]
    pub initial_advertise_peer_urls: String,

    /// Current peer URLs of this member. If they have changed, the member updates the member list.
    #[arg(long, env = "ETCD_ADVERTISE_PEER_URLS")]
    pub advertise_peer_urls: Option<String>,

    /// Run as a witness, which votes and stores data but serves no clients. Use it as the third member beside two full members.
    #[arg(long, env = "ETCD_WITNESS", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", default_value_t = false, action = clap::ArgAction::Set)]
    pub witness: bool,

    /// Members of the cluster at the first start, as `name=url,name=url,…`. Default: only this member.
    #[arg(long, env = "ETCD_INITIAL_CLUSTER")]
    pub initial_cluster: Option<String>,

    /// Whether a member without data creates a new cluster, or joins an existing one to which it has been added.
    #[arg(long, env = "ETCD_INITIAL_CLUSTER_STATE", default_value = "new",
          value_parser = PossibleValuesParser::new(["new", "existing"]))]
    pub initial_cluster_state: String,

    /// Keep the data and remove all other members. Use it only when the cluster has permanently lost its quorum.
    #[arg(long, env = "ETCD_FORCE_NEW_CLUSTER", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", default_value_t = false, action = clap::ArgAction::Set)]
    pub force_new_cluster: bool,

    /// Reject membership changes that could leave the cluster without a quorum.
    #[arg(long, env = "ETCD_STRICT_RECONFIG_CHECK", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", default_value_t = true, action = clap::ArgAction::Set)]
    pub strict_reconfig_check: bool,

    /// Maximum number of learners; 0 means no limit.
    #[arg(long, env = "ETCD_MAX_LEARNERS", default_value_t = 1)]
    pub max_learners: u64,

    /// Use Raft's pre-vote, so that a member starts an election only if it could win.
    #[arg(long, env = "ETCD_PRE_VOTE", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", default_value_t = true, action = clap::ArgAction::Set)]
    pub pre_vote: bool,

    /// Text from which the cluster and member IDs are derived. Give each cluster its own.
    #[arg(long, env = "ETCD_INITIAL_CLUSTER_TOKEN", default_value = "etcd-cluster")]
    pub initial_cluster_token: String,

    /// Interval between the leader's heartbeats, in milliseconds.
    #[arg(long, env = "ETCD_HEARTBEAT_INTERVAL", default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
    pub heartbeat_interval: u64,

    /// How long a follower waits for the leader before it starts an election, in milliseconds.
    #[arg(long, env = "ETCD_ELECTION_TIMEOUT", default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..))]
    pub election_timeout: u64,

    /// Number of applied entries after which the Raft log may be truncated.
    #[arg(long, env = "ETCD_SNAPSHOT_COUNT", default_value_t = limits::DEFAULT_SNAPSHOT_COUNT,
          value_parser = clap::value_parser!(u64).range(1..))]
    pub snapshot_count: u64,

    /// Maximum size of a client request, in bytes.
    #[arg(long, env = "ETCD_MAX_REQUEST_BYTES", default_value_t = limits::DEFAULT_MAX_REQUEST_BYTES,
          value_parser = clap::value_parser!(u64).range(1..=32 * 1024 * 1024))]
    pub max_request_bytes: u64,

    /// Maximum number of comparisons in a transaction, and of operations in each branch.
    #[arg(long, env = "ETCD_MAX_TXN_OPS", default_value_t = limits::DEFAULT_MAX_TXN_OPS)]
    pub max_txn_ops: u64,

    /// Database size in bytes above which writes are rejected; 0 means 2 GiB, and a negative value means no limit.
    #[arg(long, env = "ETCD_QUOTA_BACKEND_BYTES", default_value_t = 0, allow_negative_numbers = true)]
    pub quota_backend_bytes: i64,

    /// Whether --auto-compaction-retention is a time or a number of revisions.
    #[arg(long, env = "ETCD_AUTO_COMPACTION_MODE", default_value = "periodic")]
    pub auto_compaction_mode: AutoCompactionMode,

    /// How much history to keep: a number of hours, a duration such as 30m, or a number of revisions; 0 disables automatic compaction.
    #[arg(long, env = "ETCD_AUTO_COMPACTION_RETENTION", default_value = "0")]
    pub auto_compaction_retention: String,

    /// How often the leader compares hashes of the members' data; 0 disables the check.
    #[arg(long, env = "ETCD_CORRUPT_CHECK_TIME", default_value = "0s",
          value_parser = duration::parse)]
    pub corrupt_check_time: Duration,

    /// How often the leader compares the members' compaction hashes. Requires the feature gate CompactHashCheck.
    #[arg(long, env = "ETCD_COMPACT_HASH_CHECK_TIME",
          default_value = "1m", value_parser = duration::parse)]
    pub compact_hash_check_time: Duration,

    /// Lowest severity to log.
    #[arg(long, env = "ETCD_LOG_LEVEL", default_value = "info",
          value_parser = PossibleValuesParser::new(["debug", "info", "warn", "error", "panic", "fatal"]))]
    pub log_level: String,

    /// etcd feature gates, as `Name=true,…`.
    #[arg(long, env = "ETCD_FEATURE_GATES", default_value = "", value_parser = gates::parse)]
    pub feature_gates: String,

    /// Older name of the feature gate InitialCorruptCheck, used in kubeadm's manifests.
    #[arg(long, env = "ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", default_value_t = false, action = clap::ArgAction::Set, hide = true)]
    pub experimental_initial_corrupt_check: bool,

    /// Older name of the feature gate CompactHashCheck.
    #[arg(long, env = "ETCD_EXPERIMENTAL_COMPACT_HASH_CHECK_ENABLED", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", default_value_t = false, action = clap::ArgAction::Set, hide = true)]
    pub experimental_compact_hash_check_enabled: bool,

    /// YAML file in etcd's format. If set, all other flags and `ETCD_*` variables are ignored.
    #[arg(long, env = "ETCD_CONFIG_FILE")]
    pub config_file: Option<PathBuf>,

    /// Print the etcd version that this store is compatible with, and exit.
    #[arg(long)]
    pub version: bool,

    #[command(flatten)]
    pub log: LogFlags,

    #[command(flatten)]
    pub serving: ServingFlags,

    #[command(flatten)]
    pub tls: TlsFlags,

    #[command(flatten)]
    pub access: AccessFlags,

    /// Last, since it names what is there.
    #[command(flatten)]
    pub older_names: OlderNames,
}

impl Args {
    /// The settings of `--config-file` if there is one, these otherwise.
    pub fn resolve(self) -> Result<Args, ConfigError> {
        match &self.config_file {
            Some(path) => Ok(Args { config_file: None, ..file::read(path)? }),
            None => Ok(self),
        }
    }

    /// The arguments must have been [resolved](Args::resolve).
    pub fn into_config(self) -> Result<Config, ConfigError> {
        let listen_client_urls = parse_urls("listen-client-urls", &self.listen_client_urls)?;
        let advertise = self.advertise_client_urls.as_ref().unwrap_or(&self.listen_client_urls);
        let advertise_client_urls = parse_urls("advertise-client-urls", advertise)?;
        let initial_cluster = self
            .initial_cluster
            .unwrap_or_else(|| own_cluster(&self.name, &self.initial_advertise_peer_urls));
        let config = Config {
            data_dir: self.data_dir.unwrap_or_else(|| PathBuf::from(format!("{}.etcd", self.name))),
            name: self.name,
            listen_client_urls,
            advertise_client_urls,
            listen_peer_urls: parse_urls("listen-peer-urls", &self.listen_peer_urls)?,
            initial_advertise_peer_urls: parse_urls(
                "initial-advertise-peer-urls",
                &self.initial_advertise_peer_urls,
            )?,
            advertise_peer_urls: self
                .advertise_peer_urls
                .map_or(Ok(Vec::new()), |urls| parse_urls("advertise-peer-urls", &urls))?,
            witness: self.witness,
            initial_cluster: parse_initial_cluster(&initial_cluster)?,
            initial_cluster_token: self.initial_cluster_token,
            joins_existing_cluster: self.initial_cluster_state == "existing",
            force_new_cluster: self.force_new_cluster,
            strict_reconfig_check: self.strict_reconfig_check,
            max_learners: self.max_learners,
            pre_vote: self.pre_vote,
            heartbeat_interval: std::time::Duration::from_millis(self.heartbeat_interval),
            election_timeout: std::time::Duration::from_millis(self.election_timeout),
            snapshot_count: self.snapshot_count,
            max_request_bytes: usize::try_from(self.max_request_bytes).unwrap_or(usize::MAX),
            max_txn_ops: usize::try_from(self.max_txn_ops).unwrap_or(usize::MAX),
            log_level: self.log_level,
            client_tls: self.tls.client(),
            peer_tls: self.tls.peer(),
            tls: self.tls.choice(),
            serving: self.serving.serving()?,
            maintenance: Maintenance {
                quota_backend_bytes: self.quota_backend_bytes,
                auto_compaction: parse_retention(self.auto_compaction_mode, &self.auto_compaction_retention)?,
                initial_corrupt_check: self.experimental_initial_corrupt_check
                    || gates::is_on(&self.feature_gates, gates::INITIAL_CORRUPT_CHECK),
                corrupt_check_interval: Some(self.corrupt_check_time).filter(|time| !time.is_zero()),
                compact_hash_check_interval: (self.experimental_compact_hash_check_enabled
                    || gates::is_on(&self.feature_gates, gates::COMPACT_HASH_CHECK))
                .then_some(self.compact_hash_check_time),
            },
            access: self.access.access()?,
        };
        config.validate()?;
        Ok(config)
    }
}

fn own_cluster(name: &str, peer_urls: &str) -> String {
    peer_urls.split(',').map(|url| format!("{name}={url}")).collect::<Vec<_>>().join(",")
}

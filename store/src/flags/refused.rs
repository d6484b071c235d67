//! Flags of etcd whose subject does not exist here, or that would break a promise.
//!
//! A value that asks for what happens anyway is taken: a manifest that spells out etcd's defaults starts ours.

pub use balsa_base::flags::refused::Refusal;
use balsa_base::flags::refused::{self, no};
use clap::ArgMatches;

use super::environment;

const OFF: &[&str] = &["false", ""];
const ON: &[&str] = &["true"];

const DISCOVERY: &str = "there is no discovery service; name the members with --initial-cluster";
const TRACING: &str = "spans are not exported; the log and /metrics tell how long requests take";
const CHECKPOINTS: &str = "a new leader extends leases instead of knowing what remained of them";
const BBOLT: &str = "there is no bbolt database whose pages or batches could be tuned";
const COMPACTION: &str = "old versions are removed in the background by RocksDB, without batches to tune";
const PROXY: &str = "there is no proxy mode; put a TCP load balancer in front of the members";
const V2: &str = "there is no v2 API; its clients must move to v3 first";

pub const REFUSALS: &[Refusal] = &[
    no("wal-dir", &[""], "the raft log lives in the data directory; put --data-dir on the faster disk"),
    no("max-snapshots", &["5", "0"], "no snapshot files are kept; the state itself is on disk"),
    no("max-wals", &["5", "0"], "the raft log is one database, cut after --snapshot-count entries"),
    no("memory-mlock", OFF, "the state is not mapped into memory; give the machine enough of it instead"),
    no("backend-bbolt-freelist-type", &["map", "array", ""], BBOLT),
    no("backend-batch-interval", &["", "0", "0s", "100ms"], BBOLT),
    no("backend-batch-limit", &["0", "10000"], BBOLT),
    no("bootstrap-defrag-threshold-megabytes", &["0", ""], "RocksDB gives space back by itself"),
    no("raft-read-timeout", &["5s"], "a silent peer connection is dropped after one --election-timeout"),
    no("raft-write-timeout", &["5s"], "a silent peer connection is dropped after one --election-timeout"),
    no(
        "initial-election-tick-advance",
        ON,
        "a member that starts never waits longer than one election timeout",
    ),
    no("v2-deprecation", &["write-only", "write-only-drop-data", "gone", ""], "there is no v2 store"),
    no("discovery", &[""], DISCOVERY),
    no("discovery-token", &[""], DISCOVERY),
    no("discovery-endpoints", &[""], DISCOVERY),
    no("discovery-dial-timeout", &["2s"], DISCOVERY),
    no("discovery-request-timeout", &["5s"], DISCOVERY),
    no("discovery-keepalive-time", &["2s"], DISCOVERY),
    no("discovery-keepalive-timeout", &["6s"], DISCOVERY),
    no("discovery-insecure-transport", ON, DISCOVERY),
    no("discovery-insecure-skip-tls-verify", OFF, DISCOVERY),
    no("discovery-cert", &[""], DISCOVERY),
    no("discovery-key", &[""], DISCOVERY),
    no("discovery-cacert", &[""], DISCOVERY),
    no("discovery-user", &[""], DISCOVERY),
    no("discovery-password", &[""], DISCOVERY),
    // Either value applies only after a discovery has failed.
    no("discovery-fallback", &["exit", "proxy"], DISCOVERY),
    no("discovery-proxy", &[""], DISCOVERY),
    no("discovery-srv", &[""], "members are not looked up in DNS; name them with --initial-cluster"),
    no("discovery-srv-name", &[""], "members are not looked up in DNS; name them with --initial-cluster"),
    no("grpc-keepalive-min-time", &["5s", "0", "0s"], "how often clients ping is not limited"),
    no("socket-reuse-address", &["true", "false"], "ports are always bound with SO_REUSEADDR"),
    no("client-cert-file", &[""], "nobody is called on the client port"),
    no("client-key-file", &[""], "nobody is called on the client port"),
    no("logger", &["zap", ""], "there is one logger; --log-format decides what it writes"),
    no("enable-distributed-tracing", OFF, TRACING),
    no("distributed-tracing-address", &["localhost:4317"], TRACING),
    no("distributed-tracing-service-name", &["etcd"], TRACING),
    no("distributed-tracing-instance-id", &[""], TRACING),
    no("distributed-tracing-sampling-rate", &["0"], TRACING),
    no("compaction-batch-limit", &["1000"], COMPACTION),
    no("compaction-sleep-interval", &["", "10ms", "0s"], COMPACTION),
    no("downgrade-check-time", &["", "5s"], "the storage has one version; a downgrade never runs"),
    no(
        "unsafe-no-fsync",
        OFF,
        "every acknowledged write is on a majority of disks; there is no switch for that",
    ),
    no("experimental-enable-lease-checkpoint", OFF, CHECKPOINTS),
    no("experimental-enable-lease-checkpoint-persist", OFF, CHECKPOINTS),
    no(
        "experimental-stop-grpc-service-on-defrag",
        &["true", "false", ""],
        "defragmenting does not stop the service",
    ),
    no(
        "experimental-txn-mode-write-with-shared-buffer",
        &["true", "false", ""],
        "transactions read from a version that nobody changes",
    ),
    // etcd 3.4 has these, and 3.5 and 3.6 dropped them.
    no("debug", OFF, "etcd 3.5 removed this flag; use --log-level=debug"),
    no("log-package-levels", &[""], "etcd 3.5 removed this flag; use --log-level"),
    no("enable-v2", OFF, V2),
    no("experimental-enable-v2v3", &[""], V2),
    no("proxy", &["off", ""], PROXY),
    no("proxy-failure-wait", &["5000", "0"], PROXY),
    no("proxy-refresh-interval", &["30000", "0"], PROXY),
    no("proxy-dial-timeout", &["1000", "0"], PROXY),
    no("proxy-write-timeout", &["5000", "0"], PROXY),
    no("proxy-read-timeout", &["0"], PROXY),
];

/// The flags above, and the variables of their names.
pub struct Etcd;

pub type Refused = refused::Refused<Etcd>;

impl refused::Table for Etcd {
    const REFUSALS: &'static [&'static [Refusal]] = &[REFUSALS];

    fn variable(flag: &str) -> Option<String> {
        Some(environment::variable(flag))
    }

    fn counts(matches: &ArgMatches) -> Result<bool, clap::Error> {
        environment::check_conflicts(matches)?;
        Ok(!environment::names_a_file(matches))
    }
}

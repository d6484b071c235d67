//! Flags of etcd whose subject does not exist here, or that would break a promise.
//!
//! A value that asks for what happens anyway is taken: a manifest that spells out etcd's defaults starts ours.

pub use balsa_base::flags::refused::Refusal;
use balsa_base::flags::refused::{self, no};
use clap::ArgMatches;

use super::environment;

const OFF: &[&str] = &["false", ""];
const ON: &[&str] = &["true"];

const DISCOVERY: &str = "only `balsa store` has discovery, with --discovery-endpoints and --discovery-token";
const TRACING: &str = "Balsa exports no traces; see the log and /metrics for request latency";
const CHECKPOINTS: &str = "leases are not checkpointed; a new leader resets each lease to its full TTL";
const BBOLT: &str = "Balsa stores data in RocksDB, so bbolt settings do not apply";
const COMPACTION: &str = "only `balsa store` and `balsa up` take it";
const PROXY: &str = "Balsa has no proxy mode; put a TCP load balancer in front of the members";
const V2: &str = "Balsa has no v2 API; migrate its clients to v3 first";

pub const REFUSALS: &[Refusal] = &[
    no("wal-dir", &[""], "the Raft log is always in the data directory; put --data-dir on the faster disk"),
    no("max-snapshots", &["5", "0"], "Balsa keeps no snapshot files, because its database is the snapshot"),
    no("max-wals", &["5", "0"], "old Raft log files are removed automatically; see --snapshot-count"),
    no("memory-mlock", OFF, "the database is not memory-mapped, so it cannot be locked in memory"),
    no("backend-bbolt-freelist-type", &["map", "array", ""], BBOLT),
    no("backend-batch-interval", &["", "0", "0s", "100ms"], BBOLT),
    no("backend-batch-limit", &["0", "10000"], BBOLT),
    no("bootstrap-defrag-threshold-megabytes", &["0", ""], "RocksDB reclaims space automatically"),
    no(
        "raft-read-timeout",
        &["5s"],
        "an unresponsive peer connection is closed after one --election-timeout",
    ),
    no(
        "raft-write-timeout",
        &["5s"],
        "an unresponsive peer connection is closed after one --election-timeout",
    ),
    no("initial-election-tick-advance", ON, "a starting member never waits longer than one election timeout"),
    no("v2-deprecation", &["write-only", "write-only-drop-data", "gone", ""], "Balsa has no v2 store"),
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
    no("discovery-srv", &[""], "Balsa has no DNS discovery; list the members in --initial-cluster"),
    no("discovery-srv-name", &[""], "Balsa has no DNS discovery; list the members in --initial-cluster"),
    no("grpc-keepalive-min-time", &["5s", "0", "0s"], "Balsa does not limit how often clients ping"),
    no("socket-reuse-address", &["true", "false"], "ports are always bound with SO_REUSEADDR"),
    no(
        "client-cert-file",
        &[""],
        "the store never connects to a client port, so it needs no certificate for that",
    ),
    no(
        "client-key-file",
        &[""],
        "the store never connects to a client port, so it needs no certificate for that",
    ),
    no("logger", &["zap", ""], "Balsa has only one logger; choose its format with --log-format"),
    no("enable-distributed-tracing", OFF, TRACING),
    no("distributed-tracing-address", &["localhost:4317"], TRACING),
    no("distributed-tracing-service-name", &["etcd"], TRACING),
    no("distributed-tracing-instance-id", &[""], TRACING),
    no("distributed-tracing-sampling-rate", &["0"], TRACING),
    no("compaction-batch-limit", &["1000"], COMPACTION),
    no("compaction-sleep-interval", &["", "10ms", "0s"], COMPACTION),
    no(
        "downgrade-check-time",
        &["", "5s"],
        "Balsa has only one storage version, so it never checks for a downgrade",
    ),
    no("unsafe-no-fsync", OFF, "Balsa always syncs a write to a majority of disks before acknowledging it"),
    no("experimental-enable-lease-checkpoint", OFF, CHECKPOINTS),
    no("experimental-enable-lease-checkpoint-persist", OFF, CHECKPOINTS),
    no(
        "experimental-stop-grpc-service-on-defrag",
        &["true", "false", ""],
        "a member keeps serving during defragmentation",
    ),
    no(
        "experimental-txn-mode-write-with-shared-buffer",
        &["true", "false", ""],
        "transactions read from an immutable snapshot",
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

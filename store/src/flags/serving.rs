//! How the ports serve, and what is told about it.

use std::time::Duration;

use clap::ArgAction;

use crate::config::{ConfigError, Serving, parse_urls};
use crate::limits;
use balsa_base::flags::duration;

#[derive(Debug, Clone, clap::Args)]
pub struct ServingFlags {
    /// Separate URLs for HTTP requests such as /health, /version and /metrics. If set, --listen-client-urls serves only gRPC.
    #[arg(long, env = "ETCD_LISTEN_CLIENT_HTTP_URLS")]
    pub listen_client_http_urls: Option<String>,

    /// Additional URLs that serve metrics and health checks.
    #[arg(long, env = "ETCD_LISTEN_METRICS_URLS")]
    pub listen_metrics_urls: Option<String>,

    /// Maximum concurrent streams per client connection.
    #[arg(long, env = "ETCD_MAX_CONCURRENT_STREAMS", default_value_t = u32::MAX)]
    pub max_concurrent_streams: u32,

    /// How often to ping an idle client; 0 disables pings.
    #[arg(long, env = "ETCD_GRPC_KEEPALIVE_INTERVAL", default_value = "2h", value_parser = duration::parse)]
    pub grpc_keepalive_interval: Duration,

    /// How long to wait for the reply to a ping before closing the connection.
    #[arg(long, env = "ETCD_GRPC_KEEPALIVE_TIMEOUT", default_value = "20s", value_parser = duration::parse)]
    pub grpc_keepalive_timeout: Duration,

    /// Let another process bind the same ports (SO_REUSEPORT).
    #[arg(long, env = "ETCD_SOCKET_REUSE_PORT", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", default_value_t = false, action = ArgAction::Set)]
    pub socket_reuse_port: bool,

    /// Also serve the API as JSON under /v3.
    #[arg(long, env = "ETCD_ENABLE_GRPC_GATEWAY", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", default_value_t = true, action = ArgAction::Set)]
    pub enable_grpc_gateway: bool,

    /// Comma-separated origins allowed by CORS; `*` allows all.
    #[arg(long, env = "ETCD_CORS", default_value = "*", value_delimiter = ',')]
    pub cors: Vec<String>,

    /// Host names accepted in HTTP requests without TLS; `*` accepts all.
    #[arg(long, env = "ETCD_HOST_WHITELIST", default_value = "*", value_delimiter = ',')]
    pub host_whitelist: Vec<String>,

    /// Level of detail of the metrics; `extensive` adds latency histograms for RPCs.
    #[arg(long, env = "ETCD_METRICS", default_value = "basic", value_parser = ["basic", "extensive"])]
    pub metrics: String,

    /// Log a warning for requests that take longer than this.
    #[arg(long, env = "ETCD_WARNING_UNARY_REQUEST_DURATION", default_value = "300ms", value_parser = duration::parse)]
    pub warning_unary_request_duration: Duration,

    /// Log a warning and count a slow apply when applying takes longer than this.
    #[arg(long, env = "ETCD_WARNING_APPLY_DURATION", default_value = "100ms", value_parser = duration::parse)]
    pub warning_apply_duration: Duration,

    /// Interval between progress notifications to idle watchers that request them.
    #[arg(long, env = "ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL", default_value = "10m", value_parser = duration::parse)]
    pub watch_progress_notify_interval: Duration,

    /// Number of Raft entries to keep when the log is truncated, so that slow followers can catch up.
    #[arg(long, env = "ETCD_SNAPSHOT_CATCHUP_ENTRIES", default_value_t = limits::MAX_CATCH_UP_ENTRIES)]
    pub snapshot_catchup_entries: u64,

    /// Has no effect except a warning, because Balsa has no Go profiler. Accepted because etcd's sample configuration sets it.
    #[arg(long, env = "ETCD_ENABLE_PPROF", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", default_value_t = false, action = clap::ArgAction::Set,
          value_parser = clap::builder::FalseyValueParser::new())]
    pub enable_pprof: bool,
}

impl ServingFlags {
    pub fn serving(&self) -> Result<Serving, ConfigError> {
        let urls = |flag, list: &Option<String>| match list.as_deref() {
            None | Some("") => Ok(Vec::new()),
            Some(list) => parse_urls(flag, list),
        };
        Ok(Serving {
            http_urls: urls("listen-client-http-urls", &self.listen_client_http_urls)?,
            metrics_urls: urls("listen-metrics-urls", &self.listen_metrics_urls)?,
            max_concurrent_streams: self.max_concurrent_streams,
            ping_interval: Some(self.grpc_keepalive_interval).filter(|interval| !interval.is_zero()),
            ping_timeout: self.grpc_keepalive_timeout,
            reuse_port: self.socket_reuse_port,
            cors: self.cors.clone(),
            host_whitelist: self.host_whitelist.clone(),
            gateway: self.enable_grpc_gateway,
            extensive_metrics: self.metrics == "extensive",
            slow_request: self.warning_unary_request_duration,
            slow_apply: self.warning_apply_duration,
            watch_progress_interval: self
                .watch_progress_notify_interval
                .max(limits::MIN_WATCH_PROGRESS_INTERVAL),
            wants_profiles: self.enable_pprof,
            catch_up_entries: self.snapshot_catchup_entries,
        })
    }
}

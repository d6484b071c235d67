//! Flags that every program of Kubernetes has. Source: `k8s.io/component-base` v0.36.

mod features;
pub mod gates;
pub mod serving;

pub use crate::compat::{ExtraFeature, Feature};
pub use features::{Features, Gate};
pub use serving::ServingFlags;

use super::refused::{Refusal, no};

const OFF: &[&str] = &["false", ""];
const LINES: &str = "logs are written to stderr without buffering";
const METRICS: &str = "the set of metrics is fixed; filter metrics in your scraper";
const VERSION: &str = "Balsa implements only the API of Kubernetes 1.37";
const PROFILES: &str = "Balsa has no Go profiler; use `perf record -p PID`";

pub const REFUSALS: &[Refusal] = &[
    no("vmodule", &[""], "set RUST_LOG, as in RUST_LOG=info,balsa_apiserver::cache=debug"),
    no("log-flush-frequency", &["5s"], LINES),
    no("log-json-info-buffer-size", &["0"], LINES),
    no("log-json-split-stream", OFF, LINES),
    no("log-text-info-buffer-size", &["0"], LINES),
    no("log-text-split-stream", OFF, LINES),
    no("allow-metric-labels", &[""], METRICS),
    no("allow-metric-labels-manifest", &[""], METRICS),
    no("disabled-metrics", &[""], METRICS),
    no("show-hidden-metrics-for-version", &[""], METRICS),
    no("emulated-version", &["", "1.36", "kube=1.36", "1.37", "kube=1.37"], VERSION),
    no("min-compatibility-version", &["", "1.36", "kube=1.36", "1.37", "kube=1.37"], VERSION),
    no("profiling", OFF, PROFILES),
    no("contention-profiling", OFF, PROFILES),
];

/// The logging flags.
#[derive(Debug, Clone, clap::Args)]
pub struct LogFlags {
    /// Log verbosity: 0 to 3 is info, 4 is debug, 5 or more is trace. RUST_LOG overrides it
    #[arg(short = 'v', long = "v", value_name = "LEVEL", default_value_t = 0)]
    pub verbosity: u32,
    /// Log format
    #[arg(long, default_value = "json", value_parser = ["json", "text"])]
    pub logging_format: String,
}

impl LogFlags {
    pub fn level(&self) -> &'static str {
        match self.verbosity {
            0..4 => "info",
            4 => "debug",
            _ => "trace",
        }
    }

    pub fn is_text(&self) -> bool {
        self.logging_format == "text"
    }
}

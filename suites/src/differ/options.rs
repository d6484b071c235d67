//! The command line of `./dev differ`.

use std::path::PathBuf;

use clap::Parser;
use regex::Regex;

/// Sends the same generated requests to Balsa's API server and to kube-apiserver, and reports where they differ.
#[derive(Parser)]
#[command(name = "differ", args_override_self = true)]
pub struct Options {
    /// Seed of the generator. The same seed gives the same requests.
    #[arg(long, default_value_t = 1)]
    pub(super) seed: u64,
    /// Stop after this many requests have been compared.
    #[arg(long, default_value_t = 20_000)]
    pub(super) requests: usize,
    /// Generate only for resources that match, such as `^apps/v1/` or `/pods$`. `expressions` is CEL in policies.
    #[arg(long, value_name = "REGEX")]
    pub(super) only: Option<Regex>,
    /// Minimize the scripts of this many distinct differences, the most frequent first.
    #[arg(long, value_name = "CAUSES", default_value_t = 20)]
    pub(super) shrink: usize,
    /// Replay these scripts on both servers instead of generating requests.
    #[arg(long, value_name = "SCRIPT", num_args = 1.., conflicts_with_all = ["seed", "requests", "only", "shrink"])]
    pub(super) replay: Vec<PathBuf>,
    /// Send the YAML and JSON documents of this folder instead of generated requests. With --replay, only create its CRDs and namespaces.
    #[arg(long, value_name = "FOLDER", conflicts_with_all = ["seed", "requests", "only"])]
    pub(super) manifests: Option<PathBuf>,
    /// Write kube-apiserver's responses into the replayed scripts.
    #[arg(long, requires = "replay")]
    pub(super) record: bool,
    /// The balsa binary.
    #[arg(long, value_name = "PATH")]
    pub(super) balsa: PathBuf,
    /// The kube-apiserver binary. Without this flag, Go builds it from the module of the conformance suite.
    #[arg(long, value_name = "PATH")]
    pub(super) kube_apiserver: Option<PathBuf>,
    /// Directory into which Go builds kube-apiserver.
    #[arg(long, value_name = "FOLDER", required_unless_present = "kube_apiserver")]
    pub(super) go_output: Option<PathBuf>,
    /// Directory for results. Each seed gets a subdirectory with one script for each distinct difference.
    #[arg(long, value_name = "FOLDER")]
    pub(super) output: PathBuf,
    /// Directory of the sample objects, the field values and the accepted differences.
    #[arg(long, value_name = "FOLDER", default_value = super::data::FOLDER)]
    pub(super) data: PathBuf,
}

//! `--tracing-config-file`: which collector is told, and of how many requests.

use std::path::{Path, PathBuf};

use serde::Deserialize;
use tonic::transport::Endpoint;

#[derive(Debug, Clone, clap::Args)]
pub struct TracingArgs {
    /// TracingConfiguration file that sets the OTLP collector and the sampling rate
    #[arg(long)]
    pub tracing_config_file: Option<PathBuf>,
}

#[derive(Clone, Debug)]
pub struct TracingConfig {
    pub(super) collector: Endpoint,
    /// Of requests that belong to no trace yet.
    pub(super) samples_per_million: u32,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct File {
    api_version: String,
    kind: String,
    endpoint: Option<String>,
    sampling_rate_per_million: Option<i64>,
}

const VERSIONS: [&str; 3] =
    ["apiserver.config.k8s.io/v1", "apiserver.config.k8s.io/v1beta1", "apiserver.config.k8s.io/v1alpha1"];
/// Where OTLP's collectors listen.
const DEFAULT_ENDPOINT: &str = "localhost:4317";

impl TracingArgs {
    /// None without a file: then nothing is traced.
    pub fn config(&self) -> Result<Option<TracingConfig>, String> {
        let Some(path) = &self.tracing_config_file else { return Ok(None) };
        read(path).map(Some).map_err(|why| format!("--tracing-config-file {}: {why}", path.display()))
    }
}

#[expect(clippy::disallowed_methods, reason = "runs before the server starts")]
fn read(path: &Path) -> Result<TracingConfig, String> {
    parse(&std::fs::read_to_string(path).map_err(|error| error.to_string())?)
}

fn parse(text: &str) -> Result<TracingConfig, String> {
    let file: File = balsa_base::yaml::from_str(text).map_err(|error| error.to_string())?;
    if file.kind != "TracingConfiguration" || !VERSIONS.contains(&file.api_version.as_str()) {
        return Err(format!(
            "{} {} is not a TracingConfiguration of {}",
            file.api_version, file.kind, VERSIONS[0]
        ));
    }
    let samples_per_million = match file.sampling_rate_per_million.unwrap_or_default() {
        ..0 => return Err("samplingRatePerMillion: sampling rate must be positive".to_owned()),
        1_000_001.. => {
            let why = "sampling rate per million must be less than or equal to one million";
            return Err(format!("samplingRatePerMillion: {why}"));
        }
        rate => rate as u32,
    };
    let endpoint = file.endpoint.as_deref().unwrap_or(DEFAULT_ENDPOINT);
    Ok(TracingConfig { collector: collector(endpoint)?, samples_per_million })
}

/// Without TLS, as the stock server sends.
fn collector(endpoint: &str) -> Result<Endpoint, String> {
    let refused = |why: String| format!("endpoint {endpoint:?}: {why}");
    let url = match endpoint.split_once("://") {
        None => format!("http://{endpoint}"),
        // gRPC's form is dns://resolver/host:port; the resolver is the machine's own.
        Some(("dns", rest)) => format!("http://{}", rest.rsplit('/').next().unwrap_or_default()),
        Some(("unix", path)) => format!("unix://{path}"),
        Some((scheme, _)) => {
            return Err(refused(format!("unsupported scheme: {scheme}. Options are none, dns, or unix")));
        }
    };
    Endpoint::from_shared(url).map_err(|error| refused(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn configurations_are_read_as_by_a_stock_server() {
        let head = "apiVersion: apiserver.config.k8s.io/v1\nkind: TracingConfiguration\n";
        let rows = [
            ("", "http://localhost:4317/ 0"),
            ("endpoint: collector:99\nsamplingRatePerMillion: 100", "http://collector:99/ 100"),
            ("endpoint: dns:///collector:99", "http://collector:99/ 0"),
            (
                "endpoint: https://collector",
                "endpoint \"https://collector\": unsupported scheme: https. Options are none, dns, or unix",
            ),
            ("samplingRatePerMillion: -1", "samplingRatePerMillion: sampling rate must be positive"),
        ];
        for (rest, expect) in rows {
            let said = match parse(&format!("{head}{rest}\n")) {
                Ok(config) => format!("{} {}", config.collector.uri(), config.samples_per_million),
                Err(why) => why,
            };
            assert_eq!(said, expect);
        }
        assert!(parse(&format!("{head}endpiont: a\n")).is_err(), "a typing error");
        assert!(parse("apiVersion: v1\nkind: ConfigMap\n").is_err());
    }
}

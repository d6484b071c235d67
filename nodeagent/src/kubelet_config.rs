//! Applies a `KubeletConfiguration` (kubelet.config.k8s.io/v1beta1).
//!
//! A field that asks for what we do anyway, or is set to "default" (zero, empty), passes. Any other field is an error
//! that names it: an operator must not believe in a setting that does nothing. `upstream_fields.txt` lists them all.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use balsa_base::flags::duration;
use serde_json::Value;

pub use crate::compat::calls::{apply, apply_document};
use crate::config::{NodeConfig, RuntimeChoice};
use crate::config_file::{self, Document, is_default, read, typed};
use crate::error::Error;
use crate::host::thresholds::Thresholds;
use crate::pod::sysctls;
use crate::serve::tls_policy;
use crate::{fixed_fields, ignored_fields, proxy_config};

/// The kinds of documents that the node agent reads.
pub const KINDS: [&str; 2] = ["KubeletConfiguration", "KubeProxyConfiguration"];

/// Applies the file's documents of [`KINDS`]; the others belong to `balsa up`. An error names all wrong fields.
pub(crate) fn apply_file(path: &Path, config: &mut NodeConfig) -> Result<(), Error> {
    let mut documents = config_file::documents(path)?;
    documents.retain(|document| KINDS.contains(&config_file::kind(document)));
    let mut mistakes: Vec<String> =
        documents.iter().flat_map(|document| apply_fields(document, config)).collect();
    if documents.is_empty() {
        mistakes.push(format!("kind must be {}", KINDS.join(" or ")));
    }
    if mistakes.is_empty() {
        return Ok(());
    }
    Err(Error::Parse { path: path.to_path_buf(), message: mistakes.join("\n") })
}

/// Applies one document of [`KINDS`], and returns its mistakes.
#[doc(hidden)]
pub fn apply_fields(document: &Document, config: &mut NodeConfig) -> Vec<String> {
    let kind = config_file::kind(document);
    let apply = if kind == "KubeletConfiguration" { apply_field } else { proxy_config::apply_field };
    let fields = document.iter().filter(|(_, value)| !value.is_null());
    let mut mistakes: Vec<_> = fields.filter_map(|(name, value)| apply(name, value, config).err()).collect();
    if kind == "KubeletConfiguration" {
        mistakes.extend(config.pods.image_access.check().err());
    } else {
        proxy_config::note_unused_masquerading(config);
    }
    config.notes.extend(ignored_fields::warnings(document));
    mistakes.into_iter().map(|why| format!("{kind}: {why}")).collect()
}

fn apply_field(name: &str, value: &Value, config: &mut NodeConfig) -> Result<(), String> {
    if name == "featureGates" {
        let gates = balsa_base::json::entries(value).map(|(gate, is_on)| format!("{gate}={is_on}"));
        config.set_feature_gates(&gates.collect::<Vec<_>>().join(","));
    }
    match name {
        "apiVersion" | "kind" => {}
        "address" | "port" | "tlsCertFile" | "tlsPrivateKeyFile" | "podLogsDir" | "containerLogMaxSize"
            if value == "" || value == 0 => {}
        "staticPodPath" => config.static_pod_dir = non_empty(typed(name, value)?).map(PathBuf::from),
        "address" => {
            let address: IpAddr = typed(name, value)?;
            config.listen = SocketAddr::new(address, config.listen.port());
        }
        "port" => config.listen.set_port(typed(name, value)?),
        "tlsCertFile" | "tlsPrivateKeyFile" => {
            let path = PathBuf::from(typed::<String>(name, value)?);
            let pair = config.serving_files.get_or_insert_default();
            if name == "tlsCertFile" { pair.0 = path } else { pair.1 = path }
        }
        "authentication" => apply_authentication(value, config)?,
        "authorization" => apply_authorization(value)?,
        "clusterDNS" => config.cluster_dns = typed(name, value)?,
        "clusterDomain" => config.cluster_domain = typed(name, value)?,
        "resolvConf" => config.resolv_conf = PathBuf::from(typed::<String>(name, value)?),
        "maxPods" => config.max_pods = typed(name, value)?,
        "podLogsDir" => config.pod_logs_dir = PathBuf::from(typed::<String>(name, value)?),
        "registerNode" => config.register_node = typed(name, value)?,
        "registerWithTaints" => config.taints = typed(name, value)?,
        "cpuCFSQuota" => config.enforces_cpu_quota = typed(name, value)?,
        "allowedUnsafeSysctls" => {
            let patterns: Option<Vec<String>> = typed(name, value)?;
            let allowed = sysctls::Allowed::with_unsafe(&patterns.unwrap_or_default());
            config.sysctls = allowed.map_err(|error| format!("field {name}: {error}"))?;
        }
        _ if crate::worker::settings::Settings::FIELDS.contains(&name) => {
            config.pods.apply_field(name, value)?
        }
        "containerRuntimeEndpoint" => {
            if let Some(socket) = non_empty(typed(name, value)?) {
                config.runtime = RuntimeChoice::Endpoint(PathBuf::from(socket));
            }
        }
        "evictionHard" if value != &serde_json::json!({}) => {
            let thresholds = Thresholds::from_signals(&typed(name, value)?);
            config.thresholds = thresholds.map_err(|error| format!("field {name}: {error}"))?;
        }
        _ if crate::resources::apply_field(name, value, config)
            .map_err(|why| format!("field {name}: {why}"))? => {}
        "serializeImagePulls" => config.serializes_pulls = typed(name, value)?,
        _ if config.placement.apply_field(name, value)? => {}
        "rotateCertificates" => config.rotates_certificates = typed(name, value)?,
        "healthzPort" => config.healthz.set_port(typed(name, value)?),
        "enableServer" if value == false => config.server.is_disabled = true,
        "enableSystemLogHandler" if value == false => config.server.restrictions.refuses_system_logs = true,
        "enableDebuggingHandlers" if value == false => config.server.restrictions.refuses_debugging = true,
        "eventRecordQPS" if value == 0 => config.event_rate.per_second = Some(0),
        _ if is_default(value) => {}
        "healthzBindAddress" => config.healthz.set_ip(typed(name, value)?),
        "eventRecordQPS" => config.event_rate.per_second = typed(name, value)?,
        "eventBurst" => config.event_rate.burst = typed(name, value)?,
        "singleProcessOOMKill" => config.resources.oom_kills_one_process = typed(name, value)?,
        "providerID" => config.cloud.provider_id = typed(name, value)?,
        "cgroupDriver" => config.cgroup_driver = typed(name, value)?,
        "maxParallelImagePulls" => config.max_parallel_pulls = typed(name, value)?,
        "evictionPressureTransitionPeriod" => {
            let period = duration::parse(&typed::<String>(name, value)?);
            config.pressure_transition = period.map_err(|error| format!("field {name}: {error}"))?;
        }
        _ => apply_hardening(name, value, config)?,
    }
    Ok(())
}

/// `value` is not a zero value.
fn apply_hardening(name: &str, value: &Value, config: &mut NodeConfig) -> Result<(), String> {
    let settings = &mut config.server;
    match name {
        "tlsCipherSuites" => settings.tls.suites = tls_policy::suites(typed(name, value)?)?,
        "enableServer" | "enableDebuggingHandlers" if typed::<bool>(name, value)? => {}
        "tlsCurvePreferences" => settings.tls.groups = tls_policy::groups(typed(name, value)?)?,
        "tlsMinVersion" => settings.tls.min = tls_policy::min_version(&typed::<String>(name, value)?)?,
        "serverTLSBootstrap" => settings.requests_certificate = typed(name, value)?,
        "makeIPTablesUtilChains" => config.proxy_host.makes_util_chains = typed(name, value)?,
        "protectKernelDefaults" | "failSwapOn" | "failCgroupV1" if typed::<bool>(name, value)? => {
            crate::host::demands::check(name, Path::new("/"))?
        }
        "streamingConnectionIdleTimeout" => config
            .notes
            .push(format!("{name} has no effect, as upstream: set the runtime's stream_idle_timeout")),
        _ => fixed_fields::check(fixed_fields::KUBELET, name, value)?,
    }
    Ok(())
}

fn non_empty(text: String) -> Option<String> {
    Some(text).filter(|text| !text.is_empty())
}

/// The agent caches no review, so any `cacheTTL` holds, here and in `authorization`.
fn apply_authentication(value: &Value, config: &mut NodeConfig) -> Result<(), String> {
    if value["anonymous"]["enabled"] == true {
        return Err("authentication.anonymous.enabled: anonymous access to the node agent is not supported: set it to false"
            .to_owned());
    }
    let webhook = &value["webhook"]["enabled"];
    config.server.restrictions.refuses_tokens = webhook == false || webhook == "false";
    if let Some(path) = value["x509"]["clientCAFile"].as_str().filter(|path| !path.is_empty()) {
        if config.client_ca_pem.is_some() {
            config.notes.push(format!("--client-ca-file overrules clientCAFile {path}"));
            return Ok(());
        }
        config.server.client_ca_file = Some(path.into());
        config.client_ca_pem = Some(
            read(Path::new(path))
                .map_err(|error| format!("field authentication.x509.clientCAFile: {error}"))?,
        );
    }
    Ok(())
}

fn apply_authorization(value: &Value) -> Result<(), String> {
    match value["mode"].as_str() {
        None | Some("" | "Webhook") => Ok(()),
        Some(other) => Err(format!("authorization.mode {other} is not supported: use Webhook")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fixed_field_passes_with_its_default_and_is_otherwise_explained() {
        for (field, words) in [
            ("syncFrequency: 1m0s, logging: {format: text, verbosity: 0}, providerID: x", ""),
            ("syncFrequency: 2m", "period is fixed"),
            ("featureGates: {Other: true}", "does not have this feature"),
            ("tlsCipherSuites: [TLS_RSA_WITH_RC4_128_SHA]", "at least one"),
            ("tlsMinVersion: VersionTLS10", "use VersionTLS12"),
            ("memorySwap: {swapBehavior: UnlimitedSwap}", "`LimitedSwap`"),
        ] {
            let document =
                serde_saphyr::from_str(&format!("{{kind: KubeletConfiguration, {field}}}")).unwrap();
            let said = apply_fields(&document, &mut NodeConfig::in_data_dir(Path::new("/nowhere"))).concat();
            assert!(said.contains(words) && said.is_empty() == words.is_empty(), "{field}: {said}");
        }
    }

    #[test]
    fn known_fields_act_defaults_pass_and_the_rest_is_named() {
        let mut config = NodeConfig::in_data_dir(Path::new("/nowhere"));
        let document = serde_json::json!({
            "kind": "KubeletConfiguration", "apiVersion": "kubelet.config.k8s.io/v1beta1",
            "clusterDNS": ["10.96.0.10"], "maxPods": 42, "containerLogMaxSize": "1Mi",
            "kubeReserved": { "cpu": "100m" }, "systemReserved": { "cpu": "150m" },
            "syncFrequency": "0s", "memorySwap": {}, "cgroupDriver": "systemd",
            "serializeImagePulls": true, "evictionHard": { "memory.available": "0" },
        });
        assert_eq!(apply_fields(document.as_object().unwrap(), &mut config), [""; 0]);
        assert_eq!((config.parallel_pulls(), config.cgroup_driver), (1, crate::cgroup::Driver::Systemd));
        assert_eq!(config.thresholds.storage_available, None);
        assert_eq!(config.cluster_dns, ["10.96.0.10".parse::<IpAddr>().unwrap()]);
        assert_eq!((config.max_pods, config.log_rotation.max_bytes), (42, 1 << 20));
        assert_eq!(config.reserved.cpu_millis, 250);

        let strange =
            serde_json::json!({ "kind": "KubeletConfiguration", "cgroupDriver": "x", "podsPerCore": 1 });
        let mistakes = apply_fields(strange.as_object().unwrap(), &mut config);
        assert!(mistakes[0].contains("cgroupDriver") && mistakes[1].contains("podsPerCore"));
    }
}

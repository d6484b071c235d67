//! Applies every field of `upstream_fields.txt`, with its default and with another value.

use std::path::Path;

use serde_json::{Value, json};

use crate::config::NodeConfig;
use crate::ignored_fields::rows;
use crate::kubelet_config::{KINDS, apply_fields};

struct Outcome {
    mistakes: String,
    warnings: String,
    settings: String,
}

fn apply(kind: &str, field: &str, yaml: &str) -> Outcome {
    let value: Value = serde_saphyr::from_str(yaml).unwrap();
    let mut document = field.rsplit('.').fold(value, |inner, name| json!({ name: inner }));
    document["kind"] = json!(kind);
    if field == "preloadedImagesVerificationAllowlist" {
        document["imagePullCredentialsVerificationPolicy"] = json!("NeverVerifyAllowlistedImages");
    }
    let mut config = NodeConfig::in_data_dir(Path::new("/nowhere"));
    let mistakes = apply_fields(document.as_object().unwrap(), &mut config).concat();
    Outcome { mistakes, warnings: config.notes.concat(), settings: settings(&config) }
}

/// `NodeConfig` holds credentials, and so does not implement `Debug`.
fn settings(it: &NodeConfig) -> String {
    let node = (&it.taints, &it.cloud, it.register_node, &it.pod_logs_dir, &it.runtime, &it.static_pod_dir);
    let network =
        (&it.cluster_dns, &it.cluster_domain, &it.resolv_conf, &it.services, it.proxy_client.is_some());
    let ports = (it.listen, it.healthz, &it.client_ca_pem, &it.serving_files, it.rotates_certificates);
    let resources = (it.max_pods, &it.resources, it.thresholds, it.pressure_transition, &it.placement);
    let containers =
        (it.enforces_cpu_quota, &it.sysctls, it.log_rotation, it.cgroup_driver, it.parallel_pulls());
    let pods = (it.pods.seccomp_default, it.pods.ids_per_pod, it.pods.crash_loop, &it.pods.image_access);
    let others = (&it.server, &it.proxy_host, it.event_rate);
    format!("{:?}", (node, network, ports, resources, containers, pods, others))
}

#[test]
fn every_field_passes_with_its_default_and_otherwise_acts_or_says_why_not() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let kubeconfig = "{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}], \
        users: [{name: u, user: {token: t}}], \
        clusters: [{name: c, cluster: {server: 'https://api.test', certificate-authority-data: Y2E=}}]}";
    std::fs::write(&file, kubeconfig).unwrap();
    let mut failures = Vec::new();
    for (kind, row) in KINDS.into_iter().flat_map(|kind| rows(kind).map(move |row| (kind, row))) {
        let row = row.replace("FILE", file.path().to_str().unwrap());
        let [field, default, other, expected] = row.split(" | ").collect::<Vec<_>>()[..] else {
            panic!("{row}")
        };
        let (default, other) = (apply(kind, field, default), apply(kind, field, other));
        let passes = |it: &Outcome| it.mistakes.is_empty() || it.mistakes.contains("rules this machine out");
        let has_remedy = ["because", ": use ", ": set "].iter().any(|words| other.mistakes.contains(words));
        let is_right = match expected {
            "acts" => passes(&other) && other.settings != default.settings,
            "refused" => other.mistakes.contains(field) && has_remedy,
            "warns" => passes(&other) && other.warnings.contains(field),
            "holds" | "checks" => passes(&other) && other.warnings.is_empty(),
            _ => panic!("{row}"),
        };
        if !passes(&default) || !is_right {
            failures.push(format!("{row}: {} {} {}", default.mistakes, other.mistakes, other.warnings));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(KINDS.iter().all(|kind| rows(kind).count() > 50));
}

#[test]
fn a_misspelt_field_is_never_silent() {
    for kind in KINDS {
        for field in rows(kind).map(|row| format!("{}x", row.split(' ').next().unwrap())) {
            let zero = apply(kind, &field, "false");
            assert!(zero.mistakes.is_empty() && zero.warnings.contains(&field), "{field}: {}", zero.mistakes);
            let set = apply(kind, &field, "true");
            assert!((set.mistakes + &set.warnings).contains(&field), "{field}");
        }
    }
}

#[test]
fn an_empty_value_means_the_default() {
    for field in ["address", "port", "tlsCertFile", "tlsPrivateKeyFile", "podLogsDir", "containerLogMaxSize"]
    {
        let empty = apply(KINDS[0], field, if field == "port" { "0" } else { "''" });
        assert_eq!(empty.mistakes + &empty.settings, apply(KINDS[0], field, "null").settings, "{field}");
    }
}

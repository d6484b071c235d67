//! Applies a `KubeProxyConfiguration` (kubeproxy.config.k8s.io/v1alpha1).
//! The rules of [`crate::kubelet_config`] hold here too.

use std::path::PathBuf;

use balsa_base::flags::duration;
use balsa_client::ClientConfig;
use balsa_network::proxy::{ProxyMode, ipvs_scheduler};
use serde_json::Value;

use crate::config::Config;
use crate::config_file::{Document, is_default, typed, unsupported};
use crate::fixed_fields;

const METRICS_PORT: u16 = 10249;
const USER_AGENT: &str = concat!("kube-proxy/balsa-", env!("CARGO_PKG_VERSION"));
/// kubeadm prints this path, which exists only inside of kube-proxy's pod.
const KUBEADM_KUBECONFIG: &str = "/var/lib/kube-proxy/kubeconfig.conf";

pub fn apply_field(name: &str, value: &Value, config: &mut Config) -> Result<(), String> {
    match name {
        "apiVersion" | "kind" => {}
        _ if is_default(value) => {}
        "mode" => {
            let mode =
                typed::<String>(name, value)?.parse().map_err(|error| format!("field mode: {error}"))?;
            if config.services.proxy_mode == ProxyMode::Auto {
                config.services.proxy_mode = mode;
            }
        }
        "nftables" | "iptables" | "ipvs" => apply_section(name, &typed(name, value)?, config)?,
        "nodePortAddresses" => {
            let list = typed::<Vec<String>>(name, value)?.join(",");
            let addresses = list.parse().map_err(|error| format!("field {name}: {error}"))?;
            config.services.proxy.nodeport_addresses.get_or_insert(addresses);
        }
        "clusterCIDR" => {
            let range = typed(name, value)?;
            if *config.services.cluster_cidr.get_or_insert(range) != range {
                config.notes.push("--cluster-cidr overrules clusterCIDR".to_owned());
            }
        }
        "clientConnection" => apply_connection(&typed(name, value)?, config)?,
        "bindAddress" if value == "0.0.0.0" || value == "::" => {}
        "detectLocalMode" if value == "ClusterCIDR" => {}
        "metricsBindAddress" => {
            let with_default_port =
                |_| typed(name, value).map(|ip| std::net::SocketAddr::new(ip, METRICS_PORT));
            config.resources.exposure.proxy_metrics = Some(typed(name, value).or_else(with_default_port)?);
        }
        _ => fixed_fields::check(fixed_fields::PROXY, name, value)?,
    }
    Ok(())
}

fn apply_section(section: &str, fields: &Document, config: &mut Config) -> Result<(), String> {
    let settings = &mut config.services.proxy;
    let tuning = match section {
        "iptables" => &mut settings.iptables,
        "ipvs" => &mut settings.ipvs,
        _ => &mut settings.nftables,
    };
    for (field, value) in fields.iter().filter(|(_, value)| !is_default(value)) {
        let name = format!("{section}.{field}");
        let period = || {
            duration::parse(&typed::<String>(&name, value)?).map_err(|error| format!("field {name}: {error}"))
        };
        match (section, field.as_str()) {
            (_, "masqueradeAll") => tuning.masquerade_all = typed(&name, value)?,
            (_, "masqueradeBit") if value == 14 => {}
            (_, "minSyncPeriod") => tuning.min_sync_period = period()?,
            (_, "syncPeriod") => tuning.sync_period = Some(period()?),
            ("ipvs", "scheduler") => {
                let scheduler = ipvs_scheduler(&typed::<String>(&name, value)?);
                settings
                    .ipvs_scheduler
                    .get_or_insert(scheduler.map_err(|error| format!("field {name}: {error}"))?);
            }
            // Both hold always: external addresses never become local, and foreign virtual servers are left alone.
            ("ipvs", "strictARP" | "excludeCIDRs") => {}
            ("nftables", _) => return Err(unsupported(&name)),
            // Released agents start with any field in the other two sections.
            _ => config.notes.push(format!("the proxy's field {name} is not supported and has no effect")),
        }
    }
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "it runs at start-up")]
fn apply_connection(fields: &Document, config: &mut Config) -> Result<(), String> {
    for (field, value) in fields.iter().filter(|(_, value)| !is_default(value)) {
        let name = format!("clientConnection.{field}");
        match field.as_str() {
            "kubeconfig" => {
                let path: PathBuf = typed(&name, value)?;
                if value == KUBEADM_KUBECONFIG && !path.exists() {
                    config.notes.push(format!(
                        "there is no {KUBEADM_KUBECONFIG}; the proxy uses the node's kubeconfig"
                    ));
                } else {
                    let client = ClientConfig::from_kubeconfig(&path, USER_AGENT);
                    config.proxy_client = Some(client.map_err(|error| format!("field {name}: {error}"))?);
                }
            }
            "qps" | "burst" => {
                typed::<f64>(&name, value)?;
                config
                    .notes
                    .push(format!("{name} limits nothing: the proxy only watches, and watches are exempt"));
            }
            "contentType" | "acceptContentTypes" => {
                config.notes.push(format!("{name} has no effect: the proxy chooses gRPC or JSON by itself"));
            }
            _ => return Err(unsupported(&name)),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_proxy_gets_its_own_server_and_mode_and_names_a_field_that_it_lacks() {
        let folder = tempfile::tempdir().unwrap();
        let mut config = Config::in_data_dir(folder.path());
        let path = folder.path().join("proxy.conf");
        let connection = json!({ "kubeconfig": path, "qps": 0 });
        assert!(
            apply_field("clientConnection", &connection, &mut config).unwrap_err().contains("cannot read")
        );
        let kubeconfig = "{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}], \
            users: [{name: u, user: {token: t}}], \
            clusters: [{name: c, cluster: {server: 'https://api.test', certificate-authority-data: Y2E=}}]}";
        std::fs::write(path, kubeconfig).unwrap();
        apply_field("clientConnection", &connection, &mut config).unwrap();
        apply_field("mode", &json!("ipvs"), &mut config).unwrap();
        assert!(apply_field("mode", &json!("ipsv"), &mut config).is_err());
        apply_field("mode", &json!("iptables"), &mut config).unwrap();
        assert_eq!(config.services.proxy_mode, ProxyMode::Ipvs, "a mode that is set wins");
        apply_field("ipvs", &json!({ "scheduler": "lc", "tcpTimeout": "9s" }), &mut config).unwrap();
        assert_eq!(config.services.proxy.ipvs_scheduler.as_deref(), Some("lc"));
        assert!(apply_field("ipvs", &json!({ "scheduler": "best" }), &mut config).is_err());
        assert!(apply_field("nodePortAddresses", &json!(["primary", "10.0.0.0/8"]), &mut config).is_err());
        assert_eq!(config.notes, ["the proxy's field ipvs.tcpTimeout is not supported and has no effect"]);
        assert_eq!(config.proxy_client.unwrap().server, "https://api.test");
    }
}

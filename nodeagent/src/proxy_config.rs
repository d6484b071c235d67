//! Applies a `KubeProxyConfiguration` (kubeproxy.config.k8s.io/v1alpha1).
//! The rules of [`crate::kubelet_config`] hold here too.

use std::net::SocketAddr;
use std::path::PathBuf;

use balsa_base::flags::duration;
use balsa_client::ClientConfig;
use balsa_network::proxy::{ProxyMode, ipvs_scheduler};
use serde_json::Value;

use crate::config::NodeConfig;
use crate::config_file::{Document, is_default, typed, unsupported};
use crate::fixed_fields;
use crate::host::conntrack::IPVS_TIMEOUTS;

const METRICS_PORT: u16 = 10249;
const HEALTH_PORT: u16 = 10256;
const USER_AGENT: &str = concat!("kube-proxy/balsa-", env!("CARGO_PKG_VERSION"));
/// kubeadm prints this path, which exists only inside of kube-proxy's pod.
const KUBEADM_KUBECONFIG: &str = "/var/lib/kube-proxy/kubeconfig.conf";

pub fn apply_field(name: &str, value: &Value, config: &mut NodeConfig) -> Result<(), String> {
    // Unlike in the other fields, false is not the default here.
    if name == "iptables" && value["localhostNodePorts"] == false {
        config.proxy_host.options.closes_localhost = true;
    }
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
        "metricsBindAddress" => config.proxy_host.ports.metrics = Some(address(name, value, METRICS_PORT)?),
        "healthzBindAddress" => config.proxy_host.ports.health = Some(address(name, value, HEALTH_PORT)?),
        "bindAddressHardFail" => config.proxy_host.ports.are_required = typed(name, value)?,
        "conntrack" => {
            for (field, value) in typed::<Document>(name, value)? {
                config.proxy_host.conntrack.apply_field(&field, &value)?;
            }
        }
        _ => fixed_fields::check(fixed_fields::PROXY, name, value)?,
    }
    Ok(())
}

/// Upstream's default mode is iptables, so its files often have this field without a mode.
pub fn note_unused_masquerading(config: &mut NodeConfig) {
    let settings = &config.services.proxy;
    if config.services.proxy_mode == ProxyMode::Auto
        && settings.iptables.masquerade_all
        && !settings.nftables.masquerade_all
    {
        config.notes.push(
            "iptables.masqueradeAll has no effect in the default mode: set nftables.masqueradeAll".to_owned(),
        );
    }
}

fn address(name: &str, value: &Value, default_port: u16) -> Result<SocketAddr, String> {
    let address =
        typed(name, value).or_else(|_| typed(name, value).map(|ip| SocketAddr::new(ip, default_port)));
    address.map_err(|_| {
        format!("field {name}: give an IP address, such as 127.0.0.1 or 127.0.0.1:{default_port}")
    })
}

fn apply_section(section: &str, fields: &Document, config: &mut NodeConfig) -> Result<(), String> {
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
            ("nftables", _) => fixed_fields::check(fixed_fields::PROXY, &name, value)?,
            // Released agents start with any field and value in the other two sections.
            ("ipvs", field) if IPVS_TIMEOUTS.contains(&field) => {
                config.notes.extend(config.proxy_host.conntrack.apply_ipvs_field(field, value).err())
            }
            ("iptables", "masqueradeBit") => {
                config.notes.extend(fixed_fields::check(fixed_fields::PROXY, &name, value).err())
            }
            // `ignored_fields` warns of unknown names.
            _ => {}
        }
    }
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "it runs at start-up")]
fn apply_connection(fields: &Document, config: &mut NodeConfig) -> Result<(), String> {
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
        let mut config = NodeConfig::in_data_dir(folder.path());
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
        apply_field("ipvs", &json!({ "scheduler": "lc", "tcpTimeout": "soon" }), &mut config).unwrap();
        assert_eq!(config.services.proxy.ipvs_scheduler.as_deref(), Some("lc"));
        assert!(apply_field("ipvs", &json!({ "scheduler": "best" }), &mut config).is_err());
        assert!(apply_field("nodePortAddresses", &json!(["primary", "10.0.0.0/8"]), &mut config).is_err());
        assert_eq!(config.notes, ["field ipvs.tcpTimeout must be a duration of at least 1s"]);
        assert_eq!(config.proxy_client.unwrap().server, "https://api.test");
    }
}

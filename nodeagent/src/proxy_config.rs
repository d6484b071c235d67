//! `KubeProxyConfiguration` (kubeproxy.config.k8s.io/v1alpha1), by the rules of [`crate::kubelet_config`].

use std::path::PathBuf;

use balsa_proto::client::ClientConfig;
use serde_json::Value;

use crate::config::Config;
use crate::config_file::{Document, is_default, typed, unsupported};

const USER_AGENT: &str = concat!("kube-proxy/balsa-", env!("CARGO_PKG_VERSION"));
/// kubeadm prints this path, which exists only inside of kube-proxy's pod.
const KUBEADM_KUBECONFIG: &str = "/var/lib/kube-proxy/kubeconfig.conf";

pub fn apply_field(name: &str, value: &Value, config: &mut Config) -> Result<(), String> {
    match name {
        "apiVersion" | "kind" => {}
        _ if is_default(value) => {}
        "mode" => match value.as_str() {
            Some("nftables") => {}
            Some(mode @ ("iptables" | "ipvs")) => {
                config
                    .notes
                    .push(format!("proxy mode {mode} is not available; nftables serves the Services"));
            }
            _ => return Err(format!("field mode: {value} is none of nftables, iptables and ipvs")),
        },
        // These only tune a mode that is not in use. masqueradeAll would change the addresses that pods see.
        "iptables" | "ipvs" if value["masqueradeAll"] != true => {
            config.notes.push(format!("the proxy's section {name} has no effect on nftables"));
        }
        "clusterCIDR" => {
            let range = typed(name, value)?;
            if *config.services.cluster_cidr.get_or_insert(range) != range {
                config.notes.push("--cluster-cidr overrules clusterCIDR".to_owned());
            }
        }
        "clientConnection" => apply_connection(&typed(name, value)?, config)?,
        "bindAddress" if value == "0.0.0.0" => {}
        "detectLocalMode" if value == "ClusterCIDR" => {}
        _ => return Err(unsupported(name)),
    }
    Ok(())
}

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
    fn the_proxy_gets_its_own_server_and_names_a_mode_that_it_lacks() {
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
        assert!(apply_field("iptables", &json!({ "masqueradeAll": true }), &mut config).is_err());
        assert_eq!(config.notes, ["proxy mode ipvs is not available; nftables serves the Services"]);
        assert_eq!(config.proxy_client.unwrap().server, "https://api.test");
    }
}

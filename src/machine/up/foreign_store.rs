//! A store outside of `balsa up` may hold a cluster already: its certificates must be here before this machine makes any.
//!
//! Two machines with a CA each would refuse each other's clients, nodes and tokens.

#![expect(clippy::disallowed_methods, reason = "runs before the components start")]

use std::time::Duration;

use anyhow::{Context, Result, bail};
use balsa_apiserver::storage::{EtcdConfig, Store, StoreError};

use crate::cluster::machines::{State, StoreClient};
use crate::cluster::settings::Settings;

/// Every apiserver writes the CA of its clients here.
const CLIENT_CA: [&str; 3] = ["configmaps", "kube-system", "extension-apiserver-authentication"];
const PEM_END: &str = "-----END CERTIFICATE-----";
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Waits until the store answers.
pub async fn check(settings: &Settings) -> Result<()> {
    let Settings { layout, state, .. } = settings;
    // A machine that joined has the CA of this store's cluster, and starts its node also while the store is down.
    let is_proven = State::find(layout)?.is_some_and(|saved| {
        saved.token_id.is_some() && saved.cluster.etcd_servers == state.cluster.etcd_servers
    });
    if !state.cluster.has_foreign_store() || !state.identity.role.is_control_plane() || is_proven {
        return Ok(());
    }
    let client = StoreClient::new(layout, state);
    let servers = client.endpoints.join(",");
    let given = settings
        .args
        .apiserver_arg
        .iter()
        .rev()
        .find_map(|flag| flag.trim_start_matches('-').strip_prefix("etcd-prefix="));
    let prefix = given.unwrap_or("/registry").to_owned();
    let config = EtcdConfig { tls: Some(client.tls()?), servers: client.endpoints, prefix };
    let store = Store::connect(&config).with_context(|| format!("--etcd-servers {servers}"))?;
    let key = store.key(CLIENT_CA[0], CLIENT_CA[1], CLIENT_CA[2]);
    let mut is_told = false;
    let stored = loop {
        match store.get(&key).await {
            Ok(stored) => break stored,
            Err(error @ (StoreError::Unavailable(_) | StoreError::Timeout)) => {
                if !is_told {
                    println!("  waiting for the store at {servers}: {error}");
                    is_told = true;
                }
            }
            Err(error) => return Err(error).with_context(|| format!("read {key} of the store at {servers}")),
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    };
    let Some(stored) = stored else { return Ok(()) };
    let path = settings.layout.pki_file("ca.crt");
    let remedy = "join that cluster with the balsa join line that balsa token create --control-plane prints on one of its machines, or copy its folder pki here if none is left, or use an empty store";
    match std::fs::read_to_string(&path) {
        // While the CA is being replaced, the store may not have the new one yet.
        Ok(cas) if cas.split_inclusive(PEM_END).any(|ca| holds(&stored.bytes, ca)) => Ok(()),
        Ok(_) => {
            bail!("the store at {servers} holds a cluster with another CA than {}: {remedy}", path.display())
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            bail!(
                "the store at {servers} holds a cluster already, and its CA is not on this machine: {remedy}"
            )
        }
        Err(error) => Err(error).with_context(|| format!("read {}", path.display())),
    }
}

/// Whether the object has every line of the certificate, in JSON or in protobuf.
fn holds(object: &[u8], certificate_pem: &str) -> bool {
    let mut lines = certificate_pem.lines().map(str::trim).filter(|line| !line.is_empty()).peekable();
    lines.peek().is_some()
        && lines.all(|line| object.windows(line.len()).any(|window| window == line.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::holds;

    #[test]
    fn a_certificate_is_found_line_by_line() {
        let pem = "-----BEGIN CERTIFICATE-----\nMIIB\nQUJD\n-----END CERTIFICATE-----\n";
        let json = serde_json::json!({ "data": { "client-ca-file": format!("{pem}{pem}") } }).to_string();
        assert!(holds(json.as_bytes(), pem));
        assert!(holds(format!("k8s\0\n{pem}").as_bytes(), pem));
        assert!(!holds(json.as_bytes(), &pem.replace("QUJD", "QUJE")));
        assert!(!holds(json.as_bytes(), ""));
    }
}

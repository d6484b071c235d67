//! Reads an EgressSelectorConfiguration.

use std::path::PathBuf;
use std::sync::Arc;

use balsa_base::reloading_cert::ReloadingCert;
use balsa_base::tls_client;
use http::Uri;
use rustls::ClientConfig;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::ServerName;
use serde::Deserialize;

use super::proxy::Proxy;
use super::{Network, Routes, host_and_port};
use crate::trust;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct File {
    api_version: String,
    kind: String,
    #[serde(default)]
    egress_selections: Vec<Selection>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Selection {
    name: String,
    connection: Connection,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Connection {
    proxy_protocol: String,
    transport: Option<Transport>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Transport {
    tcp: Option<Tcp>,
    uds: Option<Uds>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Uds {
    uds_name: PathBuf,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Tcp {
    url: String,
    tls_config: Option<Tls>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Tls {
    #[serde(default)]
    ca_bundle: String,
    client_cert: PathBuf,
    client_key: PathBuf,
    tls_server_name: Option<String>,
}

pub fn parse(text: &str) -> Result<Routes, String> {
    let file: File = balsa_base::yaml::from_str(text).map_err(|error| error.to_string())?;
    let version = file.api_version.strip_prefix("apiserver.k8s.io/");
    if file.kind != "EgressSelectorConfiguration" || !matches!(version, Some("v1alpha1" | "v1beta1")) {
        return Err("give an EgressSelectorConfiguration of apiserver.k8s.io/v1beta1".to_owned());
    }
    let mut routes = Routes::new();
    for Selection { name, connection } in file.egress_selections {
        let proxy = connection.proxy().map_err(|why| format!("{name}: {why}"))?;
        let network = match name.to_lowercase().as_str() {
            "etcd" if proxy.is_none() => continue,
            "etcd" => return Err("etcd: a proxy for the store is not supported: use Direct".to_owned()),
            "master" => Network::ControlPlane,
            name => {
                Network::named(name).ok_or(format!("{name}: the names are cluster, controlplane and etcd"))?
            }
        };
        if routes.insert(network, proxy.map(Into::into)).is_some() {
            return Err(format!("{name}: give each name once"));
        }
    }
    Ok(routes)
}

impl Connection {
    fn proxy(self) -> Result<Option<Proxy>, String> {
        let Transport { tcp, uds } = self.transport.unwrap_or_default();
        match (self.proxy_protocol.as_str(), tcp, uds) {
            ("Direct", None, None) => Ok(None),
            ("GRPC", None, Some(uds)) => Ok(Some(Proxy::Grpc(uds.uds_name))),
            ("HTTPConnect", None, Some(uds)) => Ok(Some(Proxy::Unix(uds.uds_name))),
            ("HTTPConnect", Some(tcp), None) => tcp.proxy().map(Some),
            _ => {
                Err("use Direct without a transport, GRPC with uds, or HTTPConnect with uds or tcp"
                    .to_owned())
            }
        }
    }
}

impl Tcp {
    fn proxy(self) -> Result<Proxy, String> {
        let url: Uri = self.url.parse().unwrap_or_default();
        let tls = match (url.scheme_str(), self.tls_config) {
            (Some("http"), None) => None,
            (Some("https"), Some(tls)) => Some(tls.load(host_and_port(&url).0)?),
            _ => return Err("give an https:// URL with tlsConfig, or an http:// URL without".to_owned()),
        };
        Ok(Proxy::Tcp { url, tls })
    }
}

impl Tls {
    #[expect(clippy::disallowed_methods, reason = "it runs at start-up")]
    fn load(self, host: &str) -> Result<(Arc<ClientConfig>, ServerName<'static>), String> {
        let pem = (!self.ca_bundle.is_empty()).then(|| std::fs::read(&self.ca_bundle)).transpose();
        let pem = pem.map_err(|error| format!("{}: {error}", self.ca_bundle))?;
        let mut config = tls_client::anonymous(trust::of_pem(pem.as_deref())?);
        let identity =
            ReloadingCert::open(self.client_cert, self.client_key, aws_lc_rs::default_provider().into());
        config.client_auth_cert_resolver = Arc::new(identity.map_err(|error| error.to_string())?);
        let name = self.tls_server_name.filter(|name| !name.is_empty()).unwrap_or_else(|| host.to_owned());
        Ok((config.into(), name.try_into().map_err(|error| format!("tlsServerName: {error}"))?))
    }
}

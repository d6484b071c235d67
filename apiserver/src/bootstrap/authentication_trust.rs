//! `kube-system/extension-apiserver-authentication`: how API servers behind this one learn whom to believe.
//!
//! It names the CA of clients, and that of the proxy which says in headers who asks: this server. Several servers write to it,
//! each with its own flags, so that all their CAs and headers are in it; CAs that have expired are left out. It is written again
//! whenever somebody changes or deletes it, and when `--client-ca-file` changes. Source: kube-apiserver's `clusterauthenticationtrust` controller (behaviour).

use std::sync::Arc;
use std::time::SystemTime;

use balsa_schema::error::ApiError;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Map, Value, json};
use tokio_util::sync::CancellationToken;
use x509_parser::prelude::{FromDer, X509Certificate};

use super::{Facts, ensure, target};
use crate::authn::RequestHeaders;
use crate::cache::ApiObject;
use crate::limits;
use crate::pipeline::change::{Aspect, Change};
use crate::pipeline::{Api, Target, Writer};

const END: &str = "-----END CERTIFICATE-----";

/// What this server adds.
struct Trust {
    /// The certificates that client certificates must end in.
    client_ca_pem: Arc<String>,
    request_headers: Option<RequestHeaders>,
}

impl Trust {
    fn now(api: &Api, facts: &Facts) -> Trust {
        Trust {
            client_ca_pem: api.authenticator.client_ca_pem(),
            request_headers: facts.request_headers.clone(),
        }
    }
}

pub(super) async fn ensure_all(api: &Api, facts: &Facts) -> Result<(), ApiError> {
    sync(api, &place()?, &Trust::now(api, facts)).await
}

/// Goes on until `shutdown`.
pub(super) async fn keep(api: &Api, facts: &Facts, shutdown: &CancellationToken) {
    let Ok(place) = place() else { return };
    let Some(resource) = api.cache.resource(&place.kind) else { return };
    let mut news = resource.subscribe();
    let mut seen = None;
    let work = async {
        loop {
            news.mark_unchanged();
            let trust = Trust::now(api, facts);
            let present = resource.current().get(&place.namespace, &place.name).map(|map| map.revision);
            let state = present.map(|revision| (revision, trust.client_ca_pem.clone()));
            if state.is_none() || state != seen {
                match sync(api, &place, &trust).await {
                    Ok(()) => seen = state,
                    Err(error) => tracing::warn!(%error, "cannot say whom API servers should believe"),
                }
                // Others may want it to be different, and write as often.
                tokio::time::sleep(limits::TRUST_PAUSE).await;
            } else {
                // Files of this server change without an event.
                let _ = tokio::time::timeout(limits::TRUST_INTERVAL, news.changed()).await;
            }
        }
    };
    tokio::select! {
        () = work => {}
        () = shutdown.cancelled() => {}
    }
}

fn place() -> Result<Target, ApiError> {
    target("", "v1", "configmaps", "kube-system", "extension-apiserver-authentication")
}

async fn sync(api: &Api, place: &Target, trust: &Trust) -> Result<(), ApiError> {
    let object = json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": { "name": place.name, "namespace": place.namespace },
        "data": merged(&Value::Null, trust),
    });
    if ensure(api, place, object).await? {
        return Ok(());
    }
    let writer = Writer::apiserver();
    let change = Change::tracked(place, &writer, Aspect::Object);
    let modify = |_: &ApiObject, old: &Value| {
        let mut new = old.clone();
        new["data"] = merged(&old["data"], trust).into();
        Ok(new)
    };
    change.commit(api, modify).await.map(drop)
}

/// The data that is there, and what this server adds. What cannot be read is left out.
fn merged(present: &Value, trust: &Trust) -> Map<String, Value> {
    let said = |name: &str| present[name].as_str().unwrap_or_default();
    let mut data = Map::new();
    let client_ca = bundle(said("client-ca-file"), &trust.client_ca_pem);
    if !client_ca.is_empty() {
        data.insert("client-ca-file".into(), client_ca.into());
    }
    let own = trust.request_headers.clone().unwrap_or_default();
    let proxy_ca = bundle(said("requestheader-client-ca-file"), &own.ca_pem);
    if proxy_ca.is_empty() {
        return data;
    }
    data.insert("requestheader-client-ca-file".into(), proxy_ca.into());
    for (name, values) in [
        ("requestheader-allowed-names", &own.allowed_names),
        ("requestheader-username-headers", &own.username),
        ("requestheader-uid-headers", &own.uid),
        ("requestheader-group-headers", &own.group),
        ("requestheader-extra-headers-prefix", &own.extra_prefixes),
    ] {
        let mut all: Vec<String> = serde_json::from_str(said(name)).unwrap_or_default();
        for value in values {
            if !all.contains(value) {
                all.push(value.clone());
            }
        }
        // Servers that know no UIDs name no header for them.
        if !all.is_empty() || name != "requestheader-uid-headers" {
            data.insert(name.into(), json!(all).to_string().into());
        }
    }
    data
}

/// The certificates of both that are still valid, each once.
fn bundle(present: &str, own: &str) -> String {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs();
    let mut known: Vec<CertificateDer<'static>> = Vec::new();
    let mut bundle = String::new();
    for block in present.split_inclusive(END).chain(own.split_inclusive(END)) {
        let Ok(certificate) = CertificateDer::from_pem_slice(block.as_bytes()) else { continue };
        let lasts = X509Certificate::from_der(&certificate).is_ok_and(|(_, parsed)| {
            u64::try_from(parsed.validity().not_after.timestamp()).is_ok_and(|until| until > now)
        });
        if lasts && !known.contains(&certificate) {
            // Comments may stand before it.
            let start = block.find("-----BEGIN").unwrap_or(0);
            bundle.push_str(&block[start..]);
            bundle.push('\n');
            known.push(certificate);
        }
    }
    bundle
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ca(name: &str) -> String {
        let mut params = rcgen::CertificateParams::default();
        params.distinguished_name.push(rcgen::DnType::CommonName, name);
        params.self_signed(&rcgen::KeyPair::generate().expect("a key")).expect("a certificate").pem()
    }

    fn headers(ca_pem: &str, name: &str) -> Option<RequestHeaders> {
        let one = |word: &str| vec![word.to_owned()];
        Some(RequestHeaders {
            ca_pem: ca_pem.to_owned(),
            allowed_names: one(name),
            username: one("X-Remote-User"),
            uid: Vec::new(),
            group: one("X-Remote-Group"),
            extra_prefixes: one("X-Remote-Extra-"),
        })
    }

    #[test]
    fn what_several_servers_say_is_joined() {
        let (clients, proxies, others) = (ca("clients"), ca("proxies"), ca("others"));
        let first =
            Trust { client_ca_pem: Arc::new(clients.clone()), request_headers: headers(&proxies, "a") };
        let second =
            Trust { client_ca_pem: Arc::new(clients.clone()), request_headers: headers(&others, "b") };
        let data: Value = merged(&Value::Null, &first).into();
        assert_eq!(data["client-ca-file"], clients);
        assert_eq!(data["requestheader-username-headers"], r#"["X-Remote-User"]"#);
        assert!(data["requestheader-uid-headers"].is_null());
        let both: Value = merged(&data, &second).into();
        assert_eq!(both["client-ca-file"], clients);
        assert_eq!(both["requestheader-client-ca-file"], format!("{proxies}{others}"));
        assert_eq!(both["requestheader-allowed-names"], r#"["a","b"]"#);
        assert_eq!(Value::from(merged(&both, &first)), both, "nothing is left to say");
    }

    #[test]
    fn without_a_proxy_only_clients_are_told_of() {
        let trust = Trust { client_ca_pem: Arc::new(ca("clients")), request_headers: None };
        let damaged = json!({ "client-ca-file": "damaged", "requestheader-allowed-names": "damaged" });
        let data = merged(&damaged, &trust);
        assert_eq!(data.keys().collect::<Vec<_>>(), ["client-ca-file"]);
    }
}

//! Publishes this server's address in the store, and reads the discovery of the servers that do the same.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use balsa_kinds::walk::{int, text};
use balsa_schema::protobuf;
use bytes::Bytes;
use futures::future::join_all;
use http::StatusCode;
use http::header::{ACCEPT, IF_NONE_MATCH};
use serde_json::{Value, json};
use tracing::warn;

use super::Peers;
use super::offers::Offers;
use crate::aggregation::ask_over;
use crate::backends::link::Link;
use crate::limits;
use crate::pipeline::Api;

const OWN_RESOURCES: &str =
    "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList;profile=nopeer";

/// One discovery document of one server.
#[derive(Default)]
struct Listing {
    etag: String,
    list: Value,
    is_failing: bool,
}

impl Peers {
    /// Runs until it is dropped. A server that does not answer keeps its resources until its lease ends, because the garbage
    /// collector must not get 404 for objects that exist.
    pub async fn follow(&self, api: &Api) {
        let subset = json!({"addresses": [{"ip": self.address.ip()}], "ports": [{"name": "https", "port": self.address.port()}]});
        // kube-apiserver finds the object by this label, not by its key.
        let metadata = json!({"labels": {"apiserverIdentity": self.id}});
        let own = Bytes::from(
            json!({"apiVersion": "v1", "kind": "Endpoints", "metadata": metadata, "subsets": [subset]})
                .to_string(),
        );
        let mut known = BTreeMap::<(SocketAddr, &'static str), Listing>::new();
        loop {
            match api.store.exchange_peer_endpoints(&self.id, own.clone(), limits::PEER_TTL).await {
                Ok(all) => {
                    let others =
                        all.iter().filter_map(address).filter(|it| *it != self.address).take(limits::PEERS);
                    let keys = others.flat_map(|server| [(server, "/api"), (server, "/apis")]);
                    known = keys.map(|key| (key, known.remove(&key).unwrap_or_default())).collect();
                }
                Err(error) => warn!(%error, "cannot look up the other API servers"),
            }
            if let Some(link) = &self.link {
                let mut refreshes = Vec::new();
                for ((server, path), listing) in &mut known {
                    refreshes.push(listing.refresh(link, *server, path));
                }
                join_all(refreshes).await;
                let (mut offers, registry) = (Offers::default(), api.registry.load());
                known.iter().for_each(|((server, _), listing)| offers.add(&registry, *server, &listing.list));
                self.offers.store(offers.into());
            }
            balsa_base::tick::next(limits::PEER_INTERVAL).await;
        }
    }
}

impl Listing {
    async fn refresh(&mut self, link: &Link, server: SocketAddr, path: &str) {
        let outcome = self.fetch(link, server, path).await;
        if let Err(why) = &outcome
            && !self.is_failing
        {
            warn!(%server, path, why, "cannot read the discovery of another API server");
        }
        self.is_failing = outcome.is_err();
    }

    async fn fetch(&mut self, link: &Link, server: SocketAddr, path: &str) -> Result<(), String> {
        let headers = [(ACCEPT, OWN_RESOURCES), (IF_NONE_MATCH, self.etag.as_str())];
        let response = ask_over(link, &format!("https://{server}"), path, &headers).await?;
        match response.status {
            StatusCode::NOT_MODIFIED => return Ok(()),
            StatusCode::OK => {
                self.list = serde_json::from_slice(&response.body).map_err(|it| it.to_string())?
            }
            other => return Err(other.to_string()),
        }
        self.etag = response.etag().to_owned();
        Ok(())
    }
}

/// kube-apiserver stores its Endpoints object as protobuf.
fn address(stored: &Bytes) -> Option<SocketAddr> {
    let endpoints = serde_json::from_slice(stored).ok().or_else(|| protobuf::to_value(stored).ok())?;
    let port = int(&endpoints, "/subsets/0/ports/0/port")?.try_into().ok()?;
    Some(SocketAddr::new(text(&endpoints, "/subsets/0/addresses/0/ip").parse().ok()?, port))
}

//! Forwards requests for resources that only another API server of the cluster serves. Source: KEP-4020.

mod follow;
mod offers;

use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU16;
use std::sync::Arc;

use arc_swap::ArcSwap;
use balsa_base::reloading_cert::ReloadingCert;
use balsa_schema::error::ApiError;
use http::{HeaderMap, HeaderValue, Request};
use hyper::body::Incoming;
use rustls::crypto::aws_lc_rs;

use self::offers::Offers;
use crate::backends::link::Link;
use crate::body::Answer;
use crate::discovery::Document;
use crate::egress::{Egress, Network};
use crate::pipeline::Api;
use crate::pki::ServingFiles;
use crate::registry::Registry;
use crate::request::{RequestInfo, User};
use crate::{aggregation, negotiate, trust};

/// A request with this header is not forwarded again.
const FORWARDED: &str = "x-kubernetes-peer-proxied";

/// The values of the flags `--peer-*`.
pub struct PeerConfig {
    pub(crate) ip: Option<IpAddr>,
    pub(crate) port: Option<NonZeroU16>,
    /// Without it, this server only publishes its address.
    pub(crate) link: Option<Link>,
}

impl PeerConfig {
    pub(crate) fn trust(
        &mut self,
        ca_pem: &str,
        identity: ServingFiles,
        egress: &Egress,
    ) -> Result<(), String> {
        let verifier = trust::of_pem(Some(ca_pem.as_bytes()))?;
        let identity =
            ReloadingCert::open(identity.certificate, identity.key, aws_lc_rs::default_provider().into());
        let identity = Arc::new(identity.map_err(|error| error.to_string())?);
        self.link = Some(Link::through(
            egress.dialer(Network::ControlPlane),
            "kubernetes.default.svc",
            verifier,
            Some(identity),
        )?);
        Ok(())
    }
}

pub struct Peers {
    id: String,
    address: SocketAddr,
    link: Option<Link>,
    offers: ArcSwap<Offers>,
}

/// The server that gets one request.
pub struct Peer<'a> {
    link: &'a Link,
    address: SocketAddr,
}

impl Peers {
    pub fn new(PeerConfig { ip, port, link }: PeerConfig, id: String, advertised: SocketAddr) -> Self {
        let address =
            SocketAddr::new(ip.unwrap_or(advertised.ip()), port.map_or(advertised.port(), u16::from));
        Self { id, address, link, offers: ArcSwap::default() }
    }

    pub fn choose(&self, registry: &Registry, info: &RequestInfo, headers: &HeaderMap) -> Option<Peer<'_>> {
        let name = [&info.api_group, &info.api_version, &info.resource].map(|it| it.as_str());
        if headers.contains_key(FORWARDED) || offers::is_local(registry, name) {
            return None;
        }
        Some(Peer { link: self.link.as_ref()?, address: self.offers.load().choose(name)? })
    }

    /// Adds the peers' resources to aggregated discovery. Returns `None` if the document stays as it is.
    pub fn extend(&self, path: &str, local: &Document, headers: &HeaderMap) -> Option<Document> {
        let wants_local =
            negotiate::accept(headers).split([';', ',']).any(|it| it.trim() == "profile=nopeer");
        if wants_local || !local.content_type.ends_with("APIGroupDiscoveryList") {
            return None;
        }
        self.offers.load().extend(path == "/api", local)
    }
}

impl Peer<'_> {
    pub async fn forward(
        &self,
        api: &Api,
        mut request: Request<Incoming>,
        info: &RequestInfo,
        user: &User,
    ) -> Result<Answer, ApiError> {
        request.headers_mut().insert(FORWARDED, HeaderValue::from_static("true"));
        let base = format!("https://{}", self.address);
        let answer = aggregation::forward_over(api, self.link, &base, request, info, user).await?;
        let labels = [
            ("code", answer.status().as_str().to_owned()),
            ("group", info.api_group.to_string()),
            ("version", info.api_version.to_string()),
            ("resource", info.resource.to_string()),
        ];
        api.metrics.rerouted.get_or_create(&labels).inc();
        Ok(answer)
    }
}

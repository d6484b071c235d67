//! Holds the objects that a plan reads.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use balsa_base::certified_key::certified_key;
use balsa_client::{ObjectKey, Resource, Store};
use k8s_openapi::api::core::v1::{Namespace, Secret, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::networking::v1::{Ingress, IngressClass};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

use crate::gateway_api::{Gateway, GatewayClass, GrpcRoute, HttpRoute, ReferenceGrant};
use crate::users::UserSecret;

/// The index of slices by `namespace/name` of their Service.
pub const BY_SERVICE: &str = "service";
/// Each Gateway of a class with this annotation gets a Service of that type.
pub const SERVICE_TYPE: &str = "ingress.balsa.local/service-type";
/// The label of the EndpointSlices of those Services.
pub const OWN_SLICE: (&str, &str) = ("endpointslice.kubernetes.io/managed-by", "ingress.balsa.local");

/// Lists have the oldest object first, since it wins a conflict.
pub struct World {
    /// Of all controllers, in any order.
    pub ingress_classes: Vec<Arc<IngressClass>>,
    pub ingresses: Vec<Arc<Ingress>>,
    /// The Ingresses that no controller serves, in any order.
    pub unclaimed_ingresses: Vec<Arc<Ingress>>,
    pub gateway_api: GatewayObjects,
    pub services: Store<Service>,
    pub slices: Store<Slice>,
    pub secrets: Store<TlsSecret>,
    /// `None` while the watch is incomplete.
    pub users: Option<Store<UserSecret>>,
}

/// Classes and Gateways are this controller's; the other lists are complete.
#[derive(Default)]
pub struct GatewayObjects {
    pub classes: Vec<Arc<GatewayClass>>,
    pub gateways: Vec<Arc<Gateway>>,
    pub routes: Vec<Arc<HttpRoute>>,
    pub grpc_routes: Vec<Arc<GrpcRoute>>,
    pub own_slices: Vec<Arc<EndpointSlice>>,
    /// Whether the CRD of GatewayClass has `status.supportedFeatures` in its final form.
    pub can_list_features: bool,
    pub grants: Vec<Arc<ReferenceGrant>>,
    pub namespaces: BTreeMap<String, Arc<Namespace>>,
}

pub struct Slice {
    pub service: String,
    pub ports: BTreeMap<String, u16>,
    pub ready: Vec<IpAddr>,
}

/// Its key is parsed once, and only if something refers to it.
pub struct TlsSecret {
    chain: Vec<u8>,
    key: Vec<u8>,
    parsed: OnceLock<Result<Arc<CertifiedKey>, &'static str>>,
}

pub fn oldest_first<K: Resource>(mut objects: Vec<Arc<K>>) -> Vec<Arc<K>> {
    objects.sort_by_cached_key(|object| {
        (object.metadata().creation_timestamp.clone(), ObjectKey::of(&**object))
    });
    objects
}

pub fn annotation<'a>(object: &'a impl Resource, name: &str) -> Option<&'a str> {
    object.metadata().annotations.as_ref()?.get(name).map(String::as_str)
}

impl GatewayObjects {
    pub fn service_type(&self, gateway: &Gateway) -> Option<&str> {
        annotation(&**self.class_of(gateway)?, SERVICE_TYPE)
    }

    pub fn class_of(&self, gateway: &Gateway) -> Option<&Arc<GatewayClass>> {
        self.classes
            .iter()
            .find(|class| class.metadata.name.as_ref() == Some(&gateway.spec.gateway_class_name))
    }
}

impl Slice {
    pub fn of(slice: EndpointSlice) -> Self {
        let name = slice.metadata.labels.unwrap_or_default().remove("kubernetes.io/service-name");
        let service = ObjectKey::new(slice.metadata.namespace.unwrap_or_default(), name.unwrap_or_default());
        let ports = slice.ports.into_iter().flatten();
        let ports =
            ports.filter_map(|port| Some((port.name.unwrap_or_default(), port.port?.try_into().ok()?)));
        let ready = slice
            .endpoints
            .iter()
            .flatten()
            .filter(|endpoint| endpoint.conditions.as_ref().and_then(|it| it.ready).unwrap_or(true))
            .filter_map(|endpoint| endpoint.addresses.first()?.parse().ok())
            .filter(|address| slice.address_type != "FQDN" && !is_local(*address));
        Self { service: service.to_string(), ports: ports.collect(), ready: ready.collect() }
    }
}

/// The author of a slice must not publish ports that only this machine can reach.
pub fn is_local(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(ip) => ip.is_loopback() || ip.is_unspecified() || ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_loopback() || ip.is_unspecified() || ip.is_unicast_link_local(),
    }
}

impl TlsSecret {
    pub fn of(secret: Secret) -> Self {
        let mut data = secret.data.unwrap_or_default();
        let [chain, key] = ["tls.crt", "tls.key"].map(|name| data.remove(name).unwrap_or_default().0);
        Self { chain, key, parsed: OnceLock::new() }
    }

    /// The error goes into a status, so it never quotes the Secret.
    pub fn certificate(&self) -> Result<Arc<CertifiedKey>, &'static str> {
        self.parsed.get_or_init(|| self.parse()).clone()
    }

    fn parse(&self) -> Result<Arc<CertifiedKey>, &'static str> {
        let chain = CertificateDer::pem_slice_iter(&self.chain).collect::<Result<Vec<_>, _>>();
        let chain = chain.ok().filter(|chain| !chain.is_empty()).ok_or("tls.crt holds no PEM certificate")?;
        let key = PrivateKeyDer::from_pem_slice(&self.key).map_err(|_| "tls.key holds no PEM key")?;
        let pair = certified_key(chain, key).map(Arc::new);
        pair.or(Err("it needs an X.509 certificate and its key (ECDSA, Ed25519, or RSA from 2048 bits)"))
    }
}

//! Defines the Gateway API fields that the controller reads.
//! The CRDs validate them and fill in their defaults.
//!
//! A field of the type `Value` is only compared, or refused. Source: `sigs.k8s.io/gateway-api` v1.6.

use std::collections::BTreeMap;

use balsa_client::ObjectKey;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub const GROUP: &str = "gateway.networking.k8s.io";

pub type GatewayClass = Object<ClassSpec>;
pub type Gateway = Object<GatewaySpec>;
pub type HttpRoute = Object<RouteSpec>;
pub type GrpcRoute = Object<GrpcRouteSpec>;
pub type ReferenceGrant = Object<GrantSpec>;

#[derive(Clone, Deserialize, Serialize)]
pub struct Object<S> {
    pub metadata: ObjectMeta,
    #[serde(skip_serializing)]
    pub spec: S,
    #[serde(default)]
    pub status: Value,
}

macro_rules! resource {
    ($type:ty, $version:literal, $kind:literal, $plural:literal, $scope:ident) => {
        impl k8s_openapi::Resource for $type {
            const API_VERSION: &str = concat!("gateway.networking.k8s.io/", $version);
            const GROUP: &str = GROUP;
            const KIND: &str = $kind;
            const VERSION: &str = $version;
            const URL_PATH_SEGMENT: &str = $plural;
            type Scope = k8s_openapi::$scope;
        }
    };
}

resource!(GatewayClass, "v1", "GatewayClass", "gatewayclasses", ClusterResourceScope);
resource!(Gateway, "v1", "Gateway", "gateways", NamespaceResourceScope);
resource!(HttpRoute, "v1", "HTTPRoute", "httproutes", NamespaceResourceScope);
resource!(GrpcRoute, "v1", "GRPCRoute", "grpcroutes", NamespaceResourceScope);
// Only recent CRDs serve it as v1 too.
resource!(ReferenceGrant, "v1beta1", "ReferenceGrant", "referencegrants", NamespaceResourceScope);

impl<S> k8s_openapi::Metadata for Object<S>
where
    Self: k8s_openapi::Resource,
{
    type Ty = ObjectMeta;

    fn metadata(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn metadata_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ClassSpec {
    pub controller_name: String,
    pub parameters_ref: Value,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct GatewaySpec {
    pub gateway_class_name: String,
    pub listeners: Vec<Listener>,
    pub addresses: Vec<Field>,
    pub infrastructure: Infrastructure,
    pub allowed_listeners: Value,
    pub tls: Value,
    pub default_scope: Value,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Infrastructure {
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
    pub parameters_ref: Value,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Listener {
    pub name: String,
    pub hostname: String,
    pub port: u16,
    pub protocol: String,
    pub tls: ListenerTls,
    pub allowed_routes: AllowedRoutes,
}

impl Listener {
    pub fn is_http(&self) -> bool {
        matches!(self.protocol.as_str(), "HTTP" | "HTTPS")
    }
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ListenerTls {
    pub certificate_refs: Vec<Reference>,
    pub options: BTreeMap<String, String>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct AllowedRoutes {
    pub namespaces: Namespaces,
    pub kinds: Vec<Reference>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Namespaces {
    pub from: String,
    pub selector: Option<LabelSelector>,
}

/// Stands for every kind of reference; each uses some of the fields.
#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Reference {
    pub group: Option<String>,
    pub kind: Option<String>,
    pub namespace: Option<String>,
    pub name: String,
    pub section_name: Option<String>,
    pub port: Option<u16>,
}

impl Reference {
    /// Whether it names the kind `K`, which must be the default of its place.
    pub fn is<K: k8s_openapi::Resource>(&self) -> bool {
        self.group.as_ref().is_none_or(|group| group == K::GROUP)
            && self.kind.as_ref().is_none_or(|kind| kind == K::KIND)
    }

    pub fn key(&self, referrer: &ObjectMeta) -> ObjectKey {
        ObjectKey::new(
            self.namespace.as_deref().or(referrer.namespace.as_deref()).unwrap_or_default(),
            &self.name,
        )
    }
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct GrantSpec {
    pub from: Vec<Reference>,
    pub to: Vec<Reference>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RouteSpec {
    /// The status repeats each of them unchanged.
    pub parent_refs: Vec<Value>,
    pub hostnames: Vec<String>,
    pub rules: Vec<RouteRule>,
}

/// A GRPCRoute has a subset of an HTTPRoute's fields.
#[derive(Clone, Deserialize)]
pub struct GrpcRouteSpec(RouteSpec);

pub trait AnyRoute: balsa_client::Resource {
    const IS_GRPC: bool;
    fn spec(&self) -> &RouteSpec;
    fn status(&self) -> &Value;
}

impl AnyRoute for HttpRoute {
    const IS_GRPC: bool = false;

    fn spec(&self) -> &RouteSpec {
        &self.spec
    }

    fn status(&self) -> &Value {
        &self.status
    }
}

impl AnyRoute for GrpcRoute {
    const IS_GRPC: bool = true;

    fn spec(&self) -> &RouteSpec {
        &self.spec.0
    }

    fn status(&self) -> &Value {
        &self.status
    }
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RouteRule {
    pub matches: Vec<RouteMatch>,
    pub filters: Vec<Filter>,
    pub backend_refs: Vec<BackendRef>,
    pub timeouts: Timeouts,
    pub retry: Value,
    pub session_persistence: Value,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RouteMatch {
    pub path: Option<Field>,
    pub headers: Vec<Field>,
    pub query_params: Vec<Field>,
    pub method: Option<Method>,
}

#[derive(Clone, Deserialize)]
#[serde(untagged)]
pub enum Method {
    Http(String),
    Grpc(GrpcMethod),
}

/// An empty name matches any.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub struct GrpcMethod {
    pub r#type: String,
    pub service: String,
    pub method: String,
}

/// A path, a header, a query parameter or an address.
#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Field {
    pub r#type: String,
    pub name: String,
    pub value: String,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct BackendRef {
    #[serde(flatten)]
    pub target: Reference,
    pub weight: Option<u32>,
    pub filters: Vec<Filter>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Timeouts {
    pub request: Option<String>,
    pub backend_request: Option<String>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Filter {
    pub r#type: String,
    pub request_header_modifier: HeaderModifier,
    pub response_header_modifier: HeaderModifier,
    pub request_redirect: Redirect,
    pub url_rewrite: Rewrite,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct HeaderModifier {
    pub set: Vec<Field>,
    pub add: Vec<Field>,
    pub remove: Vec<String>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Redirect {
    pub scheme: Option<String>,
    pub hostname: Option<String>,
    pub path: PathModifier,
    pub port: Option<u16>,
    pub status_code: Option<u16>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Rewrite {
    pub hostname: Option<String>,
    pub path: PathModifier,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PathModifier {
    pub replace_full_path: Option<String>,
    pub replace_prefix_match: Option<String>,
}

//! Watches the objects that a plan needs.
//! IngressClasses, Ingresses and the names of CRDs are always watched, other kinds only while needed.

use std::sync::Arc;

use balsa_client::{ObjectKey, PartialObject, Reflector, Scope};
use k8s_openapi::api::core::v1::{Namespace, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::networking::v1::{Ingress, IngressClass};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;

use crate::feed::{Feed, Source};
use crate::gateway_api::{GROUP, Gateway, GatewayClass, GrpcRoute, HttpRoute, ReferenceGrant};
use crate::plan::needs_users;
use crate::report::type_of;
use crate::users::UserSecret;
use crate::world::{BY_SERVICE, GatewayObjects, OWN_SLICE, Slice, TlsSecret, World, oldest_first};
use crate::{Args, CONTROLLER, ingress_class};

pub struct Feeds {
    ingress_classes: Feed<IngressClass>,
    ingresses: Feed<Ingress>,
    definitions: Feed<PartialObject>,
    gateway_classes: Feed<GatewayClass>,
    gateways: Feed<Gateway>,
    routes: Feed<HttpRoute>,
    grpc_routes: Feed<GrpcRoute>,
    own_slices: Feed<EndpointSlice>,
    grants: Feed<ReferenceGrant>,
    namespaces: Feed<Namespace>,
    services: Feed<Service>,
    slices: Feed<Slice>,
    secrets: Feed<TlsSecret>,
    users: Feed<UserSecret>,
    has_default_certificate: bool,
}

impl Feeds {
    pub fn new(source: &Source, args: &Args) -> Self {
        Self {
            ingress_classes: source.all(),
            ingresses: source.all(),
            definitions: source.feed(|client| {
                Reflector::of_type(client, &type_of::<CustomResourceDefinition>(), Scope::default())
                    .trim(|definition| *definition = PartialObject::default())
            }),
            gateway_classes: source.all(),
            gateways: source.all(),
            routes: source.all(),
            grpc_routes: source.all(),
            own_slices: source.feed(|client| {
                let label_selector = format!("{}={}", OWN_SLICE.0, OWN_SLICE.1);
                Reflector::new(client, Scope { label_selector, ..Scope::default() })
            }),
            grants: source.all(),
            namespaces: source.all(),
            services: source.all(),
            slices: source.feed(|client| {
                Reflector::digesting(client, Scope::default(), Slice::of)
                    .index(BY_SERVICE, |slice| vec![slice.service.clone()])
            }),
            secrets: source.feed(|client| {
                let scope = Scope { field_selector: "type=kubernetes.io/tls".to_owned(), ..Scope::default() };
                Reflector::digesting(client, scope, TlsSecret::of)
            }),
            users: source.feed(|client| {
                let scope = Scope { field_selector: "type=Opaque".to_owned(), ..Scope::default() };
                Reflector::digesting(client, scope, UserSecret::of)
            }),
            has_default_certificate: args.default_ssl_certificate.is_some(),
        }
    }

    /// `None` while a watch is incomplete: a plan would take missing objects for deleted ones.
    pub async fn world(&mut self) -> Option<World> {
        let ingress_classes = self.ingress_classes.read().await?.list();
        let (ingresses, unclaimed_ingresses) =
            ingress_class::sort(&ingress_classes, self.ingresses.read().await?.list());
        // CRDs that cannot be watched, such as those without v1, must not hold up Ingresses.
        let gateway_api = self.gateway_objects().await.unwrap_or_default();
        let is_serving = !ingresses.is_empty() || !gateway_api.gateways.is_empty();
        let has_tls = ingresses.iter().flat_map(|ingress| &ingress.spec).any(|spec| spec.tls.is_some())
            || (self.has_default_certificate && !ingresses.is_empty())
            || gateway_api.gateways.iter().flat_map(|it| &it.spec.listeners).any(|it| it.protocol == "HTTPS");
        // The plan does not wait for this watch: the former table would go on serving a path without its new password.
        let users = self.users.read_if(ingresses.iter().any(|ingress| needs_users(ingress))).await;
        Some(World {
            users,
            services: self.services.read_if(is_serving).await?,
            slices: self.slices.read_if(is_serving).await?,
            secrets: self.secrets.read_if(has_tls).await?,
            ingress_classes,
            ingresses,
            unclaimed_ingresses,
            gateway_api,
        })
    }

    /// Finds an Ingress of any class.
    pub fn ingress(&self, key: &ObjectKey) -> Option<Arc<Ingress>> {
        self.ingresses.store()?.get(key)
    }

    async fn gateway_objects(&mut self) -> Option<GatewayObjects> {
        let definitions = self.definitions.read().await?;
        let has = |plural: &str| definitions.get(&ObjectKey::new("", format!("{plural}.{GROUP}"))).is_some();
        let mut classes = self.gateway_classes.read_if(has("gatewayclasses")).await?.list();
        classes.retain(|class| class.spec.controller_name == CONTROLLER);
        let has_class = !classes.is_empty();
        let mut objects = GatewayObjects { classes, ..GatewayObjects::default() };
        let mut gateways = self.gateways.read_if(has_class && has("gateways")).await?.list();
        gateways.retain(|gateway| objects.class_of(gateway).is_some());
        let has_gateway = !gateways.is_empty();
        objects.gateways = oldest_first(gateways);
        // Routes are read without a Gateway too, to remove a deleted one from their status.
        objects.routes = oldest_first(self.routes.read_if(has_class && has("httproutes")).await?.list());
        // A role of release 0.1, or a CRD without v1, must not hold up HTTPRoutes.
        let grpc_routes = self.grpc_routes.read_if(has_class && has("grpcroutes")).await;
        objects.grpc_routes = oldest_first(grpc_routes.map(|store| store.list()).unwrap_or_default());
        objects.own_slices = self.own_slices.read_if(has_class).await?.list();
        // ListenerSet is younger than that field.
        objects.can_list_features = has("listenersets");
        objects.grants = self.grants.read_if(has_gateway && has("referencegrants")).await?.list();
        let namespaces = self.namespaces.read_if(has_gateway).await?.list();
        objects.namespaces = namespaces.into_iter().map(|it| (ObjectKey::of(&*it).name, it)).collect();
        Some(objects)
    }
}

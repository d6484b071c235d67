//! Accepts or refuses a GatewayClass, and lists its features.

use serde_json::json;

use super::condition::Conditions;
use super::{Fault, Input, fault};
use crate::gateway_api::GatewayClass;
use crate::report::Report;
use crate::world::{SERVICE_TYPE, annotation};

/// Upstream's conformance suite tests what a class lists.
const FEATURES: &[&str] = &[
    "GRPCRoute",
    "GRPCRouteNamedRouteRule",
    "Gateway",
    "GatewayHTTPListenerIsolation",
    "GatewayHTTPSListenerDetectMisdirectedRequests",
    "GatewayPort8080",
    "HTTPRoute",
    "HTTPRoute303RedirectStatusCode",
    "HTTPRoute307RedirectStatusCode",
    "HTTPRoute308RedirectStatusCode",
    "HTTPRouteBackendProtocolH2C",
    "HTTPRouteBackendProtocolWebSocket",
    "HTTPRouteBackendRequestHeaderModification",
    "HTTPRouteBackendTimeout",
    "HTTPRouteDestinationPortMatching",
    "HTTPRouteHostRewrite",
    "HTTPRouteMethodMatching",
    "HTTPRouteNamedRouteRule",
    "HTTPRouteParentRefPort",
    "HTTPRoutePathRedirect",
    "HTTPRoutePathRewrite",
    "HTTPRoutePortRedirect",
    "HTTPRouteQueryParamMatching",
    "HTTPRouteRequestTimeout",
    "HTTPRouteResponseHeaderModification",
    "HTTPRouteSchemeRedirect",
    "ReferenceGrant",
];
const FEATURES_OF_SERVICES: &[&str] = &["GatewayAddressEmpty", "GatewayInfrastructure"];
const FEATURES_OF_LOAD_BALANCERS: &[&str] = &["GatewayStaticAddresses"];

pub fn plan(input: &Input, class: &GatewayClass, report: &mut Report) {
    let mut conditions = Conditions::after(Some(&class.status), &class.metadata, input.now);
    conditions.unless("Accepted", refusal(class).as_ref());
    let mut status = json!({ "conditions": conditions.list });
    if input.world.gateway_api.can_list_features {
        let mut names = match annotation(class, SERVICE_TYPE) {
            Some("LoadBalancer") => [FEATURES, FEATURES_OF_SERVICES, FEATURES_OF_LOAD_BALANCERS].concat(),
            Some(_) => [FEATURES, FEATURES_OF_SERVICES].concat(),
            None => FEATURES.to_vec(),
        };
        names.sort_unstable();
        status["supportedFeatures"] = names.iter().map(|name| json!({ "name": name })).collect();
    }
    report.status(class, &class.status, status);
}

pub fn refusal(class: &GatewayClass) -> Option<Fault> {
    if !class.spec.parameters_ref.is_null() {
        return Some(fault(
            "InvalidParameters",
            "the controller has no parameters: remove parametersRef from the GatewayClass",
        ));
    }
    let is_known = matches!(annotation(class, SERVICE_TYPE), None | Some("LoadBalancer" | "ClusterIP"));
    (!is_known).then(|| {
        fault(
            "InvalidParameters",
            format!("the GatewayClass's annotation {SERVICE_TYPE} must be LoadBalancer or ClusterIP"),
        )
    })
}

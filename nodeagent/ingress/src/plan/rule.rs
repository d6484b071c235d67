//! Translates the rules of an HTTPRoute or a GRPCRoute.
//!
//! A rule with an unsupported filter answers 500: skipping the filter or the rule could skip an authentication.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use balsa_base::flags::duration;
use http::uri::PathAndQuery;
use http::{HeaderName, HeaderValue, StatusCode};
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::networking::v1::ServiceBackendPort;

use super::{Fault, fault, reference};
use crate::access::Access;
use crate::endpoints::{Endpoints, Protocol};
use crate::gateway_api::{
    AnyRoute, Field, Filter, GrpcMethod, HeaderModifier, Method, PathModifier, Reference, RouteMatch,
    RouteRule, Timeouts,
};
use crate::limits::LONGEST_TIMEOUT;
use crate::proxy::is_editable;
use crate::table::{Backend, Edit, Edits, Match, Route, Rule};
use crate::world::World;

/// The error names the part that is not supported.
type Supported<T> = Result<T, String>;

#[derive(Default)]
pub struct Rules {
    pub routes: Vec<Route>,
    pub has_valid: bool,
    /// The first fault of each kind.
    pub unsupported: Option<Fault>,
    pub unresolved: Option<Fault>,
}

impl Rules {
    pub fn of(world: &World, route: &impl AnyRoute) -> Self {
        let mut rules = Self::default();
        for (index, given) in route.spec().rules.iter().enumerate() {
            match rules.add(world, route, given) {
                Ok(()) => rules.has_valid = true,
                Err(part) => {
                    // The API prescribes the first two words.
                    let message = format!("Dropped Rule {index}: {part} is not supported");
                    rules.unsupported.get_or_insert(fault("UnsupportedValue", message));
                }
            }
        }
        rules
    }

    fn add(&mut self, world: &World, route: &impl AnyRoute, given: &RouteRule) -> Supported<()> {
        let all = given.matches.is_empty().then(RouteMatch::default);
        let matches = given.matches.iter().chain(&all).map(matcher).collect::<Supported<Vec<_>>>()?;
        let outcome = self.rule(world, route, given).map(Arc::new);
        let rule = outcome.clone().unwrap_or_else(|_| {
            let access = Some(Arc::new(Access::NotServed(StatusCode::INTERNAL_SERVER_ERROR)));
            Arc::new(Rule { access, ..Rule::default() })
        });
        self.routes.extend(matches.into_iter().map(|when| Route { when, rule: rule.clone() }));
        outcome.map(drop)
    }

    fn rule<R: AnyRoute>(&mut self, world: &World, route: &R, given: &RouteRule) -> Supported<Rule> {
        for (name, value) in [("retry", &given.retry), ("sessionPersistence", &given.session_persistence)] {
            value.as_null().ok_or(name)?;
        }
        let mut rule = Rule { timeout: timeout(&given.timeouts)?, ..Rule::default() };
        for filter in &given.filters {
            check_path(&filter.request_redirect.path).and(check_path(&filter.url_rewrite.path))?;
            match filter.r#type.as_str() {
                "RequestRedirect" => rule.redirect = Some(filter.request_redirect.clone()),
                "URLRewrite" => rule.rewrite = filter.url_rewrite.clone(),
                _ => add_edits(&mut rule.edits, filter)?,
            }
        }
        for backend in &given.backend_refs {
            let mut edits = Edits::default();
            for filter in &backend.filters {
                add_edits(&mut edits, filter).map_err(|part| format!("{part} of a backend"))?;
            }
            let endpoints = endpoints(world, route, &backend.target).map_err(|fault| {
                self.unresolved.get_or_insert(fault);
                // gRPC clients read 503 as UNAVAILABLE, and 404 as UNIMPLEMENTED.
                if R::IS_GRPC { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::INTERNAL_SERVER_ERROR }
            });
            let endpoints =
                endpoints.map(|it| if R::IS_GRPC { Endpoints { protocol: Protocol::H2c, ..it } } else { it });
            rule.backends.push(Backend { weight: backend.weight.unwrap_or(1), endpoints, edits });
        }
        if R::IS_GRPC && rule.backends.is_empty() {
            rule.backends.push(Backend {
                weight: 1,
                endpoints: Err(StatusCode::NOT_FOUND),
                edits: Edits::default(),
            });
        }
        Ok(rule)
    }
}

fn endpoints(world: &World, route: &impl AnyRoute, target: &Reference) -> Result<Endpoints, Fault> {
    if !target.is::<Service>() {
        return Err(fault("InvalidKind", format!("the backend {} must be a Service", target.name)));
    }
    let key = reference::permitted::<_, Service>(world, route, target)?;
    reference::endpoints(
        world,
        &key,
        &ServiceBackendPort { name: None, number: target.port.map(i32::from) },
        None,
    )
}

fn matcher(given: &RouteMatch) -> Supported<Match> {
    let mut fields = given.path.iter().chain(&given.headers).chain(&given.query_params);
    if let Some(field) = fields.find(|field| !matches!(field.r#type.as_str(), "" | "Exact" | "PathPrefix")) {
        return Err(format!("the match type {}", field.r#type));
    }
    let (path, path_type) = given.path.as_ref().map_or(("/", ""), |path| (&path.value, &path.r#type));
    // Of two entries with one name, the first counts.
    let by_name = |fields: &[Field], spell: fn(&str) -> String| -> BTreeMap<String, String> {
        fields.iter().rev().map(|field| (spell(&field.name), field.value.clone())).collect()
    };
    let by_method = match &given.method {
        Some(Method::Grpc(method)) => grpc_matcher(method)?,
        Some(Method::Http(method)) => {
            Match { method: Some(method.clone()), ..path_matcher(path, path_type)? }
        }
        None => path_matcher(path, path_type)?,
    };
    Ok(Match {
        headers: by_name(&given.headers, str::to_lowercase),
        query: by_name(&given.query_params, str::to_owned),
        ..by_method
    })
}

fn path_matcher(path: &str, path_type: &str) -> Supported<Match> {
    Match::of_path(path, path_type).ok_or_else(|| format!("the path {path}"))
}

fn grpc_matcher(given: &GrpcMethod) -> Supported<Match> {
    // A fully qualified protobuf name may start with a dot.
    match (given.r#type.as_str(), given.service.trim_start_matches('.'), given.method.as_str()) {
        ("" | "Exact", service, "") => path_matcher(&format!("/{service}"), "PathPrefix"),
        ("" | "Exact", "", method) => {
            Ok(Match { grpc_method: Some(method.to_owned()), ..path_matcher("/", "PathPrefix")? })
        }
        ("" | "Exact", service, method) => path_matcher(&format!("/{service}/{method}"), "Exact"),
        (other, ..) => Err(format!("the match type {other}")),
    }
}

/// A request is sent once, so both timeouts cover the same time. Zero switches one off.
fn timeout(given: &Timeouts) -> Supported<Option<Duration>> {
    let parse = |text: &String| match duration::parse(text) {
        Ok(Duration::ZERO) => Ok(LONGEST_TIMEOUT),
        Ok(parsed) => Ok(parsed.min(LONGEST_TIMEOUT)),
        Err(_) => Err(format!("the timeout {text}")),
    };
    let both =
        given.request.iter().chain(&given.backend_request).map(parse).collect::<Supported<Vec<_>>>()?;
    Ok(both.into_iter().min())
}

fn check_path(modifier: &PathModifier) -> Supported<()> {
    let is_path =
        |text: &str| text.starts_with('/') && text.parse::<PathAndQuery>().is_ok_and(|it| it.path() == text);
    let mut paths = modifier.replace_full_path.iter().chain(&modifier.replace_prefix_match);
    paths
        .find(|path| !path.is_empty() && !is_path(path))
        .map_or(Ok(()), |path| Err(format!("the path {path:?}")))
}

fn add_edits(edits: &mut Edits, filter: &Filter) -> Supported<()> {
    let (list, HeaderModifier { set, add, remove }) = match filter.r#type.as_str() {
        "RequestHeaderModifier" => (&mut edits.request, &filter.request_header_modifier),
        "ResponseHeaderModifier" => (&mut edits.response, &filter.response_header_modifier),
        other => return Err(format!("the filter {other}")),
    };
    let value = |field: &Field| {
        HeaderValue::from_str(&field.value).map_err(|_| format!("the value of {}", field.name))
    };
    for name in remove {
        list.push(Edit::Remove(editable(name)?));
    }
    for field in set {
        list.push(Edit::Set(editable(&field.name)?, value(field)?));
    }
    for field in add {
        list.push(Edit::Add(editable(&field.name)?, value(field)?));
    }
    Ok(())
}

fn editable(name: &str) -> Supported<HeaderName> {
    let parsed = name.parse::<HeaderName>().ok().filter(is_editable);
    parsed.ok_or_else(|| format!("changing the header {name:.256}"))
}

//! The authorization checks of one mode of impersonation.

use std::time::Instant;

use balsa_machinery::names;
use balsa_schema::error::{ApiError, FieldError};

use super::mode::{Mode, node_name, service_account};
use crate::authz::Authorizer;
use crate::metrics::ImpersonationMetrics;
use crate::request::{GROUP_MASTERS, RequestInfo, User};

const AUTHENTICATION_GROUP: &str = "authentication.k8s.io";
/// From this many groups or extra values on, a constrained mode first asks about all of them at once; upstream's value.
const MANY: usize = 4;
const PATH_PATTERN: &str = r"[A-Za-z0-9/\-._~%!$&'()*+,;=:]+";

pub struct Check<'a> {
    pub authorizer: &'a Authorizer,
    pub metrics: Option<&'a ImpersonationMetrics>,
    pub mode: Mode,
    pub caller: &'a User,
}

impl Check<'_> {
    /// Whether the caller may make this request as `wanted`.
    pub async fn request_as(&self, wanted: &User, request: &RequestInfo) -> Result<(), ApiError> {
        if self.mode.is_constrained() {
            let verb = format!("impersonate-on:{}:{}", self.mode.name(), request.verb);
            self.require(&RequestInfo { verb, ..request.clone() }).await?;
        }
        self.identity(wanted).await
    }

    /// Whether the caller may take on each part of `wanted`.
    pub async fn identity(&self, wanted: &User) -> Result<(), ApiError> {
        self.require(&self.about_name(&wanted.name)).await?;
        if !wanted.uid.is_empty() {
            self.require(&self.about("uids", "", &wanted.uid)).await?;
        }
        self.groups(&wanted.groups).await?;
        self.extra(wanted).await
    }

    async fn groups(&self, groups: &[String]) -> Result<(), ApiError> {
        let forbidden = [("", "the empty string"), (GROUP_MASTERS, "the system:masters")];
        for (name, words) in forbidden {
            if self.mode.is_constrained() && groups.iter().any(|group| group == name) {
                let why = format!("impersonating {words} group is not allowed");
                return Err(Authorizer::refusal(self.caller, &self.about("groups", "", name), &why));
            }
        }
        if self.asks_at_once(groups.len()) && self.require(&self.about("groups", "", "*")).await.is_ok() {
            return Ok(());
        }
        for group in groups {
            self.require(&self.about("groups", "", group)).await?;
        }
        Ok(())
    }

    async fn extra(&self, wanted: &User) -> Result<(), ApiError> {
        if self.mode.is_constrained()
            && let Some(why) = wanted.extra.iter().find_map(|(key, values)| extra_complaint(key, values))
        {
            return Err(Authorizer::refusal(self.caller, &self.about("userextras", "", ""), &why));
        }
        let count = wanted.extra.values().map(Vec::len).sum();
        if self.asks_at_once(count) && self.require(&self.about("userextras", "*", "*")).await.is_ok() {
            return Ok(());
        }
        for (key, values) in &wanted.extra {
            for value in values {
                self.require(&self.about("userextras", key, value)).await?;
            }
        }
        Ok(())
    }

    fn asks_at_once(&self, count: usize) -> bool {
        self.mode.is_constrained() && count >= MANY
    }

    fn about_name(&self, user_name: &str) -> RequestInfo {
        match (self.mode, node_name(user_name), service_account(user_name)) {
            (Mode::AssociatedNode, ..) => self.about("nodes", "", "*"),
            (Mode::ArbitraryNode, Some(node), _) => self.about("nodes", "", node),
            (_, _, Some((namespace, name))) => {
                RequestInfo { namespace: namespace.to_owned(), ..self.about("serviceaccounts", "", name) }
            }
            (_, _, None) => self.about("users", "", user_name),
        }
    }

    fn about(&self, resource: &str, subresource: &str, name: &str) -> RequestInfo {
        let is_core =
            !self.mode.is_constrained() && matches!(resource, "users" | "groups" | "serviceaccounts");
        RequestInfo {
            is_resource_request: true,
            verb: self.mode.verb().to_owned(),
            api_group: if is_core { "" } else { AUTHENTICATION_GROUP }.to_owned(),
            api_version: "v1".to_owned(),
            resource: resource.to_owned(),
            subresource: subresource.to_owned(),
            name: name.to_owned(),
            ..RequestInfo::default()
        }
    }

    /// An authorizer that fails is a 403 here, so that the next mode is tried.
    async fn require(&self, request: &RequestInfo) -> Result<(), ApiError> {
        let began = Instant::now();
        let decision = self.authorizer.authorize(self.caller, request).await;
        if let Some(metrics) = self.metrics {
            metrics.authorization(self.mode.name(), decision.allowed, began.elapsed());
        }
        let why = match decision.error {
            _ if decision.allowed => return Ok(()),
            Some(error) if decision.reason.is_empty() => error,
            Some(error) => format!("{error}: {}", decision.reason),
            None => decision.reason,
        };
        Err(Authorizer::refusal(self.caller, request, &why))
    }
}

fn extra_complaint(key: &str, values: &[String]) -> Option<String> {
    let (what, detail) = if key.is_empty() {
        ("the empty string key", String::new())
    } else if let Some(error) = key_error(key) {
        ("an invalid key", format!(": {error}"))
    } else if key != key.to_lowercase() {
        ("a non-lowercase key", format!(": {key:?}"))
    } else if values.iter().any(String::is_empty) {
        ("the empty string value", String::new())
    } else {
        return None;
    };
    Some(format!("impersonating {what} in extra is not allowed{detail}"))
}

/// A key is a domain, a slash and a path.
fn key_error(key: &str) -> Option<FieldError> {
    let invalid = |part: &str, why: String| FieldError::invalid("extra.key", part, why);
    let Some((domain, path)) =
        key.split_once('/').filter(|(domain, path)| !domain.is_empty() && !path.is_empty())
    else {
        return Some(invalid(key, r#"must be a domain-prefixed path (such as "acme.io/foo")"#.to_owned()));
    };
    if let Some(why) = names::dns_subdomain(domain).into_iter().next() {
        return Some(invalid(domain, why));
    }
    let is_path =
        path.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/-._~%!$&'()*+,;=:".contains(&byte));
    (!is_path).then(|| invalid(path, format!("Invalid path (regex used for validation is '{PATH_PATTERN}')")))
}

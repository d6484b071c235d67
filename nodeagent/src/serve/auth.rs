//! Who asks, by certificate or by a token that the API server knows; and whether they may, by name or by a SubjectAccessReview.

use http::header::AUTHORIZATION;
use http::{HeaderMap, Method};
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SubjectAccessReviewSpec};
use rustls::pki_types::CertificateDer;
use x509_parser::prelude::{FromDer, X509Certificate};

use super::Context;
use crate::api_link::ApiLink;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    pub name: String,
    pub groups: Vec<String>,
    /// The API server itself, or an administrator: by certificate only, so that no issuer of tokens can name one.
    is_trusted: bool,
}

impl User {
    /// Subject of a certificate that the cluster's CA signed (the handshake has checked that).
    pub fn from_certificate(der: &CertificateDer<'_>) -> Option<Self> {
        let (_, certificate) = X509Certificate::from_der(der.as_ref()).ok()?;
        let subject = certificate.subject();
        let name = subject.iter_common_name().next()?.as_str().ok()?.to_owned();
        let organizations = subject.iter_organization().filter_map(|o| o.as_str().ok());
        let groups: Vec<String> = organizations.map(str::to_owned).collect();
        // The API server's own client certificate has this name in every kubeadm cluster.
        let is_trusted =
            name == "kube-apiserver-kubelet-client" || groups.iter().any(|group| group == "system:masters");
        Some(Self { name, groups, is_trusted })
    }
}

/// The stock mapping of the agent's paths to subresources of `nodes`. The right to one of them is enough.
fn subresources(path: &str) -> &'static [&'static str] {
    match path.trim_start_matches('/').split('/').next().unwrap_or_default() {
        "stats" => &["stats"],
        "metrics" => &["metrics"],
        "logs" => &["log"],
        "checkpoint" => &["checkpoint"],
        "statusz" => &["statusz"],
        "flagz" => &["configz"],
        "healthz" => &["healthz", "proxy"],
        "pods" | "runningpods" => &["pods", "proxy"],
        "configz" => &["configz", "proxy"],
        _ => &["proxy"],
    }
}

fn verb(method: &Method) -> &'static str {
    match *method {
        Method::POST => "create",
        Method::PUT => "update",
        Method::PATCH => "patch",
        Method::DELETE => "delete",
        _ => "get",
    }
}

pub async fn by_token(context: &Context, headers: &HeaderMap) -> Option<User> {
    Guard::of(context).by_token(headers).await
}

pub async fn authorize(context: &Context, user: &User, method: &Method, path: &str) -> Result<(), String> {
    Guard::of(context).authorize(user, method, path).await
}

/// Asks the API server about the clients of one node.
pub(crate) struct Guard<'a> {
    pub link: Option<&'a dyn ApiLink>,
    pub node_name: &'a str,
}

impl<'a> Guard<'a> {
    fn of(context: &'a Context) -> Self {
        Self { link: context.link.as_deref(), node_name: &context.node_name }
    }

    /// The user of the request's bearer token, as the API server says; None if there is none that it knows.
    pub async fn by_token(&self, headers: &HeaderMap) -> Option<User> {
        let value = headers.get(AUTHORIZATION)?.to_str().ok()?;
        let (scheme, token) = value.trim().split_once(' ')?;
        let token =
            Some(token.trim()).filter(|token| scheme.eq_ignore_ascii_case("bearer") && !token.is_empty())?;
        match self.link?.review_token(token).await {
            Ok(info) => {
                let info = info?;
                Some(User {
                    name: info.username?,
                    groups: info.groups.unwrap_or_default(),
                    is_trusted: false,
                })
            }
            Err(error) => {
                tracing::warn!(%error, "a token cannot be checked");
                None
            }
        }
    }

    /// `Err`: the sentence of a 403.
    pub async fn authorize(&self, user: &User, method: &Method, path: &str) -> Result<(), String> {
        if user.is_trusted {
            return Ok(());
        }
        let (verb, subresources) = (verb(method), subresources(path));
        for subresource in subresources {
            if self.is_allowed(user, verb, subresource).await {
                return Ok(());
            }
        }
        Err(format!(
            "Forbidden (user={}, verb={verb}, resource=nodes, subresource(s)=[{}])",
            user.name,
            subresources.join(" ")
        ))
    }

    async fn is_allowed(&self, user: &User, verb: &str, subresource: &str) -> bool {
        let Some(link) = self.link else { return false };
        let review = SubjectAccessReviewSpec {
            user: Some(user.name.clone()),
            groups: Some(user.groups.iter().cloned().chain(["system:authenticated".to_owned()]).collect()),
            resource_attributes: Some(ResourceAttributes {
                verb: Some(verb.to_owned()),
                version: Some("v1".to_owned()),
                resource: Some("nodes".to_owned()),
                subresource: Some(subresource.to_owned()),
                name: Some(self.node_name.to_owned()),
                ..ResourceAttributes::default()
            }),
            ..SubjectAccessReviewSpec::default()
        };
        link.is_allowed(review).await.unwrap_or(false)
    }
}

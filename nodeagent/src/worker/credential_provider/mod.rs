//! Image credential providers: programs of the operator that hand out passwords for registries (KEP-2133, KEP-4412).
//!
//! Promised: a program runs only for a pull that it matches, one call at a time. Credentials that were obtained with a pod's
//! token serve only that pod, or its service account if `cacheType` says so. They never reach the disk.

pub mod config;
mod exec;

#[cfg(test)]
mod provider_test;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use balsa_client::ObjectKey;
use k8s_openapi::api::core::v1::{Pod, ServiceAccountTokenProjection};
use serde_json::json;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::image_access::Credential;
use crate::api_link::ApiLink;
use crate::limits;
use crate::pod::{facts, registry_auth};
use crate::volume::token::Tokens;
use config::{CacheType, Provider, TokenAttributes};
use exec::Response;

pub struct Plugin {
    pub provider: Provider,
    link: Arc<dyn ApiLink>,
    /// Newest first. It stays locked during a call, so that pulls which start together share one answer.
    cache: Mutex<VecDeque<Answer>>,
}

/// The service account for which a provider is asked.
#[derive(PartialEq, Eq)]
struct Identity {
    account: ObjectKey,
    account_uid: Option<String>,
    annotations: BTreeMap<String, String>,
    /// Set with `cacheType: Token`.
    pod_uid: Option<String>,
}

struct Answer {
    identity: Option<Identity>,
    repository: String,
    response: Response,
    asked_at: Instant,
    life: Duration,
}

impl Plugin {
    pub fn new(provider: Provider, link: Arc<dyn ApiLink>) -> Self {
        Self { provider, link, cache: Mutex::default() }
    }

    pub async fn credentials(&self, pod: &Pod, image: &str) -> Result<Vec<Credential>, String> {
        let repository = registry_auth::repository(image);
        if !self
            .provider
            .match_images
            .iter()
            .any(|pattern| registry_auth::matches(pattern.trim_end_matches('/'), &repository))
        {
            return Ok(Vec::new());
        }
        let mut identity = None;
        if let Some(attributes) = &self.provider.token_attributes {
            identity = self.identity(pod, attributes).await?;
            if identity.is_none() && attributes.require_service_account {
                return Ok(Vec::new());
            }
        }
        let mut cache = self.cache.lock().await;
        cache.retain(|answer| answer.asked_at.elapsed() < answer.life);
        if let Some(known) =
            cache.iter().find(|answer| answer.identity == identity && answer.covers(&repository))
        {
            return Ok(known.credentials(image));
        }
        let answer = self.ask(pod, identity, repository).await?;
        let credentials = answer.credentials(image);
        cache.push_front(answer);
        cache.truncate(limits::CACHED_CREDENTIALS);
        Ok(credentials)
    }

    /// `None`: the pod has no service account, or that lacks a required annotation.
    async fn identity(&self, pod: &Pod, attributes: &TokenAttributes) -> Result<Option<Identity>, String> {
        let Some(name) = facts::spec(pod).service_account_name.as_deref().filter(|it| !it.is_empty()) else {
            return Ok(None);
        };
        let account = ObjectKey::new(facts::namespace(pod), name);
        let found = self.link.service_account(&account).await.map_err(|error| error.to_string())?.metadata;
        let mut annotations = found.annotations.unwrap_or_default();
        annotations.retain(|key, _| {
            attributes.required_keys.contains(key) || attributes.optional_keys.contains(key)
        });
        let is_complete = attributes.required_keys.iter().all(|key| annotations.contains_key(key));
        let pod_uid = (attributes.cache_type == CacheType::Token).then(|| facts::uid(pod).to_owned());
        Ok(is_complete.then_some(Identity { account, account_uid: found.uid, annotations, pod_uid }))
    }

    async fn ask(&self, pod: &Pod, identity: Option<Identity>, repository: String) -> Result<Answer, String> {
        let (asked_at, mut request) = (Instant::now(), json!({ "image": repository }));
        let (mut longest, mut private_token) = (Duration::MAX, None);
        if let (Some(identity), Some(attributes)) = (&identity, &self.provider.token_attributes) {
            let audience = Some(attributes.service_account_token_audience.clone());
            let wanted = ServiceAccountTokenProjection { audience, ..Default::default() };
            let token =
                Tokens::new(self.link.clone()).get(pod, "", &wanted).await.map_err(|it| it.to_string())?;
            request["serviceAccountToken"] = json!(token.token);
            request["serviceAccountAnnotations"] = json!(identity.annotations);
            match attributes.cache_type {
                CacheType::Token => {
                    longest =
                        token.renew_at.duration_since(crate::clock::now()).try_into().unwrap_or_default()
                }
                CacheType::ServiceAccount => private_token = Some(token.token),
            }
        }
        let response = exec::call(&self.provider, request).await?;
        if private_token
            .is_some_and(|token| response.auth.iter().flatten().any(|(_, it)| it["password"] == token))
        {
            return Err("it returned the pod's token as a password, which needs cacheType Token".to_owned());
        }
        let life = response.cache_duration.unwrap_or(self.provider.default_cache_duration).0.min(longest);
        Ok(Answer { identity, repository, response, asked_at, life })
    }
}

impl Answer {
    fn covers(&self, repository: &str) -> bool {
        let scope = self.response.cache_key_type;
        scope.key(repository) == scope.key(&self.repository)
    }

    fn credentials(&self, image: &str) -> Vec<Credential> {
        let found = registry_auth::among(self.response.auth.clone().unwrap_or_default(), image).into_iter();
        let credential = |auth| match &self.identity {
            Some(it) => Credential::of_service_account(
                auth,
                &it.account,
                it.account_uid.as_deref().unwrap_or_default(),
            ),
            None => Credential::of_node(auth),
        };
        found.map(credential).collect()
    }
}

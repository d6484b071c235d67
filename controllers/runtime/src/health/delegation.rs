//! Delegated authentication and authorization: the apiserver reviews tokens and permissions, and its answers are cached.

use std::collections::HashMap;
use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use balsa_client::shared_codecs::from_value;
use balsa_client::{Client, Reflector, Scope, Store};
use http::request::Parts;
use http::{HeaderMap, StatusCode};
use k8s_openapi::api::authentication::v1::{TokenReview, UserInfo};
use k8s_openapi::api::authorization::v1::{NonResourceAttributes, SubjectAccessReviewSpec};
use k8s_openapi::api::core::v1::ConfigMap;
use parking_lot::Mutex;
use serde_json::json;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::flags::SecurityFlags;
use super::trust::Trust;
use crate::error::Error;
use crate::flags::client_config;
use crate::limits::REVIEWS_CACHED;
use crate::reconcile::world::ask::Outside;

const PUBLISHED: &str = "extension-apiserver-authentication";

/// The code and text of the response.
type Refusal = (StatusCode, String);

pub struct Delegation {
    flags: &'static SecurityFlags,
    authenticator: Option<Client>,
    authorizer: Option<Client>,
    published: Option<Store<ConfigMap>>,
    users: Cache<Option<UserInfo>>,
    permissions: Cache<bool>,
}

impl Delegation {
    pub async fn start(flags: &'static SecurityFlags, shutdown: &CancellationToken) -> Result<Self, Error> {
        let authenticator = client(&flags.authentication_kubeconfig)?;
        let published = match &authenticator {
            Some(client) if !flags.authentication_skip_lookup => Some(follow(client, flags, shutdown).await?),
            _ => None,
        };
        let authorizer = client(&flags.authorization_kubeconfig)?;
        Ok(Self {
            flags,
            authenticator,
            authorizer,
            published,
            users: Cache::default(),
            permissions: Cache::default(),
        })
    }

    pub fn trust(&self) -> Result<Trust, Error> {
        let published = self.published.as_ref().and_then(|store| store.list().pop()?.data.clone());
        Trust::load(self.flags, &published.unwrap_or_default())
    }

    /// `certified` is the user that the client certificate proves.
    pub async fn admit(&self, request: &Parts, certified: Option<UserInfo>) -> Result<(), Refusal> {
        let (verb, path) = (request.method.as_str().to_lowercase(), request.uri.path());
        let opens =
            |open: &String| open.strip_suffix('*').map_or(open == path, |prefix| path.starts_with(prefix));
        if self.flags.authorization_always_allow_paths.iter().any(opens) {
            return Ok(());
        }
        let UserInfo { username: user, uid, groups, extra } = match certified {
            Some(user) => user,
            None => self.bearer(&request.headers).await?,
        };
        let denial =
            format!("forbidden: User {:?} cannot {verb} path {path:?}", user.as_deref().unwrap_or_default());
        let non_resource_attributes =
            Some(NonResourceAttributes { path: Some(path.to_owned()), verb: Some(verb) });
        let review = SubjectAccessReviewSpec {
            user,
            uid,
            groups,
            extra,
            non_resource_attributes,
            resource_attributes: None,
        };
        if self.allows(review).await? { Ok(()) } else { Err((StatusCode::FORBIDDEN, denial)) }
    }

    async fn bearer(&self, headers: &HeaderMap) -> Result<UserInfo, Refusal> {
        let credential =
            headers.get(http::header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
        let credential = credential.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
        let (Some((_, token)), Some(client)) = (credential, &self.authenticator) else {
            let (username, groups) =
                (Some("system:anonymous".to_owned()), Some(vec!["system:unauthenticated".to_owned()]));
            return Ok(UserInfo { username, groups, ..UserInfo::default() });
        };
        let review = async {
            let review: TokenReview = from_value(json!({ "spec": { "token": token } })).expect("a review");
            let status =
                client.create(&review).await?.status.filter(|status| status.authenticated == Some(true));
            Ok((status.and_then(|status| status.user), self.flags.authentication_token_webhook_cache_ttl))
        };
        self.users.get_or(token, review).await?.ok_or((StatusCode::UNAUTHORIZED, "Unauthorized".to_owned()))
    }

    async fn allows(&self, review: SubjectAccessReviewSpec) -> Result<bool, Refusal> {
        if review.groups.iter().flatten().any(|group| group == "system:masters") {
            return Ok(true);
        }
        let Some(client) = &self.authorizer else { return Ok(false) };
        let question = json!(review).to_string();
        let review = async {
            Ok(match client.allows(review).await? {
                true => (true, self.flags.authorization_webhook_cache_authorized_ttl),
                false => (false, self.flags.authorization_webhook_cache_unauthorized_ttl),
            })
        };
        self.permissions.get_or(&question, review).await
    }
}

fn client(kubeconfig: &str) -> Result<Option<Client>, Error> {
    if kubeconfig.is_empty() {
        return Ok(None);
    }
    let config = client_config(Some(&kubeconfig.into()), "balsa-delegation")?;
    Client::new(config).map(Some).map_err(|source| Error::Client { source })
}

async fn follow(
    client: &Client,
    flags: &SecurityFlags,
    shutdown: &CancellationToken,
) -> Result<Store<ConfigMap>, Error> {
    if !flags.authentication_tolerate_lookup_failure
        && let Err(error) = client.get::<ConfigMap>("kube-system", PUBLISHED).await
        && !error.is_not_found()
    {
        let problem =
            format!("read the ConfigMap {PUBLISHED}: {error}; set the flag to true to start without it");
        return Err(Error::flag("authentication-tolerate-lookup-failure", problem));
    }
    let field_selector = format!("metadata.name={PUBLISHED}");
    let scope = Scope { namespace: "kube-system".to_owned(), field_selector, ..Scope::default() };
    let mut reflector = Reflector::new(client.clone(), scope);
    let store = reflector.store();
    balsa_base::task::spawn(reflector.run(shutdown.clone()));
    Ok(store)
}

/// Answers with their expiry, by the hash of the question, so that no token is kept.
#[derive(Default)]
struct Cache<T>(Mutex<HashMap<Vec<u8>, (T, Instant)>>);

impl<T: Clone> Cache<T> {
    async fn get_or(
        &self,
        question: &str,
        review: impl Future<Output = Result<(T, Duration), balsa_client::Error>>,
    ) -> Result<T, Refusal> {
        let key = digest(&SHA256, question.as_bytes()).as_ref().to_vec();
        if let Some((answer, _)) = self.0.lock().get(&key).filter(|(_, until)| Instant::now() < *until) {
            return Ok(answer.clone());
        }
        let (answer, lifetime) = review.await.map_err(|error| {
            tracing::warn!(%error, "the apiserver did not review a request to the secure port");
            (
                StatusCode::INTERNAL_SERVER_ERROR,
                "the apiserver did not review the request; see the log".to_owned(),
            )
        })?;
        let mut answers = self.0.lock();
        if answers.len() >= REVIEWS_CACHED {
            answers.clear();
        }
        answers.insert(key, (answer.clone(), Instant::now() + lifetime));
        Ok(answer)
    }
}

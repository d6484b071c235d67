//! `--authorization-*`: the chain of authorizers, from flags or from a configuration file.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use balsa_base::flags::duration;

use super::chain::{Chain, Step};
use super::match_conditions::MatchConditions;
use super::webhook::{FailurePolicy, ReviewVersion, Webhook};
use super::{Authorizer, config};
use crate::cache::Reader;
use crate::egress::Egress;
use crate::followed_files::FollowedFiles;
use crate::limits;
use crate::remote::{Answers, RemoteWebhook, Schemes, with_causes};

#[derive(Debug, Clone, clap::Args)]
pub struct AuthzArgs {
    /// Authorizers to consult, in order: Node, RBAC, Webhook, AlwaysAllow, AlwaysDeny. Defaults to Node,RBAC
    #[arg(long, value_delimiter = ',')]
    pub authorization_mode: Vec<String>,
    /// AuthorizationConfiguration file that lists the authorizers, with any number of webhooks. Reloaded when it changes
    #[arg(long, conflicts_with_all = ["authorization_mode", "authorization_webhook_config_file",
        "authorization_webhook_version", "authorization_webhook_cache_authorized_ttl",
        "authorization_webhook_cache_unauthorized_ttl"])]
    pub authorization_config: Option<PathBuf>,
    /// Kubeconfig file of the webhook for --authorization-mode=Webhook
    #[arg(long)]
    pub authorization_webhook_config_file: Option<PathBuf>,
    /// SubjectAccessReview version sent to the authorization webhook: v1 or v1beta1
    #[arg(long, default_value = "v1beta1")]
    pub authorization_webhook_version: String,
    /// How long to cache "allowed" responses from the authorization webhook
    #[arg(long, default_value = "5m0s", value_parser = duration::parse)]
    pub authorization_webhook_cache_authorized_ttl: Duration,
    /// How long to cache "not allowed" responses from the authorization webhook
    #[arg(long, default_value = "30s", value_parser = duration::parse)]
    pub authorization_webhook_cache_unauthorized_ttl: Duration,
}

/// What the authorizer is built from.
pub struct AuthzConfig {
    chain: Chain,
    file: Option<ConfigFile>,
}

pub struct ConfigFile {
    pub path: PathBuf,
    pub changes: FollowedFiles,
}

impl AuthzArgs {
    /// All complaints, if there are any.
    pub(crate) fn load(self, egress: &Egress) -> Result<AuthzConfig, Vec<String>> {
        if let Some(path) = self.authorization_config {
            let changes = FollowedFiles::new([path.clone()]);
            let chain = config::read(&path, egress).map_err(|errors| {
                errors.into_iter().map(|why| format!("--authorization-config: {why}")).collect::<Vec<_>>()
            })?;
            return Ok(AuthzConfig { chain, file: Some(ConfigFile { path, changes }) });
        }
        let mut errors = Vec::new();
        let mut chain = Chain::new();
        let modes: Vec<&str> = match &self.authorization_mode[..] {
            [] => vec!["Node", "RBAC"],
            modes => modes.iter().map(String::as_str).collect(),
        };
        for (at, mode) in modes.iter().enumerate() {
            if modes[..at].contains(mode) {
                errors.push(format!("--authorization-mode has {mode} more than once"));
                continue;
            }
            match (*mode, config::local_step(mode), self.authorization_webhook_config_file.as_deref()) {
                (_, Some(step), _) => chain.push(step),
                ("Webhook", None, Some(path)) => match self.webhook(path, egress) {
                    Ok(webhook) => chain.push(Step::Webhook(Arc::new(webhook))),
                    Err(why) => errors.push(why),
                },
                ("Webhook", None, None) => {
                    errors.push(
                        "--authorization-mode=Webhook needs --authorization-webhook-config-file".into(),
                    );
                }
                ("ABAC", ..) => errors.push(format!("--authorization-mode: {}", config::NO_ABAC)),
                _ => errors.push(format!("authorization-mode {mode:?} is not a valid mode")),
            }
        }
        if self.authorization_webhook_config_file.is_some() && !modes.contains(&"Webhook") {
            errors.push("cannot specify --authorization-webhook-config-file without mode Webhook".into());
        }
        if errors.is_empty() { Ok(AuthzConfig { chain, file: None }) } else { Err(errors) }
    }

    fn webhook(&self, path: &Path, egress: &Egress) -> Result<Webhook, String> {
        let version = match self.authorization_webhook_version.as_str() {
            "v1" => ReviewVersion::V1,
            "v1beta1" => ReviewVersion::V1beta1,
            other => {
                return Err(format!(
                    "unsupported webhook authorizer version {other:?}, supported versions are \"v1\", \"v1beta1\""
                ));
            }
        };
        let remote = RemoteWebhook::load(path, Schemes::Https, limits::REVIEW_TIMEOUT, egress)
            .map_err(|why| format!("--authorization-webhook-config-file: {}", with_causes(&why)))?;
        Ok(Webhook {
            remote,
            version,
            conditions: MatchConditions::default(),
            failure_policy: FailurePolicy::NoOpinion,
            authorized_ttl: self.authorization_webhook_cache_authorized_ttl,
            unauthorized_ttl: self.authorization_webhook_cache_unauthorized_ttl,
            answers: Answers::default(),
        })
    }
}

impl AuthzConfig {
    /// Requests without credentials would be allowed everything.
    pub fn allows_everybody(&self) -> bool {
        self.chain.iter().any(|step| matches!(step, Step::AlwaysAllow))
    }

    /// The authorizer, and the file that it has to follow.
    pub fn into_authorizer(self, reader: Arc<dyn Reader>) -> (Authorizer, Option<ConfigFile>) {
        (Authorizer::with_chain(reader, self.chain), self.file)
    }
}

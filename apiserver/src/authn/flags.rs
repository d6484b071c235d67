//! kube-apiserver's flags about who is asking, from files and words to values.

use std::path::{Path, PathBuf};
use std::time::Duration;

use balsa_base::flags::duration;
use clap::ArgAction;

use super::follow::{AuthnFiles, KeyFiles, read};
use super::jwt::{ALGORITHMS, AnonymousConfig, AuthenticationFile, JwtConfig, Surroundings};
use super::oidc_flags::OidcArgs;
use super::token_file::StaticTokens;
use super::webhook::TokenWebhook;
use super::{RequestHeaders, TokenKeys};
use crate::egress::Egress;
use crate::followed_files::FollowedFiles;
use crate::limits;
use crate::remote::{Answers, RemoteWebhook, Schemes, with_causes};

#[derive(Debug, Clone, clap::Args)]
pub struct AuthnArgs {
    /// CA file used to verify client certificates. Defaults to the CA in --cert-dir
    #[arg(long)]
    pub client_ca_file: Option<PathBuf>,
    /// Treat requests without credentials as the user system:anonymous. Defaults to true
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true")]
    pub anonymous_auth: Option<bool>,
    /// Issuer name in service account tokens. If repeated, new tokens use the first and all are accepted
    #[arg(long, default_value = "https://kubernetes.default.svc.cluster.local")]
    pub service_account_issuer: Vec<String>,
    /// File of keys that verify service account tokens, in addition to the signing key. Can be repeated
    #[arg(long)]
    pub service_account_key_file: Vec<PathBuf>,
    /// Private key file that signs service account tokens. Defaults to the key in --cert-dir
    #[arg(long)]
    pub service_account_signing_key_file: Option<PathBuf>,
    /// Maximum lifetime of a service account token; longer requests are shortened to it. 0 means no limit
    #[arg(long, default_value = "0s", value_parser = token_life)]
    pub service_account_max_token_expiration: Duration,
    /// URL of the service account keys (JWKS) to publish in OIDC discovery. Defaults to a URL on this server
    #[arg(long, value_parser = https_url)]
    pub service_account_jwks_uri: Option<String>,
    /// Token audiences that this server accepts. Defaults to --service-account-issuer
    #[arg(long, value_delimiter = ',')]
    pub api_audiences: Vec<String>,
    /// CSV file of static bearer tokens, one per line: token,user,uid,"group1,group2"
    #[arg(long)]
    pub token_auth_file: Option<PathBuf>,
    /// Accept bootstrap tokens, which are stored in kube-system as Secrets of type bootstrap.kubernetes.io/token
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    pub enable_bootstrap_token_auth: bool,
    /// AuthenticationConfiguration file for JWT issuers and anonymous access. Reloaded when it changes
    #[arg(long)]
    pub authentication_config: Option<PathBuf>,
    #[command(flatten)]
    pub oidc: OidcArgs,
    /// Kubeconfig file of a webhook that verifies bearer tokens
    #[arg(long)]
    pub authentication_token_webhook_config_file: Option<PathBuf>,
    /// TokenReview version sent to the authentication webhook: v1 or v1beta1
    #[arg(long, default_value = "v1beta1")]
    pub authentication_token_webhook_version: String,
    /// How long to cache responses from the authentication webhook
    #[arg(long, default_value = "2m0s", value_parser = duration::parse)]
    pub authentication_token_webhook_cache_ttl: Duration,
}

fn token_life(text: &str) -> Result<Duration, String> {
    let life = duration::parse(text)?;
    let fits = life.is_zero() || (3600..=1 << 32).contains(&life.as_secs());
    if fits { Ok(life) } else { Err("it must be between 1 hour and 2^32 seconds".to_owned()) }
}

fn https_url(text: &str) -> Result<String, String> {
    let fits = text.parse::<http::Uri>().is_ok_and(|url| url.scheme_str() == Some("https"));
    if fits { Ok(text.to_owned()) } else { Err("it must be a URL that begins with https://".to_owned()) }
}

/// What the authenticator is built from. [`AuthnConfig::new`] knows certificates and service account tokens.
pub struct AuthnConfig {
    /// CAs whose client certificates count, PEM, any number.
    pub client_ca_pem: String,
    /// Proxies that say in headers who asks.
    pub request_headers: Option<RequestHeaders>,
    pub token_keys: TokenKeys,
    /// Of service account tokens; the first issues them.
    pub issuers: Vec<String>,
    /// Empty: the issuers.
    pub api_audiences: Vec<String>,
    pub longest_token_life: Option<Duration>,
    pub jwks_uri: Option<String>,
    pub anonymous: AnonymousConfig,
    pub static_tokens: Option<StaticTokens>,
    pub bootstrap_tokens: bool,
    pub jwt: Vec<JwtConfig>,
    pub webhook: Option<TokenWebhook>,
    pub files: AuthnFiles,
}

/// What the server has made itself where no file was given; PEM.
pub struct Identities {
    pub client_ca: String,
    pub signing_key: String,
}

impl AuthnConfig {
    pub fn new(client_ca_pem: String, token_keys: TokenKeys, issuers: Vec<String>) -> AuthnConfig {
        AuthnConfig {
            client_ca_pem,
            request_headers: None,
            token_keys,
            issuers,
            api_audiences: Vec::new(),
            longest_token_life: None,
            jwks_uri: None,
            anonymous: AnonymousConfig { enabled: true, conditions: Vec::new() },
            static_tokens: None,
            bootstrap_tokens: false,
            jwt: Vec::new(),
            webhook: None,
            files: AuthnFiles::default(),
        }
    }
}

impl AuthnArgs {
    /// `own` counts for what has no file. Anonymous requests are refused where authorization would allow them everything.
    pub(crate) fn load(
        self,
        own: Identities,
        allows_everybody: bool,
        egress: &Egress,
    ) -> Result<AuthnConfig, Vec<String>> {
        let mut errors = self.oidc.complaints(self.authentication_config.is_some());
        // Before anything is read.
        let follow = |path: &Option<PathBuf>| FollowedFiles::new(path.clone());
        let key_files = self.service_account_signing_key_file.iter().chain(&self.service_account_key_file);
        let mut files = AuthnFiles {
            client_ca: follow(&self.client_ca_file),
            keys: KeyFiles {
                changes: FollowedFiles::new(key_files.cloned()),
                signing: self.service_account_signing_key_file.clone(),
                verifying: self.service_account_key_file.clone(),
                own_signing_pem: own.signing_key,
            },
            tokens: follow(&self.token_auth_file),
            config: follow(&self.authentication_config),
            surroundings: Surroundings {
                own_issuers: self.service_account_issuer.clone(),
                algorithms: self.algorithms(&mut errors),
                egress: egress.clone(),
            },
            anonymous: None,
        };
        let mut take = |flag: &str, why: String| errors.push(format!("{flag}: {why}"));
        let client_ca = self.client_ca_file.as_deref().map_or(Ok(own.client_ca), read);
        let client_ca = client_ca.map_err(|why| take("--client-ca-file", why));
        let keys = files.keys.read().map_err(|why| take("--service-account-key-file", why));
        let static_tokens = self.token_auth_file.as_deref().map(StaticTokens::read).transpose();
        let static_tokens = static_tokens.map_err(|why| take("--token-auth-file", why));
        let webhook =
            self.authentication_token_webhook_config_file.as_deref().map(|path| self.webhook(path, egress));
        let webhook =
            webhook.transpose().map_err(|why| take("--authentication-token-webhook-config-file", why));
        let file = self.authentication_file().unwrap_or_else(|found| {
            found.into_iter().for_each(|why| take("--authentication-config", why));
            AuthenticationFile::default()
        });
        let jwt = file.issuers(&files.surroundings).map_err(|found| {
            let flag =
                if self.authentication_config.is_some() { "--authentication-config" } else { "--oidc-*" };
            found.iter().for_each(|why| take(flag, why.to_string()));
        });
        if self.anonymous_auth.is_some() && file.anonymous.is_some() {
            let why = "--anonymous-auth cannot be set when it configures anonymous";
            take("--authentication-config", why.to_owned());
        }
        files.anonymous.clone_from(&file.anonymous);
        let (Ok(client_ca), Ok(keys), Ok(static_tokens), Ok(webhook), Ok(jwt), true) =
            (client_ca, keys, static_tokens, webhook, jwt, errors.is_empty())
        else {
            return Err(errors);
        };
        Ok(AuthnConfig {
            api_audiences: self.api_audiences.clone(),
            longest_token_life: Some(self.service_account_max_token_expiration)
                .filter(|life| !life.is_zero()),
            jwks_uri: self.service_account_jwks_uri.clone(),
            anonymous: self.anonymous(file.anonymous, allows_everybody),
            static_tokens,
            bootstrap_tokens: self.enable_bootstrap_token_auth,
            jwt,
            webhook,
            files,
            ..AuthnConfig::new(client_ca, keys, self.service_account_issuer)
        })
    }

    fn anonymous(&self, configured: Option<AnonymousConfig>, allows_everybody: bool) -> AnonymousConfig {
        let enabled = self.anonymous_auth.unwrap_or(true);
        let mut anonymous = configured.unwrap_or(AnonymousConfig { enabled, conditions: Vec::new() });
        if anonymous.enabled && allows_everybody {
            tracing::warn!(
                "requests without credentials are refused, since the authorizer AlwaysAllow would allow them everything"
            );
            anonymous.enabled = false;
        }
        anonymous
    }

    fn algorithms(&self, errors: &mut Vec<String>) -> Vec<jsonwebtoken::Algorithm> {
        if self.authentication_config.is_some() {
            return ALGORITHMS.iter().map(|(_, algorithm)| *algorithm).collect();
        }
        self.oidc.algorithms(errors)
    }

    /// The file, or what the older flags say in its form.
    fn authentication_file(&self) -> Result<AuthenticationFile, Vec<String>> {
        match self.authentication_config.as_deref() {
            Some(path) => AuthenticationFile::parse(&read(path).map_err(|why| vec![why])?),
            None => self.oidc.file().map_err(|why| vec![why]),
        }
    }

    fn webhook(&self, path: &Path, egress: &Egress) -> Result<TokenWebhook, String> {
        let version = &self.authentication_token_webhook_version;
        if !matches!(version.as_str(), "v1" | "v1beta1") {
            return Err(format!(
                "unsupported authentication webhook version {version:?}, supported versions are \"v1\", \"v1beta1\""
            ));
        }
        let remote = RemoteWebhook::load(path, Schemes::Https, limits::REVIEW_TIMEOUT, egress)
            .map_err(|why| with_causes(&why))?;
        Ok(TokenWebhook {
            remote,
            version: version.clone(),
            lifetime: self.authentication_token_webhook_cache_ttl,
            answers: Answers::default(),
        })
    }
}

//! Certificates, keys, tokens and configurations are read again when their files change. What cannot be used leaves the old in force.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use super::jwt::{AnonymousConfig, AuthenticationFile, JwtAuthenticator, Surroundings};
use super::token_file::StaticTokens;
use super::x509::CertificateVerifier;
use super::{Authenticator, TokenKeys};
use crate::followed_files::FollowedFiles;
use crate::limits;
use crate::remote::with_causes;

/// What to read again. Of files that the server has made itself there is nothing to follow.
#[derive(Default)]
pub struct AuthnFiles {
    pub client_ca: FollowedFiles,
    pub keys: KeyFiles,
    pub tokens: FollowedFiles,
    pub config: FollowedFiles,
    pub surroundings: Surroundings,
    /// As the configuration had it at the start; it stays.
    pub anonymous: Option<AnonymousConfig>,
}

#[derive(Default)]
pub struct KeyFiles {
    pub signing: Option<PathBuf>,
    pub verifying: Vec<PathBuf>,
    pub changes: FollowedFiles,
    /// Signs if there is no file for it.
    pub own_signing_pem: String,
}

impl KeyFiles {
    pub fn read(&self) -> Result<TokenKeys, String> {
        let signing = self.signing.as_deref().map_or_else(|| Ok(self.own_signing_pem.clone()), read)?;
        let verifying = self.verifying.iter().map(|path| read(path)).collect::<Result<Vec<_>, _>>()?;
        TokenKeys::from_pem(&signing, &verifying).map_err(|why| with_causes(&why))
    }
}

impl Authenticator {
    /// Ends with the server.
    pub async fn follow(self, mut files: AuthnFiles, shutdown: CancellationToken) {
        loop {
            let (what, reloaded) = tokio::select! {
                Some(()) = files.client_ca.changed(&shutdown) => ("client CA", self.reload_client_ca(&files)),
                Some(()) = files.keys.changes.changed(&shutdown) => ("service account key", self.reload_keys(&files)),
                Some(()) = files.tokens.changed(&shutdown) => ("token file", self.reload_tokens(&files)),
                Some(()) = files.config.changed(&shutdown) => {
                    let reloaded = tokio::select! {
                        reloaded = self.reload_config(&files) => reloaded,
                        () = shutdown.cancelled() => return,
                    };
                    ("authentication configuration", reloaded)
                }
                else => return,
            };
            match reloaded {
                Ok(()) => tracing::info!("a changed {what} is in force"),
                Err(why) => tracing::error!(why, "a changed {what} is not used"),
            }
        }
    }

    fn reload_client_ca(&self, files: &AuthnFiles) -> Result<(), String> {
        let pem = files.client_ca.paths().iter().map(|path| read(path)).collect::<Result<String, _>>()?;
        let verifier = CertificateVerifier::new(&pem).map_err(|why| with_causes(&why))?;
        self.inner.certificates.store(Arc::new(verifier));
        self.update_ca_names();
        self.inner.client_ca_pem.store(Arc::new(pem));
        Ok(())
    }

    fn reload_keys(&self, files: &AuthnFiles) -> Result<(), String> {
        self.inner.tokens.keys.store(Arc::new(files.keys.read()?));
        Ok(())
    }

    fn reload_tokens(&self, files: &AuthnFiles) -> Result<(), String> {
        for path in files.tokens.paths() {
            self.inner.static_tokens.store(Some(Arc::new(StaticTokens::read(path)?)));
        }
        Ok(())
    }

    async fn reload_config(&self, files: &AuthnFiles) -> Result<(), String> {
        for path in files.config.paths() {
            let file = AuthenticationFile::parse(&read(path)?).map_err(|errors| errors.join("; "))?;
            if file.anonymous != files.anonymous {
                return Err("anonymous: Forbidden: changed from initial configuration file".to_owned());
            }
            self.reload_issuers(&file, &files.surroundings).await?;
        }
        Ok(())
    }

    /// The new issuers must have told their keys before they take the place of the old.
    async fn reload_issuers(&self, file: &AuthenticationFile, around: &Surroundings) -> Result<(), String> {
        let issuers = file
            .issuers(around)
            .map_err(|errors| errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))?;
        let issuers: Vec<JwtAuthenticator> = issuers.into_iter().map(JwtAuthenticator::start).collect();
        let all_answer = async {
            while issuers.iter().any(|issuer| issuer.health().is_err()) {
                tokio::time::sleep(limits::ISSUERS_START_CHECK).await;
            }
        };
        if tokio::time::timeout(limits::ISSUERS_START_TIMEOUT, all_answer).await.is_err() {
            let complaints = issuers.iter().filter_map(|issuer| issuer.health().err());
            return Err(complaints.collect::<Vec<_>>().join("; "));
        }
        self.inner.issuers.store(Arc::new(issuers));
        Ok(())
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "runs at the start, or just after a blocking thread has seen the file change"
)]
pub fn read(path: &Path) -> Result<String, String> {
    std::fs::read_to_string(path).map_err(|why| format!("cannot read {}: {why}", path.display()))
}

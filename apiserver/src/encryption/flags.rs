//! kube-apiserver's flags about encryption at rest.

use std::path::PathBuf;

use clap::ArgAction;

use super::Encryption;
use super::file::Rules;
use super::reload::Reloader;

#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "Encryption at rest")]
pub struct EncryptionArgs {
    /// EncryptionConfiguration file (apiserver.config.k8s.io/v1) that sets how resources are encrypted in etcd
    #[arg(long)]
    encryption_provider_config: Option<PathBuf>,
    /// Reload --encryption-provider-config when the file changes
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    encryption_provider_config_automatic_reload: bool,
}

/// A file that is valid.
pub struct EncryptionConfig {
    rules: Rules,
    /// To be read again when it changes.
    reloaded: Option<PathBuf>,
}

impl EncryptionArgs {
    /// None: nothing is encrypted. The error is one sentence.
    pub fn into_config(self) -> Result<Option<EncryptionConfig>, String> {
        let is_reloaded = self.encryption_provider_config_automatic_reload;
        let Some(path) = self.encryption_provider_config else {
            let flag = "--encryption-provider-config";
            let why = format!("{flag}-automatic-reload must be set with {flag}");
            return if is_reloaded { Err(why) } else { Ok(None) };
        };
        let rules = Rules::read(&path).map_err(|why| format!("--encryption-provider-config: {why}"))?;
        let reloaded = is_reloaded.then_some(path);
        Ok(Some(EncryptionConfig { rules, reloaded }))
    }
}

impl EncryptionConfig {
    /// Asks the plugins for the first time. The reloader is to be run by the caller.
    pub async fn start(self) -> (Encryption, Option<Reloader>) {
        let encryption = Encryption::new(self.rules).await;
        let reloader = self.reloaded.map(|path| Reloader { encryption: encryption.clone(), path });
        (encryption, reloader)
    }
}

//! The operator's settings for all pods of a node: flags and fields of the KubeletConfiguration.

use std::path::PathBuf;
use std::time::Duration;

use balsa_base::flags::duration;
use serde_json::Value;

use super::confinement::id_ranges::ID_UNIT;
use super::credential_provider::config::{self, Provider};
use super::image_access::Policy;
use crate::config_file::{is_default, typed, unsupported};
use crate::error::Error;
use crate::limits::{self, Backoff};

#[derive(Debug, Clone, Default, clap::Args)]
pub struct PodFlags {
    /// Apply the RuntimeDefault seccomp profile to containers that do not set a profile
    #[arg(long, num_args = 0..=1, default_missing_value = "true")]
    seccomp_default: Option<bool>,
    /// CredentialProviderConfig file, or a directory of such files
    #[arg(long, value_name = "PATH", requires = "image_credential_provider_bin_dir")]
    image_credential_provider_config: Option<PathBuf>,
    /// Directory that contains the credential provider binaries
    #[arg(long, value_name = "DIR", requires = "image_credential_provider_config")]
    image_credential_provider_bin_dir: Option<PathBuf>,
}

#[derive(Clone)]
pub struct Settings {
    pub(crate) seccomp_default: bool,
    pub(crate) ids_per_pod: u32,
    pub(crate) crash_loop: Backoff,
    pub(crate) credential_providers: Vec<Provider>,
    pub(crate) image_access: Policy,
    /// Read again for each sandbox. Without it, pods get the resolver that the node had at its start.
    pub(crate) resolv_conf: Option<PathBuf>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            seccomp_default: false,
            ids_per_pod: ID_UNIT,
            crash_loop: limits::CRASH_LOOP,
            credential_providers: Vec::new(),
            image_access: Policy::default(),
            resolv_conf: None,
        }
    }
}

impl Settings {
    pub(crate) const FIELDS: [&str; 5] =
        ["seccompDefault", "userNamespaces", "crashLoopBackOff", Policy::MODE, Policy::ALLOWLIST];

    pub(crate) fn apply_flags(&mut self, flags: &PodFlags) -> Result<(), Error> {
        self.seccomp_default = flags.seccomp_default.unwrap_or(self.seccomp_default);
        if let (Some(path), Some(programs)) =
            (&flags.image_credential_provider_config, &flags.image_credential_provider_bin_dir)
        {
            self.credential_providers = config::load(path, programs)?;
        }
        Ok(())
    }

    pub(crate) fn apply_field(&mut self, name: &str, value: &Value) -> Result<(), String> {
        match name {
            _ if is_default(value) => {}
            "seccompDefault" => self.seccomp_default = typed(name, value)?,
            Policy::MODE => self.image_access.set_mode(value)?,
            Policy::ALLOWLIST => self.image_access.set_allowlist(value)?,
            "userNamespaces" | "crashLoopBackOff" => {
                for (inner, value) in typed::<serde_json::Map<_, _>>(name, value)? {
                    self.apply_field(&format!("{name}.{inner}"), &value)?;
                }
            }
            "userNamespaces.idsPerPod" => {
                let count = Some(typed::<u32>(name, value)?).filter(|count| count.is_multiple_of(ID_UNIT));
                self.ids_per_pod =
                    count.ok_or_else(|| format!("field {name} must be a multiple of {ID_UNIT}"))?;
            }
            "crashLoopBackOff.maxContainerRestartPeriod" => {
                let allowed = Duration::from_secs(1)..=limits::CRASH_LOOP.longest;
                let longest =
                    duration::parse(&typed::<String>(name, value)?).ok().filter(|it| allowed.contains(it));
                let longest =
                    longest.ok_or_else(|| format!("field {name} must be a duration from 1s to 300s"))?;
                self.crash_loop = Backoff { first: limits::CRASH_LOOP.first.min(longest), longest };
            }
            _ => return Err(unsupported(name)),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn inner_fields_act_or_are_named() {
        let mut settings = Settings::default();
        settings.apply_field("crashLoopBackOff", &json!({ "maxContainerRestartPeriod": "2s" })).unwrap();
        settings.apply_field("userNamespaces", &json!({ "idsPerPod": 131_072 })).unwrap();
        assert_eq!((settings.crash_loop.first.as_secs(), settings.ids_per_pod), (2, 131_072));
        for (wrong, word) in
            [(json!({ "idsPerPod": 7 }), "multiple"), (json!({ "ids": 1 }), "userNamespaces.ids ")]
        {
            assert!(settings.apply_field("userNamespaces", &wrong).unwrap_err().contains(word));
        }
    }
}

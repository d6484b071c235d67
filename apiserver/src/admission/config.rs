//! Reads `--enable-admission-plugins`, `--disable-admission-plugins` and `--admission-control-config-file`.
//!
//! Every complaint about any of them is collected, so that one start tells them all.

use std::path::{Path, PathBuf};

use balsa_kinds::walk::remove;
use serde::Deserialize;
use serde_json::Value;

use super::TolerationSeconds;
use super::manifests::Manifests;
use super::plugin::{PluginName, Plugins, is_known};
use super::pod_security::PodSecurityConfig;
use super::quota::Limited;
use crate::remote::{Logins, with_causes};

/// Which plugins run, and how.
#[derive(Clone, Debug, Default)]
pub struct AdmissionConfig {
    plugins: Plugins,
    pub(super) pod_security: PodSecurityConfig,
    pub(super) limited: Limited,
    pub(super) mutating_logins: Logins,
    pub(super) validating_logins: Logins,
    pub(crate) manifests: Manifests,
    pub toleration_seconds: TolerationSeconds,
    /// Set by `--allow-privileged=false`.
    pub refuses_privileged: bool,
    /// Set by `--enable-aggregator-routing`.
    pub routes_to_endpoints: bool,
}

/// `AdmissionConfiguration` of `apiserver.config.k8s.io/v1`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct ConfigFile {
    api_version: String,
    kind: String,
    #[serde(default)]
    plugins: Vec<PluginSection>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct PluginSection {
    name: String,
    /// Of a file with the configuration, from the folder of this one.
    path: Option<PathBuf>,
    /// Counts more than `path`.
    configuration: Option<Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct WebhookSettings {
    #[serde(default)]
    kube_config_file: PathBuf,
    #[serde(default)]
    static_manifests_dir: PathBuf,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct PolicySettings {
    #[serde(default)]
    static_manifests_dir: PathBuf,
}

const API_VERSIONS: &[&str] = &["apiserver.config.k8s.io/v1", "apiserver.k8s.io/v1alpha1"];

impl AdmissionConfig {
    pub(crate) fn is_enabled(&self, plugin: PluginName) -> bool {
        self.plugins.has(plugin)
    }

    pub fn from_flags(
        enable: &[String],
        disable: &[String],
        file: Option<&Path>,
    ) -> Result<AdmissionConfig, Vec<String>> {
        let mut refusals = Vec::new();
        let plugins = Plugins::chosen(enable, disable, &mut refusals);
        let mut config = AdmissionConfig { plugins, ..AdmissionConfig::default() };
        if let Some(file) = file
            && let Err(found) = config.read(file)
        {
            refusals.extend(found.iter().map(|why| format!("--admission-control-config-file: {why}")));
        }
        if refusals.is_empty() { Ok(config) } else { Err(refusals) }
    }

    fn read(&mut self, path: &Path) -> Result<(), Vec<String>> {
        let file: ConfigFile = parse(path).map_err(|why| vec![why])?;
        if !API_VERSIONS.contains(&file.api_version.as_str()) || file.kind != "AdmissionConfiguration" {
            let (version, kind) = (&file.api_version, &file.kind);
            return Err(vec![format!(
                "{version} {kind} is no AdmissionConfiguration of {}",
                API_VERSIONS[0]
            )]);
        }
        let mut refusals = Vec::new();
        for section in file.plugins {
            let PluginSection { name, path: other, configuration } = section;
            let configuration = match (configuration, other) {
                (Some(value), _) => Ok(value),
                (None, Some(other)) => parse(&path.parent().unwrap_or(path).join(other)),
                (None, None) => continue,
            };
            if !is_known(&name) {
                refusals.push(format!("plugin {name:?} is unknown"));
                continue;
            }
            let outcome =
                configuration.map_err(|why| vec![why]).and_then(|value| self.configure(&name, value));
            refusals.extend(outcome.err().iter().flatten().map(|why| format!("{name}: {why}")));
        }
        if refusals.is_empty() { Ok(()) } else { Err(refusals) }
    }

    fn configure_webhooks(&mut self, plugin: &str, value: Value) -> Result<Logins, Vec<String>> {
        let found: WebhookSettings = settings(value, ["WebhookAdmissionConfiguration", "WebhookAdmission"])?;
        self.manifests.add(plugin, found.static_manifests_dir)?;
        logins(&found.kube_config_file)
    }

    fn configure(&mut self, plugin: &str, value: Value) -> Result<(), Vec<String>> {
        match plugin {
            "PodSecurity" => self.pod_security = PodSecurityConfig::parse(value)?,
            "ResourceQuota" => {
                self.limited = settings(value, ["ResourceQuotaConfiguration", "Configuration"])?
            }
            "MutatingAdmissionWebhook" => self.mutating_logins = self.configure_webhooks(plugin, value)?,
            "ValidatingAdmissionWebhook" => {
                self.validating_logins = self.configure_webhooks(plugin, value)?
            }
            "MutatingAdmissionPolicy" | "ValidatingAdmissionPolicy" => {
                let found: PolicySettings = settings(value, [format!("{plugin}Configuration").as_str(); 2])?;
                self.manifests.add(plugin, found.static_manifests_dir)?;
            }
            _ => {
                let why = "it takes no configuration; only PodSecurity, ResourceQuota and the webhook and policy plugins do";
                return Err(vec![why.to_owned()]);
            }
        }
        Ok(())
    }
}

/// Reads the settings of one plugin. `kinds` are their name in v1 and their name before.
fn settings<T: serde::de::DeserializeOwned>(mut value: Value, kinds: [&str; 2]) -> Result<T, Vec<String>> {
    let is_typed = remove(&mut value, "apiVersion").is_some()
        && remove(&mut value, "kind").is_some_and(|kind| kinds.iter().any(|known| kind == *known));
    if !is_typed {
        return Err(vec![format!("expected a {} of {}", kinds[0], API_VERSIONS[0])]);
    }
    serde_json::from_value(value).map_err(|why| vec![why.to_string()])
}

fn logins(path: &Path) -> Result<Logins, Vec<String>> {
    if path.as_os_str().is_empty() {
        return Ok(Logins::default());
    }
    if path.is_relative() {
        return Err(vec![format!("kubeConfigFile: Invalid value: {path:?}: must be an absolute file path")]);
    }
    Logins::from_kubeconfig(path).map_err(|error| vec![with_causes(&error)])
}

/// A YAML file; JSON is YAML.
#[expect(clippy::disallowed_methods, reason = "runs before the server starts")]
fn parse<T: serde::de::DeserializeOwned>(path: &Path) -> Result<T, String> {
    let text =
        std::fs::read_to_string(path).map_err(|why| format!("cannot read {}: {why}", path.display()))?;
    balsa_base::yaml::from_str(&text).map_err(|why| format!("{}: {why}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<AdmissionConfig, Vec<String>> {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("admission.yaml");
        std::fs::write(&path, text).expect("written");
        let other = "apiVersion: pod-security.admission.config.k8s.io/v1\nkind: PodSecurityConfiguration\n\
                     exemptions: {usernames: [root]}";
        std::fs::write(folder.path().join("pods.yaml"), other).expect("written");
        AdmissionConfig::from_flags(&[], &[], Some(&path))
    }

    const HEAD: &str = "apiVersion: apiserver.config.k8s.io/v1\nkind: AdmissionConfiguration\n";

    #[test]
    fn pod_security_is_configured_here_or_in_a_file_beside() {
        assert!(read(HEAD).is_ok());
        let config = read(&format!("{HEAD}plugins: [{{name: PodSecurity, path: pods.yaml}}]"))
            .expect("a configuration");
        assert!(config.pod_security.exempts_user("root") && !config.pod_security.exempts_user("jane"));
    }

    #[test]
    fn every_mistake_is_told() {
        let text = format!(
            "{HEAD}plugins:\n- name: PodSecurity\n  configuration:\n    apiVersion: \
             pod-security.admission.config.k8s.io/v1\n    kind: PodSecurityConfiguration\n    defaults: {{enforce: high, \
             warn-version: '1'}}\n- name: ResourceQuota\n  configuration: {{}}\n"
        );
        let flag = "--admission-control-config-file:";
        assert_eq!(
            read(&text).expect_err("refused"),
            [
                format!(
                    "{flag} PodSecurity: defaults.enforce: Invalid value: \"high\": must be one of privileged, baseline, restricted"
                ),
                format!(
                    "{flag} PodSecurity: defaults.warn-version: Invalid value: \"1\": must be \"latest\" or \"v1.x\""
                ),
                format!(
                    "{flag} ResourceQuota: expected a ResourceQuotaConfiguration of apiserver.config.k8s.io/v1"
                ),
            ]
        );
        let refusals = read("apiVersion: v1\nkind: Pod\n").expect_err("refused");
        assert_eq!(
            refusals,
            [format!("{flag} v1 Pod is no AdmissionConfiguration of apiserver.config.k8s.io/v1")]
        );
    }
}

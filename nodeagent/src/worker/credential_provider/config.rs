//! Reads and checks a `CredentialProviderConfig` (kubelet.config.k8s.io).

#![expect(clippy::disallowed_methods, reason = "its functions run at start-up")]

use std::path::{Path, PathBuf};
use std::time::Duration;

use balsa_base::flags::duration;
use nix::unistd::{AccessFlags, access};
use serde::Deserialize;

use crate::config_file::{self, Document};
use crate::error::Error;

#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Provider {
    pub name: String,
    #[serde(skip)]
    pub program: PathBuf,
    pub match_images: Vec<String>,
    pub default_cache_duration: Period,
    pub api_version: String,
    pub args: Option<Vec<String>>,
    pub env: Option<Vec<Variable>>,
    pub token_attributes: Option<TokenAttributes>,
}

#[derive(Clone, Deserialize)]
pub struct Variable {
    pub name: String,
    #[serde(default)]
    pub value: String,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct TokenAttributes {
    pub service_account_token_audience: String,
    pub cache_type: CacheType,
    pub require_service_account: bool,
    #[serde(default, rename = "requiredServiceAccountAnnotationKeys")]
    pub required_keys: Vec<String>,
    #[serde(default, rename = "optionalServiceAccountAnnotationKeys")]
    pub optional_keys: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
pub enum CacheType {
    Token,
    ServiceAccount,
}

/// A duration in Go's notation.
#[derive(Clone, Copy, Deserialize)]
#[serde(try_from = "String")]
pub struct Period(pub Duration);

impl TryFrom<String> for Period {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        duration::parse(&text).map(Self).map_err(|error| format!("duration {text:?}: {error}"))
    }
}

/// `path` is a file, or a folder whose JSON and YAML files are read in the order of their names.
pub fn load(path: &Path, programs: &Path) -> Result<Vec<Provider>, Error> {
    let mut providers = Vec::new();
    for file in files(path).map_err(|source| Error::Read { path: path.into(), source })? {
        for document in config_file::documents(&file)? {
            add(&document, programs, &mut providers)
                .map_err(|message| Error::Parse { path: file.clone(), message })?;
        }
    }
    if providers.is_empty() {
        return Err(Error::Parse {
            path: path.into(),
            message: "at least one provider is required".to_owned(),
        });
    }
    Ok(providers)
}

fn files(path: &Path) -> std::io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.into()]);
    }
    let mut files =
        std::fs::read_dir(path)?.map(|entry| Ok(entry?.path())).collect::<std::io::Result<Vec<_>>>()?;
    files.retain(|file| {
        file.is_file() && file.extension().is_some_and(|it| it == "json" || it == "yaml" || it == "yml")
    });
    files.sort();
    Ok(files)
}

fn add(document: &Document, programs: &Path, providers: &mut Vec<Provider>) -> Result<(), String> {
    let listed =
        document.get("providers").filter(|_| config_file::kind(document) == "CredentialProviderConfig");
    let listed = listed.ok_or("expected the kind CredentialProviderConfig with a list of providers")?;
    for mut provider in config_file::typed::<Vec<Provider>>("providers", listed)? {
        provider.program = programs.join(&provider.name);
        if let Some(mistake) = mistake(&provider, providers) {
            return Err(format!("provider {:?}: {mistake}", provider.name));
        }
        providers.push(provider);
    }
    Ok(())
}

fn mistake(provider: &Provider, others: &[Provider]) -> Option<&'static str> {
    let version = provider.api_version.strip_prefix("credentialprovider.kubelet.k8s.io/");
    let token = provider.token_attributes.as_ref();
    let can_run = provider.program.is_file() && access(&provider.program, AccessFlags::X_OK).is_ok();
    let checks = [
        (provider.name.contains(['/', ' ']), "the name must have no slash and no space"),
        (others.iter().any(|it| it.name == provider.name), "the name is used twice"),
        (!can_run, "--image-credential-provider-bin-dir has no executable file of this name"),
        (provider.match_images.is_empty(), "matchImages needs an entry"),
        (
            !matches!(version, Some("v1" | "v1beta1" | "v1alpha1")),
            "apiVersion must be credentialprovider.kubelet.k8s.io/v1, v1beta1 or v1alpha1",
        ),
        (token.is_some() && version != Some("v1"), "tokenAttributes need the apiVersion v1"),
        (
            token.is_some_and(|it| it.service_account_token_audience.is_empty()),
            "serviceAccountTokenAudience must not be empty",
        ),
        (
            token.is_some_and(|it| !it.require_service_account && !it.required_keys.is_empty()),
            "required annotations need requireServiceAccount",
        ),
    ];
    checks.into_iter().find_map(|(is_wrong, mistake)| is_wrong.then_some(mistake))
}

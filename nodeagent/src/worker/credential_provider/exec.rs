//! One call of a provider's program: a request on its standard input, a response on its standard output.

use serde::Deserialize;
use serde_json::{Map, Value, json};
use tokio::process::Command;

use super::config::{Period, Provider};
use crate::{command, limits};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Response {
    kind: String,
    api_version: String,
    pub cache_key_type: Scope,
    pub cache_duration: Option<Period>,
    pub auth: Option<Map<String, Value>>,
}

/// The images for which a response may be used again.
#[derive(Clone, Copy, Deserialize)]
pub enum Scope {
    Image,
    Registry,
    Global,
}

impl Scope {
    pub fn key(self, repository: &str) -> &str {
        match self {
            Self::Image => repository,
            Self::Registry => repository.split('/').next().unwrap_or(repository),
            Self::Global => "",
        }
    }
}

/// Errors never quote the response, because it holds passwords.
pub async fn call(provider: &Provider, mut request: Value) -> Result<Response, String> {
    request["kind"] = json!("CredentialProviderRequest");
    request["apiVersion"] = json!(provider.api_version);
    let mut program = Command::new(&provider.program);
    program
        .args(provider.args.iter().flatten())
        .envs(provider.env.iter().flatten().map(|it| (&it.name, &it.value)));
    let output =
        tokio::time::timeout(limits::CREDENTIAL_PROVIDER, command::ask(&mut program, format!("{request}\n")))
            .await;
    let output = output.map_err(|_| format!("it did not end in {:?}", limits::CREDENTIAL_PROVIDER))?;
    serde_json::from_slice::<Response>(&output.map_err(|error| error.to_string())?)
        .ok()
        .filter(|it| it.kind == "CredentialProviderResponse" && it.api_version == provider.api_version)
        .ok_or_else(|| {
            format!("its output is no valid CredentialProviderResponse of {}", provider.api_version)
        })
}

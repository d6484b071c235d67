//! A container's environment: services, then envFrom, then env, each able to override what came before.

use std::collections::BTreeMap;

use balsa_client::ObjectKey;
use k8s_openapi::api::core::v1::{Container, EnvVar, EnvVarSource, Pod, Service};

use crate::api_link::{ApiLink, Unsynced};
use crate::pod::expand::{Budget, TooLarge, expanded_len};
use crate::pod::{downward, facts};

/// Why a container cannot be configured; the text of its waiting state.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    #[error("{kind} \"{name}\" not found")]
    NotFound { kind: &'static str, name: String },
    #[error("couldn't find key {key} in {kind} {namespace}/{name}")]
    NoKey { kind: &'static str, namespace: String, name: String, key: String },
    #[error(transparent)]
    Downward(#[from] downward::Error),
    #[error("env variable {name}: {source_name} is not supported by this node agent")]
    Unsupported { name: String, source_name: &'static str },
}

/// Every failure of [`build`]. New causes go here, because [`Error`] is public and exhaustive.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BuildError {
    #[error(transparent)]
    Source(#[from] Error),
    #[error(transparent)]
    TooLarge(#[from] TooLarge),
    #[error(transparent)]
    Unsynced(#[from] Unsynced),
}

pub struct EnvInput<'a> {
    pub pod: &'a Pod,
    pub container: &'a Container,
    pub facts: &'a downward::NodeFacts,
    pub pod_ips: &'a [String],
}

/// Variables that are overridden count too, which bounds the work as well as the result.
struct Environment {
    variables: BTreeMap<String, String>,
    budget: Budget,
}

impl Environment {
    fn set(&mut self, name: String, value: String) -> Result<(), TooLarge> {
        self.budget.take(name.len() + value.len())?;
        self.variables.insert(name, value);
        Ok(())
    }

    fn set_expanded(&mut self, name: &str, text: &str) -> Result<(), TooLarge> {
        self.budget.take(name.len())?;
        let value = self.budget.expand(text, &self.variables)?;
        self.variables.insert(name.to_owned(), value);
        Ok(())
    }
}

/// An unanswered read is reported as [`Error::NotFound`], and an oversized environment as [`Error::Unsupported`].
pub async fn environment(
    link: &dyn ApiLink,
    input: &EnvInput<'_>,
) -> Result<BTreeMap<String, String>, Error> {
    build(link, input).await.map_err(|error| match error {
        BuildError::Source(error) => error,
        BuildError::Unsynced(Unsynced { kind, name }) => Error::NotFound { kind, name },
        BuildError::TooLarge(_) => {
            Error::Unsupported { name: "*".to_owned(), source_name: "an environment of this size" }
        }
    })
}

/// Fails if the variables and the container's expanded command and arguments would not fit into a process.
pub(crate) async fn build(
    link: &dyn ApiLink,
    input: &EnvInput<'_>,
) -> Result<BTreeMap<String, String>, BuildError> {
    let mut environment = Environment { variables: BTreeMap::new(), budget: Budget::new() };
    let links = facts::spec(input.pod).enable_service_links != Some(false);
    let services = match link.try_services(facts::namespace(input.pod)).await {
        // A static pod may be the API server.
        Err(_) if facts::is_static(input.pod) => Vec::new(),
        listed => listed?,
    };
    for service in services {
        let is_apiserver = service.metadata.name.as_deref() == Some("kubernetes")
            && service.metadata.namespace.as_deref() == Some("default");
        if links || is_apiserver {
            service_variables(&service)
                .into_iter()
                .try_for_each(|(name, value)| environment.set(name, value))?;
        }
    }
    env_from(link, input, &mut environment).await?;
    for EnvVar { name, value, value_from } in input.container.env.iter().flatten() {
        match value_from {
            None => environment.set_expanded(name, value.as_deref().unwrap_or_default())?,
            Some(source) => {
                if let Some(value) = from_source(link, input, name, source).await? {
                    environment.set(name.clone(), value)?;
                }
            }
        }
    }
    let Environment { variables, mut budget } = environment;
    let mut words = input.container.command.iter().chain(&input.container.args).flatten();
    words.try_for_each(|word| budget.take(expanded_len(word, &variables)))?;
    Ok(variables)
}

async fn env_from(
    link: &dyn ApiLink,
    input: &EnvInput<'_>,
    environment: &mut Environment,
) -> Result<(), BuildError> {
    let namespace = facts::namespace(input.pod);
    for source in input.container.env_from.iter().flatten() {
        let prefix = source.prefix.as_deref().unwrap_or_default();
        let mut add = |key: &String, value: String| environment.set(format!("{prefix}{key}"), value);
        if let Some(reference) = &source.config_map_ref {
            match link.try_config_map(&ObjectKey::new(namespace, &reference.name)).await? {
                Some(map) => map.data.iter().flatten().try_for_each(|(k, v)| add(k, v.clone()))?,
                None if reference.optional == Some(true) => {}
                None => return Err(not_found("configmap", &reference.name)),
            }
        }
        if let Some(reference) = &source.secret_ref {
            match link.try_secret(&ObjectKey::new(namespace, &reference.name)).await? {
                Some(secret) => {
                    secret.data.iter().flatten().try_for_each(|(k, v)| add(k, text(&v.0)))?;
                }
                None if reference.optional == Some(true) => {}
                None => return Err(not_found("secret", &reference.name)),
            }
        }
    }
    Ok(())
}

fn not_found(kind: &'static str, name: &str) -> BuildError {
    Error::NotFound { kind, name: name.to_owned() }.into()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// `None`: an optional source that is not there leaves the variable out.
async fn from_source(
    link: &dyn ApiLink,
    input: &EnvInput<'_>,
    variable: &str,
    source: &EnvVarSource,
) -> Result<Option<String>, BuildError> {
    let namespace = facts::namespace(input.pod);
    let no_key = |kind, name: &str, key: &str| Error::NoKey {
        kind,
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        key: key.to_owned(),
    };
    if let Some(field) = &source.field_ref {
        let value = downward::field(input.pod, &field.field_path, input.facts, input.pod_ips);
        return Ok(Some(value.map_err(Error::Downward)?));
    }
    if let Some(resource) = &source.resource_field_ref {
        let value = downward::resource(input.pod, &input.container.name, resource, input.facts);
        return Ok(Some(value.map_err(Error::Downward)?));
    }
    if let Some(from) = &source.config_map_key_ref {
        let map = link.try_config_map(&ObjectKey::new(namespace, &from.name)).await?;
        let value = map.as_ref().and_then(|map| map.data.as_ref()?.get(&from.key).cloned());
        return match (value, map, from.optional == Some(true)) {
            (Some(value), _, _) => Ok(Some(value)),
            (None, _, true) => Ok(None),
            (None, None, false) => Err(not_found("configmap", &from.name)),
            (None, Some(_), false) => Err(no_key("ConfigMap", &from.name, &from.key).into()),
        };
    }
    if let Some(from) = &source.secret_key_ref {
        let secret = link.try_secret(&ObjectKey::new(namespace, &from.name)).await?;
        let value =
            secret.as_ref().and_then(|secret| secret.data.as_ref()?.get(&from.key).map(|v| text(&v.0)));
        return match (value, secret, from.optional == Some(true)) {
            (Some(value), _, _) => Ok(Some(value)),
            (None, _, true) => Ok(None),
            (None, None, false) => Err(not_found("secret", &from.name)),
            (None, Some(_), false) => Err(no_key("Secret", &from.name, &from.key).into()),
        };
    }
    Err(Error::Unsupported { name: variable.to_owned(), source_name: "its valueFrom" }.into())
}

/// The variables of Docker links, which Kubernetes keeps: `REDIS_SERVICE_HOST`, `REDIS_PORT_6379_TCP_ADDR`, …
fn service_variables(service: &Service) -> Vec<(String, String)> {
    let Some(spec) = &service.spec else { return Vec::new() };
    let address = spec.cluster_ip.as_deref().unwrap_or_default();
    let ports = spec.ports.as_deref().unwrap_or_default();
    let (Some(first), false) = (ports.first(), matches!(address, "" | "None")) else { return Vec::new() };
    let screaming = |name: &str| name.to_uppercase().replace('-', "_");
    let name = screaming(service.metadata.name.as_deref().unwrap_or_default());
    let host = if address.contains(':') { format!("[{address}]") } else { address.to_owned() };
    let mut variables = vec![
        (format!("{name}_SERVICE_HOST"), address.to_owned()),
        (format!("{name}_SERVICE_PORT"), first.port.to_string()),
    ];
    for port in ports {
        if let Some(port_name) = port.name.as_deref().filter(|name| !name.is_empty()) {
            variables.push((format!("{name}_SERVICE_PORT_{}", screaming(port_name)), port.port.to_string()));
        }
    }
    for (at, port) in ports.iter().enumerate() {
        let protocol = port.protocol.as_deref().unwrap_or("TCP");
        let url = format!("{}://{host}:{}", protocol.to_lowercase(), port.port);
        if at == 0 {
            variables.push((format!("{name}_PORT"), url.clone()));
        }
        let prefix = format!("{name}_PORT_{}_{}", port.port, protocol.to_uppercase());
        variables.push((format!("{prefix}_PROTO"), protocol.to_lowercase()));
        variables.push((format!("{prefix}_PORT"), port.port.to_string()));
        variables.push((format!("{prefix}_ADDR"), address.to_owned()));
        variables.push((prefix, url));
    }
    variables
}

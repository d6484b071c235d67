//! `--authorization-config`: an AuthorizationConfiguration, read into the chain of authorizers.
//!
//! Source: k8s.io/apiserver `pkg/apis/apiserver/validation` (rules and texts).

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use balsa_base::flags::duration;
use balsa_machinery::names;
use balsa_schema::error::FieldError;
use serde::Deserialize;

use super::chain::{Chain, Step};
use super::match_conditions::MatchConditions;
use super::webhook::{FailurePolicy, ReviewVersion, Webhook};
use crate::egress::Egress;
use crate::limits;
use crate::remote::{Answers, RemoteWebhook, Schemes, with_causes};

const GROUP: &str = "apiserver.config.k8s.io/";
const TYPES: [&str; 5] = ["AlwaysAllow", "AlwaysDeny", "Node", "RBAC", "Webhook"];
pub const NO_ABAC: &str =
    "ABAC is not supported: write its policies as RBAC roles and bindings, or put them behind a webhook";

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct ConfigFile {
    api_version: String,
    kind: String,
    #[serde(default)]
    authorizers: Vec<AuthorizerSection>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct AuthorizerSection {
    #[serde(rename = "type", default)]
    mode: String,
    #[serde(default)]
    name: String,
    webhook: Option<WebhookSection>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct WebhookSection {
    #[serde(rename = "authorizedTTL")]
    authorized_ttl: Option<String>,
    cache_authorized_requests: Option<bool>,
    #[serde(rename = "unauthorizedTTL")]
    unauthorized_ttl: Option<String>,
    cache_unauthorized_requests: Option<bool>,
    #[serde(default)]
    timeout: String,
    #[serde(default)]
    subject_access_review_version: String,
    #[serde(default)]
    match_condition_subject_access_review_version: String,
    #[serde(default)]
    failure_policy: String,
    #[serde(default)]
    connection_info: ConnectionSection,
    #[serde(default)]
    match_conditions: Vec<ConditionSection>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct ConnectionSection {
    #[serde(rename = "type", default)]
    how: String,
    kube_config_file: Option<PathBuf>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ConditionSection {
    #[serde(default)]
    expression: String,
}

/// The chain that a file describes, or everything that is wrong with it.
#[expect(
    clippy::disallowed_methods,
    reason = "runs at the start, or just after a blocking thread has seen the file change"
)]
pub fn read(path: &Path, egress: &Egress) -> Result<Chain, Vec<String>> {
    let text = std::fs::read_to_string(path)
        .map_err(|why| vec![format!("cannot read {}: {why}", path.display())])?;
    parse(&text, egress)
}

fn parse(text: &str, egress: &Egress) -> Result<Chain, Vec<String>> {
    let file: ConfigFile = balsa_base::yaml::from_str(text).map_err(|why| vec![why.to_string()])?;
    let version = file.api_version.strip_prefix(GROUP).unwrap_or_default();
    if file.kind != "AuthorizationConfiguration" || !matches!(version, "v1" | "v1beta1") {
        let (version, kind) = (&file.api_version, &file.kind);
        return Err(vec![format!("{version} {kind} is no AuthorizationConfiguration of {GROUP}v1")]);
    }
    let mut errors = Vec::new();
    if file.authorizers.is_empty() {
        errors.push(FieldError::required("authorizers", "at least one authorization mode must be defined"));
    }
    let (mut types, mut names) = (BTreeSet::new(), BTreeSet::new());
    let mut chain = Chain::new();
    for (at, section) in file.authorizers.iter().enumerate() {
        let place = format!("authorizers[{at}]");
        let mode = section.mode.as_str();
        if let Err(error) = check_type(mode, &mut types, &place) {
            errors.push(error);
            continue;
        }
        errors.extend(check_name(section, &mut names, &place));
        match (&section.webhook, mode) {
            (Some(webhook), "Webhook") => match webhook_of(webhook, &place, egress) {
                Ok(webhook) => chain.push(Step::Webhook(Arc::new(webhook))),
                Err(found) => errors.extend(found),
            },
            (None, "Webhook") => {
                errors.push(FieldError::required(format!("{place}.webhook"), "required when type=Webhook"));
            }
            (Some(_), _) => {
                let why = "may only be specified when type=Webhook";
                errors.push(FieldError::invalid(format!("{place}.webhook"), "non-null", why));
            }
            (None, _) => chain.extend(local_step(mode)),
        }
    }
    if errors.is_empty() { Ok(chain) } else { Err(errors.iter().map(ToString::to_string).collect()) }
}

/// The authorizer of a type that needs no configuration.
pub fn local_step(mode: &str) -> Option<Step> {
    Some(match mode {
        "Node" => Step::Node,
        "RBAC" => Step::Rbac,
        "AlwaysAllow" => Step::AlwaysAllow,
        "AlwaysDeny" => Step::AlwaysDeny,
        _ => return None,
    })
}

fn check_type<'a>(mode: &'a str, seen: &mut BTreeSet<&'a str>, place: &str) -> Result<(), FieldError> {
    let field = format!("{place}.type");
    match mode {
        "" => Err(FieldError::required(field, "")),
        "ABAC" => Err(FieldError::invalid(field, mode, NO_ABAC)),
        mode if !TYPES.contains(&mode) => Err(FieldError::not_supported(field, mode, &TYPES)),
        mode if !seen.insert(mode) && mode != "Webhook" => Err(FieldError::duplicate(field, mode)),
        _ => Ok(()),
    }
}

fn check_name<'a>(
    section: &'a AuthorizerSection,
    seen: &mut BTreeSet<&'a str>,
    place: &str,
) -> Option<FieldError> {
    let (field, name) = (format!("{place}.name"), section.name.as_str());
    if name.is_empty() {
        return Some(FieldError::required(field, ""));
    }
    if !seen.insert(name) {
        return Some(FieldError::duplicate(field, name));
    }
    let complaints = names::dns_subdomain(name);
    if !complaints.is_empty() {
        let why = format!("authorizer name is invalid: {}", complaints.join(", "));
        return Some(FieldError::invalid(field, name, why));
    }
    let expected = section.mode.to_ascii_lowercase();
    (section.mode != "Webhook" && name != expected).then(|| {
        let why = format!("expected name {expected} for authorizer {} instead of {name}", section.mode);
        FieldError::invalid(field, name, why)
    })
}

fn webhook_of(section: &WebhookSection, place: &str, egress: &Egress) -> Result<Webhook, Vec<FieldError>> {
    let mut errors = Vec::new();
    let timeout = span(Some(&section.timeout), Duration::ZERO, format!("{place}.timeout"), &mut errors);
    if timeout.is_zero() {
        errors.push(FieldError::required(format!("{place}.timeout"), ""));
    } else if timeout > limits::REVIEW_TIMEOUT {
        errors.push(FieldError::invalid(
            format!("{place}.timeout"),
            section.timeout.as_str(),
            "must be > 0s and <= 30s",
        ));
    }
    let mut lifetime = |text: &Option<String>, keeps: Option<bool>, usual, field: &str| {
        let span = span(text.as_deref(), usual, format!("{place}.{field}"), &mut errors);
        if keeps == Some(false) { Duration::ZERO } else { span }
    };
    let authorized_ttl = lifetime(
        &section.authorized_ttl,
        section.cache_authorized_requests,
        limits::AUTHORIZED_TTL,
        "authorizedTTL",
    );
    let unauthorized_ttl = lifetime(
        &section.unauthorized_ttl,
        section.cache_unauthorized_requests,
        limits::UNAUTHORIZED_TTL,
        "unauthorizedTTL",
    );
    let version = one_of(
        &section.subject_access_review_version,
        &[("v1", ReviewVersion::V1), ("v1beta1", ReviewVersion::V1beta1)],
        format!("{place}.subjectAccessReviewVersion"),
        &mut errors,
    );
    let failure_policy = one_of(
        &section.failure_policy,
        &[("NoOpinion", FailurePolicy::NoOpinion), ("Deny", FailurePolicy::Deny)],
        format!("{place}.failurePolicy"),
        &mut errors,
    );
    let field = format!("{place}.matchConditionSubjectAccessReviewVersion");
    match section.match_condition_subject_access_review_version.as_str() {
        "" if section.match_conditions.is_empty() => {}
        "" => errors.push(FieldError::required(field, "required if match conditions are specified")),
        "v1" => {}
        other => errors.push(FieldError::not_supported(field, other, &["v1"])),
    }
    let expressions: Vec<String> =
        section.match_conditions.iter().map(|condition| condition.expression.clone()).collect();
    let conditions = MatchConditions::compile(&expressions, place).map_err(|found| errors.extend(found));
    let remote =
        connect(&section.connection_info, timeout, place, egress).map_err(|error| errors.push(error));
    match (version, failure_policy, conditions, remote) {
        (Some(version), Some(failure_policy), Ok(conditions), Ok(remote)) if errors.is_empty() => {
            Ok(Webhook {
                remote,
                version,
                conditions,
                failure_policy,
                authorized_ttl,
                unauthorized_ttl,
                answers: Answers::default(),
            })
        }
        _ => Err(errors),
    }
}

/// A duration that may be left out.
fn span(text: Option<&str>, usual: Duration, field: String, errors: &mut Vec<FieldError>) -> Duration {
    let text = text.unwrap_or_default();
    if text.is_empty() {
        return usual;
    }
    match duration::parse(text) {
        Ok(span) if span.is_zero() => usual,
        Ok(span) => span,
        Err(why) => {
            errors.push(FieldError::invalid(field, text, why));
            usual
        }
    }
}

fn one_of<T: Copy>(
    given: &str,
    known: &[(&str, T)],
    field: String,
    errors: &mut Vec<FieldError>,
) -> Option<T> {
    let found = known.iter().find(|(name, _)| *name == given).map(|(_, value)| *value);
    if found.is_none() {
        let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
        errors.push(match given {
            "" => FieldError::required(field, ""),
            given => FieldError::not_supported(field, given, &names),
        });
    }
    found
}

fn connect(
    section: &ConnectionSection,
    timeout: Duration,
    place: &str,
    egress: &Egress,
) -> Result<RemoteWebhook, FieldError> {
    let field = format!("{place}.connectionInfo");
    match section.how.as_str() {
        "" => return Err(FieldError::required(format!("{field}.type"), "")),
        "KubeConfigFile" => {}
        "InClusterConfig" => {
            let why = "not allowed here: this server would ask itself; use KubeConfigFile";
            return Err(FieldError::invalid(format!("{field}.type"), "InClusterConfig", why));
        }
        other => {
            let known = ["InClusterConfig", "KubeConfigFile"];
            return Err(FieldError::not_supported(format!("{field}.type"), other, &known));
        }
    }
    let field = format!("{field}.kubeConfigFile");
    let Some(path) = section.kube_config_file.as_deref().filter(|path| !path.as_os_str().is_empty()) else {
        return Err(FieldError::required(field, ""));
    };
    let refuse = |why: String| FieldError::invalid(field.clone(), path.display().to_string(), why);
    if !path.is_absolute() {
        return Err(refuse("must be an absolute path".to_owned()));
    }
    RemoteWebhook::load(path, Schemes::Https, timeout, egress).map_err(|why| refuse(with_causes(&why)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Chain, Vec<String>> {
        super::parse(text, &Egress::default())
    }

    const HEAD: &str = "apiVersion: apiserver.config.k8s.io/v1\nkind: AuthorizationConfiguration\n";

    #[test]
    fn every_mistake_is_told_with_its_place() {
        let text = "authorizers:\n- {type: RBAC, name: roles}\n- {type: ABAC, name: abac}\n- {type: Node, name: node, webhook: \
                    {}}\n- type: Webhook\n  name: w\n  webhook: {timeout: 31s, failurePolicy: Maybe, \
                    subjectAccessReviewVersion: v1, connectionInfo: {type: KubeConfigFile, kubeConfigFile: k}}\n";
        let errors = parse(&format!("{HEAD}{text}")).err().expect("refused");
        let expected = [
            "authorizers[0].name: Invalid value: \"roles\": expected name rbac for authorizer RBAC instead of roles".to_owned(),
            format!("authorizers[1].type: Invalid value: \"ABAC\": {NO_ABAC}"),
            "authorizers[2].webhook: Invalid value: \"non-null\": may only be specified when type=Webhook".to_owned(),
            "authorizers[3].timeout: Invalid value: \"31s\": must be > 0s and <= 30s".to_owned(),
            "authorizers[3].failurePolicy: Unsupported value: \"Maybe\": supported values: \"NoOpinion\", \"Deny\"".to_owned(),
            "authorizers[3].connectionInfo.kubeConfigFile: Invalid value: \"k\": must be an absolute path".to_owned(),
        ];
        assert_eq!(errors, expected);
    }

    #[test]
    fn authorizers_stand_in_the_order_of_the_file() {
        let text = "authorizers: [{type: RBAC, name: rbac}, {type: AlwaysDeny, name: alwaysdeny}]";
        let chain = parse(&format!("{HEAD}{text}")).expect("valid");
        assert!(matches!(chain[..], [Step::Rbac, Step::AlwaysDeny]));
        assert!(parse("apiVersion: v1\nkind: Pod").is_err() && parse(HEAD).is_err());
    }
}

//! AuthenticationConfiguration: which issuers count, and what their claims mean.
//!
//! In: the file of `--authentication-config`, or what `--oidc-*` say in its form. Out: compiled expressions, or all that is wrong.
//! Source: k8s.io/apiserver `pkg/apis/apiserver/validation` (rules and texts).

use std::collections::BTreeSet;

use balsa_base::{server_cert, tls_client};
use balsa_cel::Type;
use balsa_machinery::names;
use balsa_schema::error::FieldError;
use http::Uri;
use jsonwebtoken::Algorithm;

use super::file::{
    AuthenticationFile, ClaimRuleSection, ExtraSection, IssuerSection, JwtSection, SourceSection,
    UserRuleSection,
};
use super::mapping::{About, Expression, Mapping, Rule, Source};
use crate::egress::{Egress, Network};
use crate::remote::{HttpsClient, Schemes, roots, with_causes};

const WELL_KNOWN: &str = "/.well-known/openid-configuration";
/// Stock value.
const MOST_ISSUERS: usize = 64;

/// An entry of `jwt` that is valid.
pub struct JwtConfig {
    pub issuer: IssuerConfig,
    pub audiences: Vec<String>,
    pub mapping: Mapping,
}

#[derive(Clone)]
pub struct IssuerConfig {
    pub url: String,
    /// Of the discovery document.
    pub discovery: Uri,
    pub https: HttpsClient,
    pub algorithms: Vec<Algorithm>,
}

impl IssuerConfig {
    /// Another issuer that is asked in the same way.
    pub fn at(&self, url: &str) -> Option<IssuerConfig> {
        let discovery = discovery_of(url)?;
        Some(IssuerConfig { url: url.to_owned(), discovery, ..self.clone() })
    }
}

fn discovery_of(url: &str) -> Option<Uri> {
    format!("{}{WELL_KNOWN}", url.trim_end_matches('/')).parse().ok()
}

/// What the entries must fit to.
#[derive(Default)]
pub struct Surroundings {
    /// Issuers of service account tokens.
    pub own_issuers: Vec<String>,
    /// Of signatures.
    pub algorithms: Vec<Algorithm>,
    pub(crate) egress: Egress,
}

impl AuthenticationFile {
    /// Compiles the entries of `jwt`.
    pub fn issuers(&self, around: &Surroundings) -> Result<Vec<JwtConfig>, Vec<FieldError>> {
        if self.jwt.len() > MOST_ISSUERS {
            return Err(vec![FieldError::too_many("jwt", self.jwt.len(), MOST_ISSUERS)]);
        }
        let mut errors = Vec::new();
        let (mut urls, mut discoveries) = (BTreeSet::new(), BTreeSet::new());
        let mut issuers = Vec::new();
        for (at, section) in self.jwt.iter().enumerate() {
            let place = format!("jwt[{at}]");
            let issuer = issuer(&section.issuer, around, &format!("{place}.issuer"), &mut errors);
            let mapping = mapping(section, &place, &mut errors);
            let IssuerSection { url, discovery_url, audiences, .. } = &section.issuer;
            if !urls.insert(url) {
                errors.push(FieldError::duplicate(format!("{place}.issuer.url"), url.as_str()));
            }
            if !discovery_url.is_empty() && !discoveries.insert(discovery_url) {
                let field = format!("{place}.issuer.discoveryURL");
                errors.push(FieldError::duplicate(field, discovery_url.as_str()));
            }
            issuers.extend(issuer.zip(mapping).map(|(issuer, mapping)| JwtConfig {
                issuer,
                audiences: audiences.clone(),
                mapping,
            }));
        }
        if let Some(anonymous) = &self.anonymous
            && !anonymous.enabled
            && !anonymous.conditions.is_empty()
        {
            let why = "enabled should be set to true when conditions are defined";
            let paths: Vec<&str> =
                anonymous.conditions.iter().map(|condition| condition.path.as_str()).collect();
            errors.push(FieldError::invalid("anonymous.conditions", paths, why));
        }
        if errors.is_empty() { Ok(issuers) } else { Err(errors) }
    }
}

fn issuer(
    section: &IssuerSection,
    around: &Surroundings,
    place: &str,
    errors: &mut Vec<FieldError>,
) -> Option<IssuerConfig> {
    let before = errors.len();
    let (url, discovery) = (section.url.as_str(), section.discovery_url.as_str());
    if url.is_empty() {
        errors.push(FieldError::required(format!("{place}.url"), ""));
    } else {
        check_url(url, &format!("{place}.url"), errors);
        if around.own_issuers.iter().any(|own| own == url) {
            let own = around.own_issuers.join(" ");
            let why = format!("URL must not overlap with disallowed issuers: [{own}]");
            errors.push(FieldError::invalid(format!("{place}.url"), url, why));
        }
    }
    if !discovery.is_empty() {
        let field = format!("{place}.discoveryURL");
        if url.trim_end_matches('/') == discovery.trim_end_matches('/') {
            errors.push(FieldError::invalid(&field, discovery, "discoveryURL must be different from URL"));
        }
        check_url(discovery, &field, errors);
    }
    check_audiences(section, place, errors);
    let network = Network::named(&section.egress_selector_type).filter(|it| around.egress.is_configured(*it));
    if network.is_none() && !section.egress_selector_type.is_empty() {
        let why =
            "egress selector must be either controlplane or cluster, and be in --egress-selector-config-file";
        let field = format!("{place}.egressSelectorType");
        errors.push(FieldError::invalid(field, section.egress_selector_type.as_str(), why));
    }
    let pem = Some(section.certificate_authority.as_bytes()).filter(|pem| !pem.is_empty());
    let roots = roots(pem).map_err(|why| {
        errors.push(FieldError::invalid(
            format!("{place}.certificateAuthority"),
            "<omitted>",
            with_causes(&why),
        ));
    });
    if errors.len() > before {
        return None;
    }
    let tls = tls_client::anonymous(server_cert::verifier(roots.ok()?));
    let discovery = if discovery.is_empty() { discovery_of(url) } else { discovery.parse().ok() };
    Some(IssuerConfig {
        url: url.to_owned(),
        discovery: discovery?,
        https: HttpsClient::through(
            around.egress.dialer(network.unwrap_or(Network::Direct)),
            Schemes::Https,
            tls,
            None,
        ),
        algorithms: around.algorithms.clone(),
    })
}

fn check_url(url: &str, field: &str, errors: &mut Vec<FieldError>) {
    let Ok(parsed) = url.parse::<Uri>() else {
        errors.push(FieldError::invalid(field, url, "it is not a URL"));
        return;
    };
    let user = parsed.authority().is_some_and(|authority| authority.as_str().contains('@'));
    let complaints = [
        (parsed.scheme_str() != Some("https"), "URL scheme must be https"),
        (user, "URL must not contain a username or password"),
        (parsed.query().is_some_and(|query| !query.is_empty()), "URL must not contain a query"),
        (url.contains('#'), "URL must not contain a fragment"),
    ];
    let wrong = complaints.into_iter().filter(|(is_wrong, _)| *is_wrong);
    errors.extend(wrong.map(|(_, why)| FieldError::invalid(field, url, why)));
}

fn check_audiences(section: &IssuerSection, place: &str, errors: &mut Vec<FieldError>) {
    let (audiences, policy) = (&section.audiences, section.audience_match_policy.as_str());
    let field = format!("{place}.audiences");
    if audiences.is_empty() {
        let why = format!("at least one {field} is required");
        errors.push(FieldError::required(field, why));
        return;
    }
    for (at, audience) in audiences.iter().enumerate() {
        if audience.is_empty() {
            errors.push(FieldError::required(format!("{field}[{at}]"), ""));
        }
        if audiences[..at].contains(audience) {
            errors.push(FieldError::duplicate(format!("{field}[{at}]"), audience.as_str()));
        }
    }
    let why = match (audiences.len(), policy) {
        (_, "MatchAny") | (1, "") => return,
        (1, _) => "audienceMatchPolicy must be empty or MatchAny for single audience",
        _ => "audienceMatchPolicy must be MatchAny for multiple audiences",
    };
    errors.push(FieldError::invalid(format!("{place}.audienceMatchPolicy"), policy, why));
}

fn mapping(section: &JwtSection, place: &str, errors: &mut Vec<FieldError>) -> Option<Mapping> {
    let before = errors.len();
    let (required, claim_rules) = claim_rules(section, place, errors);
    let mappings = &section.claim_mappings;
    let place_of = |name: &str| format!("{place}.claimMappings.{name}");
    let username = source(&mappings.username, &place_of("username"), errors);
    if username.is_none() && mappings.username.claim.is_empty() && mappings.username.expression.is_empty() {
        errors.push(FieldError::required(place_of("username"), "claim or expression is required"));
    }
    let groups = source(&mappings.groups, &place_of("groups"), errors);
    if mappings.uid.prefix.is_some() {
        errors.push(FieldError::invalid(place_of("uid.prefix"), "", "a uid has no prefix"));
    }
    let uid = SourceSection {
        claim: mappings.uid.claim.clone(),
        prefix: Some(String::new()).filter(|_| mappings.uid.expression.is_empty()),
        expression: mappings.uid.expression.clone(),
    };
    let uid = source(&uid, &place_of("uid"), errors);
    let extra = extra(&mappings.extra, &place_of("extra"), errors);
    let reads = |expression: &Expression| expression.reads_claim("email_verified");
    if let Some(Source::Expression(name)) = &username
        && name.reads_claim("email")
        && !reads(name)
        && !extra.iter().any(|(_, expression)| reads(expression))
        && !claim_rules.iter().any(|rule| reads(&rule.expression))
    {
        let why = "claims.email_verified must be used in claimMappings.username.expression or \
                   claimMappings.extra[*].valueExpression or claimValidationRules[*].expression when claims.email is used \
                   in claimMappings.username.expression";
        let field = place_of("username.expression");
        errors.push(FieldError::invalid(field, mappings.username.expression.as_str(), why));
    }
    let user_rules = user_rules(&section.user_validation_rules, place, errors);
    if errors.len() > before {
        return None;
    }
    Some(Mapping { username: username?, groups, uid, extra, required, claim_rules, user_rules })
}

fn source(section: &SourceSection, place: &str, errors: &mut Vec<FieldError>) -> Option<Source> {
    match (section.claim.as_str(), section.expression.as_str()) {
        ("", "") => None,
        ("", expression) => {
            if let Some(prefix) = &section.prefix {
                let why = "may not be specified when expression is set";
                errors.push(FieldError::invalid(format!("{place}.prefix"), prefix.as_str(), why));
            }
            let field = format!("{place}.expression");
            compiled(expression, About::Claims, None, field, errors).map(Source::Expression)
        }
        (claim, "") => match &section.prefix {
            Some(prefix) => Some(Source::Claim { name: claim.to_owned(), prefix: prefix.clone() }),
            None => {
                let why = "prefix is required when claim is set. It can be set to an empty string to disable prefixing";
                errors.push(FieldError::required(format!("{place}.prefix"), why));
                None
            }
        },
        _ => {
            errors.push(FieldError::invalid(place, "", "claim and expression can't both be set"));
            None
        }
    }
}

fn compiled(
    source: &str,
    about: About,
    wanted: Option<Type>,
    field: String,
    errors: &mut Vec<FieldError>,
) -> Option<Expression> {
    let compiled = Expression::compile(source, about, wanted);
    compiled.map_err(|why| errors.push(FieldError::invalid(field, source, why))).ok()
}

type Required = Vec<(String, String)>;

fn claim_rules(section: &JwtSection, place: &str, errors: &mut Vec<FieldError>) -> (Required, Vec<Rule>) {
    let (mut required, mut rules) = (Required::new(), Vec::new());
    let mut seen = BTreeSet::new();
    for (at, rule) in section.claim_validation_rules.iter().enumerate() {
        let place = format!("{place}.claimValidationRules[{at}]");
        let ClaimRuleSection { claim, required_value, expression, message } = rule;
        match (claim.as_str(), expression.as_str()) {
            ("", "") => errors.push(FieldError::required(place, "claim or expression is required")),
            (claim, "") => {
                if !message.is_empty() {
                    let why = "may not be specified when claim is set";
                    errors.push(FieldError::invalid(format!("{place}.message"), message.as_str(), why));
                }
                if required.iter().any(|(known, _)| known == claim) {
                    errors.push(FieldError::duplicate(format!("{place}.claim"), claim));
                }
                required.push((claim.to_owned(), required_value.clone()));
            }
            ("", expression) => {
                if !required_value.is_empty() {
                    let why = "may not be specified when expression is set";
                    let field = format!("{place}.requiredValue");
                    errors.push(FieldError::invalid(field, required_value.as_str(), why));
                }
                let field = format!("{place}.expression");
                if !seen.insert(expression) {
                    errors.push(FieldError::duplicate(field, expression));
                    continue;
                }
                let expression = compiled(expression, About::Claims, Some(Type::Bool), field, errors);
                rules.extend(expression.map(|expression| Rule { expression, message: message.clone() }));
            }
            (claim, _) => {
                errors.push(FieldError::invalid(place, claim, "claim and expression can't both be set"));
            }
        }
    }
    (required, rules)
}

fn user_rules(rules: &[UserRuleSection], place: &str, errors: &mut Vec<FieldError>) -> Vec<Rule> {
    let mut seen = BTreeSet::new();
    let mut compiled_rules = Vec::new();
    for (at, UserRuleSection { expression, message }) in rules.iter().enumerate() {
        let field = format!("{place}.userValidationRules[{at}].expression");
        if expression.is_empty() {
            errors.push(FieldError::required(field, ""));
        } else if !seen.insert(expression) {
            errors.push(FieldError::duplicate(field, expression.as_str()));
        } else {
            let expression = compiled(expression, About::User, Some(Type::Bool), field, errors);
            compiled_rules.extend(expression.map(|expression| Rule { expression, message: message.clone() }));
        }
    }
    compiled_rules
}

fn extra(sections: &[ExtraSection], place: &str, errors: &mut Vec<FieldError>) -> Vec<(String, Expression)> {
    let mut extra: Vec<(String, Expression)> = Vec::new();
    for (at, ExtraSection { key, value_expression }) in sections.iter().enumerate() {
        let field = format!("{place}[{at}].key");
        let domain = key.split_once('/').map_or("", |(domain, _)| domain);
        let is_reserved = ["kubernetes.io", "k8s.io"]
            .iter()
            .any(|own| domain == *own || domain.ends_with(&format!(".{own}")));
        if domain.is_empty() || !names::dns_subdomain(domain).is_empty() {
            let why = "must be a domain-prefixed path (such as \"acme.io/foo\")";
            errors.push(FieldError::invalid(&field, key.as_str(), why));
        }
        if key.to_lowercase() != *key {
            errors.push(FieldError::invalid(&field, key.as_str(), "must be lowercase"));
        }
        if is_reserved {
            let why = "k8s.io, kubernetes.io and their subdomains are reserved for Kubernetes use";
            errors.push(FieldError::invalid(&field, key.as_str(), why));
        }
        if sections[..at].iter().any(|earlier| earlier.key == *key) {
            errors.push(FieldError::duplicate(&field, key.as_str()));
            continue;
        }
        let field = format!("{place}[{at}].valueExpression");
        if value_expression.is_empty() {
            errors.push(FieldError::required(field, ""));
            continue;
        }
        let expression = compiled(value_expression, About::Claims, None, field, errors);
        extra.extend(expression.map(|expression| (key.clone(), expression)));
    }
    extra
}

//! `--oidc-*`: one issuer of tokens, as flags had it before `--authentication-config`.

use std::path::PathBuf;

use jsonwebtoken::Algorithm;

use super::follow::read;
use super::jwt::{
    ALGORITHMS, AuthenticationFile, ClaimRuleSection, IssuerSection, JwtSection, MappingsSection,
    SourceSection,
};

#[derive(Debug, Clone, clap::Args)]
pub struct OidcArgs {
    /// HTTPS URL of the OpenID Connect (OIDC) issuer whose tokens are accepted
    #[arg(long)]
    pub oidc_issuer_url: Option<String>,
    /// Client ID that OIDC tokens must have as an audience
    #[arg(long)]
    pub oidc_client_id: Option<String>,
    /// CA file used to verify the OIDC issuer. Defaults to the system's trusted CAs
    #[arg(long)]
    pub oidc_ca_file: Option<PathBuf>,
    /// OIDC claim that holds the user name. Defaults to sub
    #[arg(long)]
    pub oidc_username_claim: Option<String>,
    /// Prefix for OIDC user names, or - for none. Defaults to the issuer URL followed by #, except for the email claim
    #[arg(long)]
    pub oidc_username_prefix: Option<String>,
    /// OIDC claim that holds the user's groups
    #[arg(long)]
    pub oidc_groups_claim: Option<String>,
    /// Prefix for OIDC group names
    #[arg(long)]
    pub oidc_groups_prefix: Option<String>,
    /// Signature algorithms accepted for OIDC tokens. Defaults to RS256
    #[arg(long, value_delimiter = ',')]
    pub oidc_signing_algs: Vec<String>,
    /// Claim that every OIDC token must contain, as KEY=VALUE. Can be repeated
    #[arg(long)]
    pub oidc_required_claim: Vec<String>,
}

impl OidcArgs {
    pub fn complaints(&self, has_file: bool) -> Vec<String> {
        let texts = [
            &self.oidc_issuer_url,
            &self.oidc_client_id,
            &self.oidc_username_claim,
            &self.oidc_username_prefix,
            &self.oidc_groups_claim,
            &self.oidc_groups_prefix,
        ];
        let is_given = texts.iter().any(|text| text.is_some())
            || self.oidc_ca_file.is_some()
            || !self.oidc_signing_algs.is_empty()
            || !self.oidc_required_claim.is_empty();
        let mut complaints = Vec::new();
        if is_given && has_file {
            complaints.push("authentication-config file and oidc-* flags are mutually exclusive".to_owned());
        } else if is_given && (self.oidc_issuer_url.is_none() || self.oidc_client_id.is_none()) {
            let why =
                "oidc-issuer-url and oidc-client-id must be specified together when any oidc-* flags are set";
            complaints.push(why.to_owned());
        }
        for claim in self.oidc_required_claim.iter().filter(|claim| !claim.contains('=')) {
            complaints.push(format!("--oidc-required-claim: {claim:?} is not key=value"));
        }
        complaints
    }

    pub fn algorithms(&self, errors: &mut Vec<String>) -> Vec<Algorithm> {
        if self.oidc_signing_algs.is_empty() {
            return vec![Algorithm::RS256];
        }
        let mut algorithms = Vec::new();
        for name in &self.oidc_signing_algs {
            match ALGORITHMS.iter().find(|(known, _)| known == name) {
                Some((_, algorithm)) => algorithms.push(*algorithm),
                None => errors.push(format!("oidc: unsupported signing alg: {name:?}")),
            }
        }
        algorithms
    }

    /// What the flags say, in the form of the file; nobody if they name no issuer.
    pub fn file(&self) -> Result<AuthenticationFile, String> {
        let (Some(url), Some(client)) = (&self.oidc_issuer_url, &self.oidc_client_id) else {
            return Ok(AuthenticationFile::default());
        };
        let claim = self.oidc_username_claim.as_deref().unwrap_or("sub");
        let prefix = match self.oidc_username_prefix.as_deref().unwrap_or_default() {
            "-" => String::new(),
            // Names of other claims could clash with those of other issuers.
            "" if claim != "email" => format!("{url}#"),
            prefix => prefix.to_owned(),
        };
        let source = |claim: &str, prefix: String| SourceSection {
            claim: claim.to_owned(),
            prefix: Some(prefix),
            ..SourceSection::default()
        };
        let groups = self
            .oidc_groups_claim
            .as_deref()
            .map(|claim| source(claim, self.oidc_groups_prefix.clone().unwrap_or_default()));
        let rules = self.oidc_required_claim.iter().filter_map(|claim| claim.split_once('='));
        let issuer = IssuerSection {
            url: url.clone(),
            audiences: vec![client.clone()],
            certificate_authority: self.oidc_ca_file.as_deref().map(read).transpose()?.unwrap_or_default(),
            ..IssuerSection::default()
        };
        let jwt = JwtSection {
            issuer,
            claim_mappings: MappingsSection {
                username: source(claim, prefix),
                groups: groups.unwrap_or_default(),
                ..MappingsSection::default()
            },
            claim_validation_rules: rules
                .map(|(claim, value)| ClaimRuleSection {
                    claim: claim.to_owned(),
                    required_value: value.to_owned(),
                    ..ClaimRuleSection::default()
                })
                .collect(),
            ..JwtSection::default()
        };
        Ok(AuthenticationFile { jwt: vec![jwt], ..AuthenticationFile::default() })
    }
}

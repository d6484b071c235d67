//! AuthenticationConfiguration as it is written: sections and their words.

use serde::Deserialize;

const GROUP: &str = "apiserver.config.k8s.io/";

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct AuthenticationFile {
    #[serde(default)]
    pub api_version: String,
    #[serde(default)]
    pub kind: String,
    #[serde(default)]
    pub jwt: Vec<JwtSection>,
    pub anonymous: Option<AnonymousConfig>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub struct AnonymousConfig {
    pub enabled: bool,
    /// The paths that are open to requests without credentials; all if there are none.
    #[serde(default)]
    pub conditions: Vec<AnonymousCondition>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub struct AnonymousCondition {
    pub path: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct JwtSection {
    pub issuer: IssuerSection,
    pub claim_validation_rules: Vec<ClaimRuleSection>,
    pub claim_mappings: MappingsSection,
    pub user_validation_rules: Vec<UserRuleSection>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct IssuerSection {
    pub url: String,
    #[serde(rename = "discoveryURL")]
    pub discovery_url: String,
    pub certificate_authority: String,
    pub audiences: Vec<String>,
    pub audience_match_policy: String,
    pub egress_selector_type: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ClaimRuleSection {
    pub claim: String,
    pub required_value: String,
    pub expression: String,
    pub message: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct UserRuleSection {
    pub expression: String,
    pub message: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct MappingsSection {
    pub username: SourceSection,
    pub groups: SourceSection,
    pub uid: SourceSection,
    pub extra: Vec<ExtraSection>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SourceSection {
    pub claim: String,
    pub prefix: Option<String>,
    pub expression: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ExtraSection {
    pub key: String,
    pub value_expression: String,
}

impl AuthenticationFile {
    pub fn parse(text: &str) -> Result<AuthenticationFile, Vec<String>> {
        let file: AuthenticationFile =
            balsa_base::yaml::from_str(text).map_err(|why| vec![why.to_string()])?;
        let version = file.api_version.strip_prefix(GROUP).unwrap_or_default();
        if file.kind != "AuthenticationConfiguration" || !matches!(version, "v1" | "v1beta1") {
            let (version, kind) = (&file.api_version, &file.kind);
            return Err(vec![format!("{version} {kind} is no AuthenticationConfiguration of {GROUP}v1")]);
        }
        Ok(file)
    }
}

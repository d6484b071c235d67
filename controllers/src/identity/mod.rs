//! These controllers manage certificates, tokens, service accounts and roles.

pub mod bootstrap_token;
pub mod certificates;
pub mod cluster_role_aggregation;
pub mod legacy_token;
pub mod pod_certificate_cleaner;
pub mod root_ca;
pub mod serviceaccount;
pub mod token_secret;
pub mod trust_bundle;

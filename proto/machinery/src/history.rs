//! The names and JSON bodies of the history API, which `docs/reference/history.md` describes.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub const GROUP: &str = "history.balsa.local";
/// A request header with the resourceVersion that the writer acted on.
pub const CAUSE_HEADER: &str = "balsa-cause";
/// A request header that names the controller which writes.
pub const ACTOR_HEADER: &str = "balsa-actor";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ChangeList {
    /// Newest first.
    pub items: Vec<Change>,
    /// Empty on the last page.
    #[serde(rename = "continue", skip_serializing_if = "String::is_empty")]
    pub continue_token: String,
    /// `None` if the store has no archive. History then ends at the last compaction, and has no times or users.
    pub reaches_back_to: Option<Timestamp>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Change {
    pub revision: u64,
    pub time: Option<Timestamp>,
    #[serde(rename = "type")]
    pub change_type: ChangeType,
    pub object: Subject,
    pub origin: Origin,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<Value>,
    /// Why `before` or `after` is missing although it was asked for.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub note: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeType {
    Created,
    #[default]
    Updated,
    Deleted,
}

/// The object that a change is of.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Subject {
    pub group: String,
    pub resource: String,
    pub kind: String,
    pub namespace: String,
    pub name: String,
}

/// The server vouches for the users and the subresource. The other fields are the writer's claims.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Origin {
    pub user: String,
    pub impersonator: String,
    pub subresource: String,
    pub client: String,
    pub actor: String,
    pub audit_id: String,
    /// The revision that the writer acted on.
    pub cause: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Keep {
    Versions,
    Origins,
    Nothing,
}

/// In a patch, what is absent stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Policy {
    pub max_age_seconds: Option<u64>,
    pub max_bytes: Option<u64>,
    /// By `resource.group`; `*` stands for all others.
    pub keep: BTreeMap<String, Keep>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PolicyStatus {
    pub policy: Policy,
    pub bytes: u64,
    pub reaches_back_to: Option<Timestamp>,
}

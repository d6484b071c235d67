//! One event as it is written: `Event` of audit.k8s.io/v1, with the stock server's order of members, or the legacy line.

use std::collections::BTreeMap;

use balsa_schema::error::{Status, StatusDetails};
use jiff::Timestamp;
use serde::{Serialize, Serializer};
use serde_json::{Map, Value};

use super::object::Head;
use super::{Level, Stage};
use crate::request::{RequestInfo, User, user_info};

#[derive(Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Event<'a> {
    pub level: Level,
    #[serde(rename = "auditID")]
    pub audit_id: &'a str,
    pub stage: Stage,
    #[serde(rename = "requestURI")]
    pub request_uri: &'a str,
    pub verb: &'a str,
    #[serde(serialize_with = "user")]
    pub user: Option<&'a User>,
    #[serde(serialize_with = "user", skip_serializing_if = "Option::is_none")]
    pub impersonated_user: Option<&'a User>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub authentication_metadata: Option<AuthenticationMetadata>,
    #[serde(rename = "sourceIPs", skip_serializing_if = "<[String]>::is_empty")]
    pub source_ips: &'a [String],
    #[serde(skip_serializing_if = "str::is_empty")]
    pub user_agent: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub object_ref: Option<&'a ObjectRef>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub response_status: Option<&'a ResponseStatus>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request_object: Option<&'a Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub response_object: Option<&'a Value>,
    #[serde(serialize_with = "micro_time")]
    pub request_received_timestamp: Timestamp,
    #[serde(serialize_with = "micro_time")]
    pub stage_timestamp: Timestamp,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: &'a BTreeMap<String, String>,
}

#[derive(Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AuthenticationMetadata {
    pub impersonation_constraint: &'static str,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ObjectRef {
    #[serde(skip_serializing_if = "String::is_empty")]
    resource: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    namespace: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    uid: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    api_group: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    api_version: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    resource_version: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    subresource: String,
}

/// A `Status` without its kind, which is all that the stock server copies.
#[derive(Clone, Debug, Default, Serialize)]
pub struct ResponseStatus {
    metadata: Map<String, Value>,
    #[serde(skip_serializing_if = "str::is_empty")]
    status: String,
    #[serde(skip_serializing_if = "str::is_empty")]
    message: String,
    #[serde(skip_serializing_if = "str::is_empty")]
    reason: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    details: Option<StatusDetails>,
    #[serde(skip_serializing_if = "is_unknown")]
    pub code: u16,
}

fn is_unknown(code: &u16) -> bool {
    *code == 0
}

impl Event<'_> {
    /// `{"level":…`, as a list of events holds it.
    pub fn item(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("an event holds only strings, numbers and values of JSON")
    }

    /// A line of a log, with its kind.
    pub fn json_line(&self) -> Vec<u8> {
        let mut line = br#"{"kind":"Event","apiVersion":"audit.k8s.io/v1","#.to_vec();
        line.extend_from_slice(&self.item()[1..]);
        line.push(b'\n');
        line
    }

    /// The line of `--audit-log-format=legacy`.
    pub fn legacy_line(&self) -> Vec<u8> {
        let listed = |groups: &[String]| {
            let quoted: Vec<String> = groups.iter().map(|group| format!("{group:?}")).collect();
            quoted.join(",")
        };
        let user = self.user.filter(|user| !user.name.is_empty());
        let groups = user.filter(|user| !user.groups.is_empty());
        let acts_as = self.impersonated_user;
        let namespace = self.object_ref.map_or("", |object| &object.namespace);
        let line = format!(
            "{} AUDIT: id={:?} stage={:?} ip={:?} method={:?} user={:?} groups={:?} as={:?} asgroups={:?} user-agent={:?} \
             namespace={:?} uri={:?} response=\"{}\"\n",
            self.request_received_timestamp,
            self.audit_id,
            self.stage.name(),
            self.source_ips.first().map_or("<unknown>", String::as_str),
            self.verb,
            user.map_or("<none>", |user| &user.name),
            groups.map_or_else(|| "<none>".to_owned(), |user| listed(&user.groups)),
            acts_as.map_or("<self>", |user| &user.name),
            acts_as.map_or_else(|| "<lookup>".to_owned(), |user| listed(&user.groups)),
            self.user_agent,
            if namespace.is_empty() { "<none>" } else { namespace },
            self.request_uri,
            self.response_status.map_or_else(|| "<deferred>".to_owned(), |status| status.code.to_string()),
        );
        line.into_bytes()
    }
}

impl ObjectRef {
    pub fn of(info: &RequestInfo) -> ObjectRef {
        ObjectRef {
            resource: info.resource.clone(),
            namespace: info.namespace.clone(),
            name: info.name.clone(),
            api_group: info.api_group.clone(),
            api_version: info.api_version.clone(),
            subresource: info.subresource.clone(),
            ..ObjectRef::default()
        }
    }

    /// From the object that the client sent, where its address says less.
    pub fn complete(&mut self, head: Head) {
        let sent = head.metadata;
        let fields = [
            (&mut self.namespace, sent.namespace),
            (&mut self.name, sent.name),
            (&mut self.uid, sent.uid),
            (&mut self.resource_version, sent.resource_version),
        ];
        fields.into_iter().filter(|(known, _)| known.is_empty()).for_each(|(known, sent)| *known = sent);
    }
}

impl From<&Status> for ResponseStatus {
    fn from(status: &Status) -> ResponseStatus {
        ResponseStatus {
            metadata: Map::new(),
            status: status.status.clone(),
            message: status.message.clone(),
            reason: status.reason.clone(),
            details: status.details.clone(),
            code: status.code,
        }
    }
}

impl ResponseStatus {
    /// The stock words for an answer that nobody waited for.
    pub fn closed_early() -> ResponseStatus {
        let (status, message) = ("Success".into(), "Connection closed early".into());
        ResponseStatus { status, message, code: 200, ..ResponseStatus::default() }
    }

    pub fn panicked() -> ResponseStatus {
        let (status, reason) = ("Failure".into(), "InternalError".into());
        let message = "APIServer panic'd".into();
        ResponseStatus { status, reason, message, code: 500, ..ResponseStatus::default() }
    }
}

fn user<S: Serializer>(user: &Option<&User>, serializer: S) -> Result<S::Ok, S::Error> {
    let nobody = || Value::Object(Map::new());
    user.map_or_else(nobody, user_info).serialize(serializer)
}

fn micro_time<S: Serializer>(time: &Timestamp, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&time.strftime("%Y-%m-%dT%H:%M:%S%.6fZ"))
}

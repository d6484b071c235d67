//! The table of messages: `fields.txt`, one line per message, one indented line per field (`number name type flags`).
//!
//! Types: `string bool int double bytes`, special ones by name, `@` a message; before it `[]` repeated or `{}` map.
//! Flags: `*` pointer in Go (a zero value counts), `!` written even when empty, `>` inlined into its parent.

use std::collections::HashMap;
use std::sync::LazyLock;

static TABLE: LazyLock<Table> = LazyLock::new(|| parse(include_str!("fields.txt")));

struct Table {
    ids: HashMap<&'static str, MessageId>,
    messages: Vec<Message>,
    /// `JSONSchemaProps`, which the types `SchemaOr…` have in them.
    schema: MessageId,
    list_metadata: MessageId,
}

/// Its place in the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MessageId(usize);

#[derive(Debug)]
pub struct Message {
    pub(super) name: &'static str,
    /// A Go slice type of its own: the JSON is the list.
    pub(super) is_list: bool,
    /// By number.
    pub(super) fields: Vec<Field>,
    /// By name: what may stand in its JSON object, the members of inlined messages included.
    members: Vec<Member>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Field {
    pub number: u32,
    pub name: &'static str,
    pub shape: Shape,
    pub ty: Type,
    pub is_pointer: bool,
    pub is_always_written: bool,
    pub is_inline: bool,
}

/// A member of a JSON object, and where it is in the message.
#[derive(Debug, Clone)]
pub(super) struct Member {
    pub field: Field,
    /// The numbers of the inlined messages around it, the outermost first.
    pub within: Vec<u32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    One,
    List,
    Map,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Type {
    Text,
    Bytes,
    Bool,
    Int,
    Double,
    Quantity,
    /// JSON as it is.
    Raw,
    Time,
    MicroTime,
    IntOrString,
    /// The schema of a CustomResourceDefinition nests in itself, through unions too.
    SchemaOrBool,
    SchemaOrList,
    SchemaOrStrings,
    Message(MessageId),
}

/// Older versions that stock servers have stored, or still do, and whose messages are those of the version that is served:
/// the same numbers and types throughout.
const SAME_AS_SERVED: &str = "
admissionregistration.k8s.io/v1alpha1 MutatingAdmissionPolicy MutatingAdmissionPolicyBinding
admissionregistration.k8s.io/v1alpha1 ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding
admissionregistration.k8s.io/v1beta1 MutatingAdmissionPolicy MutatingAdmissionPolicyBinding
admissionregistration.k8s.io/v1beta1 ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding
admissionregistration.k8s.io/v1beta1 MutatingWebhookConfiguration ValidatingWebhookConfiguration
apps/v1beta2 ControllerRevision DaemonSet Deployment ReplicaSet StatefulSet
batch/v1beta1 CronJob
certificates.k8s.io/v1beta1 CertificateSigningRequest
coordination.k8s.io/v1beta1 Lease
flowcontrol.apiserver.k8s.io/v1beta1 FlowSchema PriorityLevelConfiguration
flowcontrol.apiserver.k8s.io/v1beta2 FlowSchema PriorityLevelConfiguration
flowcontrol.apiserver.k8s.io/v1beta3 FlowSchema PriorityLevelConfiguration
networking.k8s.io/v1beta1 IPAddress IngressClass ServiceCIDR
node.k8s.io/v1beta1 RuntimeClass
policy/v1beta1 Eviction PodDisruptionBudget
rbac.authorization.k8s.io/v1beta1 ClusterRole ClusterRoleBinding Role RoleBinding
resource.k8s.io/v1beta1 DeviceClass
resource.k8s.io/v1beta2 DeviceClass ResourceClaim ResourceClaimTemplate ResourceSlice
scheduling.k8s.io/v1beta1 PriorityClass
storage.k8s.io/v1alpha1 CSIStorageCapacity VolumeAttachment VolumeAttributesClass
storage.k8s.io/v1beta1 CSIDriver CSINode CSIStorageCapacity
storage.k8s.io/v1beta1 StorageClass VolumeAttachment VolumeAttributesClass";

/// Whether objects of an older version have the form that `v1` has.
pub fn is_same_as_served(api_version: &str, kind: &str) -> bool {
    let mut rows = SAME_AS_SERVED.lines().filter_map(|row| row.split_once(' '));
    rows.any(|(version, kinds)| version == api_version && kinds.split(' ').any(|known| known == kind))
}

/// The message of a kind: `apps/v1 Deployment` is `apps.v1.Deployment`; groups with dots go by their first word. Every group
/// also has the kinds that all share, such as `Status` and `DeleteOptions`. None if there is no such message.
pub fn message_of(api_version: &str, kind: &str) -> Option<&'static Message> {
    let (group, version) = api_version.split_once('/').unwrap_or(("core", api_version));
    let group = match group {
        "internal.apiserver.k8s.io" => "apiserverinternal",
        _ => group.split('.').next().unwrap_or_default(),
    };
    let version = if is_same_as_served(api_version, kind) { "v1" } else { version };
    named(&format!("{group}.{version}.{kind}")).or_else(|| named(&format!("meta.v1.{kind}")))
}

pub(super) fn named(name: &str) -> Option<&'static Message> {
    TABLE.ids.get(name).map(|id| message(*id))
}

pub(super) fn message(id: MessageId) -> &'static Message {
    &TABLE.messages[id.0]
}

/// The schema of a CustomResourceDefinition.
pub(super) fn schema_id() -> MessageId {
    TABLE.schema
}

pub(super) fn schema() -> &'static Message {
    message(schema_id())
}

/// `metadata` of every list.
pub(super) fn list_metadata() -> &'static Message {
    message(TABLE.list_metadata)
}

impl Message {
    pub(super) fn field(&self, number: u64) -> Option<&Field> {
        let at = self.fields.binary_search_by_key(&number, |field| u64::from(field.number)).ok()?;
        self.fields.get(at)
    }

    pub(super) fn member(&self, name: &str) -> Option<&Member> {
        let at = self.members.binary_search_by(|member| member.field.name.cmp(name)).ok()?;
        self.members.get(at)
    }
}

/// Whether a zero of the field says something: in Go it is a pointer, or always written. None if the field is not known.
pub fn keeps_zero(message: &str, field: &str) -> Option<bool> {
    let member = named(message)?.member(field)?;
    Some(member.field.is_pointer || member.field.is_always_written)
}

/// Whether Go's JSON has a value for the field even if nobody set it.
pub(crate) fn is_never_absent(message: &str, field: &str) -> bool {
    let member = named(message).and_then(|message| message.member(field));
    member.is_some_and(|member| member.field.is_always_written && !member.field.is_pointer)
}

#[cfg(test)]
pub fn has_message(name: &str) -> bool {
    named(name).is_some()
}

fn parse(text: &'static str) -> Table {
    let rows = || text.lines().filter(|line| !line.starts_with('#'));
    let heads = rows().filter(|line| !line.starts_with(' '));
    let mut messages: Vec<Message> = heads
        .map(|head| {
            let mut words = head.split_whitespace();
            let name = words.next().unwrap_or_default();
            Message { name, is_list: words.next() == Some("items"), fields: Vec::new(), members: Vec::new() }
        })
        .collect();
    let ids = messages.iter().enumerate().map(|(at, message)| (message.name, MessageId(at))).collect();
    let mut current = 0;
    for line in rows() {
        if line.starts_with(' ') {
            let field = field_of(line, &ids).unwrap_or_else(|| panic!("a row of fields.txt: {line}"));
            messages[current - 1].fields.push(field);
        } else {
            current += 1;
        }
    }
    for at in 0..messages.len() {
        let mut members = members_of(&messages, at);
        members.sort_by_key(|member| member.field.name);
        messages[at].members = members;
    }
    let (schema, list_metadata) = (ids["apiextensions.v1.JSONSchemaProps"], ids["meta.v1.ListMeta"]);
    Table { ids, messages, schema, list_metadata }
}

fn members_of(messages: &[Message], at: usize) -> Vec<Member> {
    let mut members = Vec::new();
    for field in &messages[at].fields {
        match field.ty {
            Type::Message(MessageId(inner)) if field.is_inline => {
                members.extend(members_of(messages, inner).into_iter().map(|mut member| {
                    member.within.insert(0, field.number);
                    member
                }));
            }
            _ => members.push(Member { field: *field, within: Vec::new() }),
        }
    }
    members
}

fn field_of(row: &'static str, ids: &HashMap<&'static str, MessageId>) -> Option<Field> {
    let mut words = row.split_whitespace();
    let (number, name, ty) = (words.next()?.parse().ok()?, words.next()?, words.next()?);
    let flags = words.next().unwrap_or_default();
    let (shape, ty) = if let Some(ty) = ty.strip_prefix("[]") {
        (Shape::List, ty)
    } else if let Some(ty) = ty.strip_prefix("{}") {
        (Shape::Map, ty)
    } else {
        (Shape::One, ty)
    };
    Some(Field {
        number,
        name,
        shape,
        ty: type_of(ty, ids)?,
        is_pointer: flags.contains('*'),
        is_always_written: flags.contains('!'),
        is_inline: flags.contains('>'),
    })
}

fn type_of(word: &str, ids: &HashMap<&'static str, MessageId>) -> Option<Type> {
    Some(match word {
        "string" => Type::Text,
        "bytes" => Type::Bytes,
        "bool" => Type::Bool,
        "int" => Type::Int,
        "double" => Type::Double,
        "Quantity" => Type::Quantity,
        "Raw" => Type::Raw,
        "Time" => Type::Time,
        "MicroTime" => Type::MicroTime,
        "IntOrString" => Type::IntOrString,
        "SchemaOrBool" => Type::SchemaOrBool,
        "SchemaOrList" => Type::SchemaOrList,
        "SchemaOrStrings" => Type::SchemaOrStrings,
        message => Type::Message(*ids.get(message.strip_prefix('@')?)?),
    })
}

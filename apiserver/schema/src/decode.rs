//! Decodes request bodies, with upstream's field validation and error messages.
//!
//! In: the bytes, their media type, the kind that the path names. Out: an object that has `apiVersion` and `kind`, only known
//! members, no nulls, in [canonical form](super::canonical). Unknown and repeated members are dropped, reported as warnings, or refused, as asked.
//! Limits on metadata and values are not checked here but by the kinds.

use std::fmt::Write as _;
use std::str::FromStr;

use serde_json::Value;

use super::measure::{aside_if_large, aside_if_long};
use super::node::Node;
use super::{CustomSchema, Gvk, body, builtin, canonical, check, repeated_keys};
use crate::error::{ApiError, FieldError, GroupKind};
use crate::{drop_zero_fractions, protobuf};

pub use super::body::Format;

/// Media types of objects.
pub const ACCEPTED: &[&str] = &["application/json", "application/yaml", protobuf::CONTENT_TYPE];

/// What to do about unknown and repeated members (`fieldValidation`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum FieldValidation {
    Ignore,
    /// What a client that does not ask gets.
    #[default]
    Warn,
    Strict,
}

/// Not one of the words of `fieldValidation`.
#[derive(Debug, thiserror::Error)]
#[error("unknown field validation")]
pub struct UnknownFieldValidation;

impl FromStr for FieldValidation {
    type Err = UnknownFieldValidation;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "" | "Warn" => Ok(FieldValidation::Warn),
            "Ignore" => Ok(FieldValidation::Ignore),
            "Strict" => Ok(FieldValidation::Strict),
            _ => Err(UnknownFieldValidation),
        }
    }
}

/// An object, and what the client should be told about its members (`Warning: 299`).
#[derive(Debug, Clone)]
pub struct Decoded {
    pub object: Value,
    pub warnings: Vec<String>,
}

/// Decodes the body of a create or update. The media type may be a Content-Type or just `json` or `yaml`.
pub fn object<'k>(
    kind: impl Into<Gvk<'k>>,
    body: &[u8],
    content_type: &str,
    validation: FieldValidation,
) -> Result<Decoded, ApiError> {
    aside_if_long(body, || decoded(kind.into(), body, content_type, validation))
}

fn decoded(
    wanted: Gvk<'_>,
    body: &[u8],
    content_type: &str,
    validation: FieldValidation,
) -> Result<Decoded, ApiError> {
    let format = Format::of(content_type).ok_or_else(|| ApiError::unsupported_media_type(ACCEPTED))?;
    let node = body::parse(body, format).map_err(|error| match format {
        Format::Json => unrecognized(wanted, &no_version(&error), body),
        Format::Yaml => unrecognized(wanted, &error, body),
    })?;
    let node = as_object(node, body).map_err(|error| unrecognized(wanted, &no_version(&error), body))?;
    let words = type_words(&node).map_err(|error| unrecognized(wanted, &error, body))?;
    if wanted.custom.is_some() && words.kind.is_empty() {
        return Err(unrecognized(wanted, "Object 'Kind' is missing", body));
    }
    let found = found_kind(wanted, &words).map_err(|error| unrecognized(wanted, &error, body))?;
    require_kind(wanted, found)?;
    checked(node, wanted, validation).map_err(|error| cannot_handle(found, wanted, &error))
}

/// Checks an object that a patch has produced; refusals are 422 and quote the object.
pub fn patched<'k>(
    kind: impl Into<Gvk<'k>>,
    object: Value,
    validation: FieldValidation,
) -> Result<Decoded, ApiError> {
    let quoted = aside_if_large([Some(&object)], || object.to_string());
    aside_if_long(quoted.as_bytes(), || checked(Node::from(object), kind.into(), validation))
        .map_err(|error| invalid_patch(&quoted, &error))
}

/// Like [`patched`], but skips the large parts of a built-in object that are as in `old`. `None` if the object is invalid.
pub fn changed(
    kind: Gvk<'_>,
    mut object: Value,
    old: &Value,
    validation: FieldValidation,
) -> Option<Decoded> {
    let same = [("", "spec"), ("", "status"), ("/metadata", "managedFields")].map(|(parent, name)| {
        let before =
            old.pointer(parent)?.get(name).filter(|before| kind.custom.is_none() && !before.is_null())?;
        let members = object
            .pointer_mut(parent)?
            .as_object_mut()
            .filter(|members| members.get(name) == Some(before))?;
        Some((parent, members.remove_entry(name)?))
    });
    let is_large = crate::measure::is_large([Some(&object)]);
    let check = || checked(Node::from(object), kind, validation).ok();
    let mut decoded = if is_large { balsa_base::blocking::in_place(check) } else { check() }?;
    for (parent, (name, value)) in same.into_iter().flatten() {
        decoded.object.pointer_mut(parent)?.as_object_mut()?.insert(name, value);
    }
    Some(decoded)
}

/// Gives an object the stored form: canonical quantities and times, no unknown members. The error is the type
/// error of the stock decoder.
pub(crate) fn normalized(kind: Gvk<'_>, object: Value) -> Result<Value, String> {
    checked(Node::from(object), kind, FieldValidation::Ignore).map(|decoded| decoded.object)
}

/// The metadata of a custom resource, or of a resource inside of one, in stored form, and the paths of its unknown fields.
/// The error is the stock decoder's.
pub fn metadata(value: &Value) -> Result<(Value, Vec<String>), String> {
    const TYPE: &str = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta";
    let ty = builtin().definition(TYPE).expect("the embedded tables have it");
    let result = check::check(Node::from(value.clone()), ty);
    if let Some(error) = result.error {
        return Err(error);
    }
    let mut typed = result.value;
    canonical::settle(&mut typed, ty);
    let path = |complaint: &String| complaint.split('"').nth(1).unwrap_or_default().to_owned();
    Ok((typed, result.strict.iter().map(path).collect()))
}

/// Decodes the body of an apply without looking at its members.
/// The second result tells of repeated keys.
pub(crate) fn unchecked(body: &[u8]) -> Result<(Value, Vec<String>), String> {
    aside_if_long(body, || {
        let node = body::parse(body, Format::Yaml)?;
        let repeated =
            if node.duplicates().is_empty() { Vec::new() } else { repeated_keys::complaints(body) };
        // Upstream turns the YAML into JSON first, which makes an integer of `1.0`.
        let mut object = node.into_value();
        drop_zero_fractions(&mut object);
        Ok((object, repeated))
    })
}

/// The error is the text after `cannot be handled as a …: `.
fn checked(node: Node, kind: Gvk<'_>, validation: FieldValidation) -> Result<Decoded, String> {
    if let Some(custom) = kind.custom {
        return checked_by_definition(node, kind, custom, validation);
    }
    let Some(ty) = kind.typed() else {
        return Ok(Decoded { object: node.into_value(), warnings: Vec::new() });
    };
    let result = check::check(node, ty);
    if let Some(error) = result.error {
        return Err(error);
    }
    let mut object = result.value;
    // An empty list asks to forget all managers. The canonical form would drop it, so it gets its other spelling.
    if let Some(Value::Array(entries)) =
        object.get_mut("metadata").and_then(|meta| meta.get_mut("managedFields"))
        && entries.is_empty()
    {
        entries.push(Value::Object(serde_json::Map::new()));
    }
    canonical::settle_object(kind, &mut object, ty);
    set_type(&mut object, kind);
    reported(object, result.strict, validation)
}

fn checked_by_definition(
    node: Node,
    kind: Gvk<'_>,
    custom: &dyn CustomSchema,
    validation: FieldValidation,
) -> Result<Decoded, String> {
    let repeated = node.duplicates();
    let mut object = node.into_value();
    let unknown = custom.decode(&mut object)?;
    set_type(&mut object, kind);
    let repeated = repeated.iter().map(|path| format!("duplicate field {path:?}"));
    let unknown = unknown.iter().map(|path| format!("unknown field {path:?}"));
    reported(object, repeated.chain(unknown).collect(), validation)
}

fn reported(object: Value, complaints: Vec<String>, validation: FieldValidation) -> Result<Decoded, String> {
    match validation {
        FieldValidation::Ignore => Ok(Decoded { object, warnings: Vec::new() }),
        FieldValidation::Warn => Ok(Decoded { object, warnings: complaints }),
        FieldValidation::Strict if complaints.is_empty() => Ok(Decoded { object, warnings: Vec::new() }),
        FieldValidation::Strict => Err(format!("strict decoding error: {}", complaints.join(", "))),
    }
}

fn set_type(object: &mut Value, kind: Gvk<'_>) {
    if let Value::Object(members) = object {
        members.insert("apiVersion".into(), kind.api_version().into());
        members.insert("kind".into(), kind.kind.into());
    }
}

fn as_object(node: Node, body: &[u8]) -> Result<Node, String> {
    match node {
        Node::Object(_) => Ok(node),
        // `null` decodes to an empty object, as in the stock server.
        Node::Null if !body.is_empty() => Ok(Node::Object(Vec::new())),
        other => Err(format!(
            "json: cannot unmarshal {} into Go value of type struct {{ APIVersion string \
             \"json:\\\"apiVersion,omitempty\\\"\"; Kind string \"json:\\\"kind,omitempty\\\"\" }}",
            other.go_word()
        )),
    }
}

fn no_version(error: &str) -> String {
    format!("couldn't get version/kind; json parse error: {error}")
}

struct TypeWords {
    api_version: String,
    kind: String,
}

fn type_words(node: &Node) -> Result<TypeWords, String> {
    let word = |name: &str| match node.member(name) {
        None | Some(Node::Null) => Ok(String::new()),
        Some(Node::String(text)) => Ok(text.clone()),
        Some(other) => Err(no_version(&format!(
            "json: cannot unmarshal {} into Go struct field .{name} of type string",
            other.go_word()
        ))),
    };
    Ok(TypeWords { api_version: word("apiVersion")?, kind: word("kind")? })
}

/// Returns the type that the body names. For a built-in kind, the path supplies the missing parts.
fn found_kind<'a>(wanted: Gvk<'a>, words: &'a TypeWords) -> Result<Gvk<'a>, String> {
    let mut found = Gvk::parse(&words.api_version, &words.kind)
        .ok_or_else(|| format!("unexpected GroupVersion string: {}", words.api_version))?;
    if wanted.custom.is_none()
        && found.version.is_empty()
        && (found.group.is_empty() || found.group == wanted.group)
    {
        (found.group, found.version) = (wanted.group, wanted.version);
    }
    if words.kind.is_empty() {
        found.kind = wanted.kind;
    }
    Ok(found)
}

fn require_kind(wanted: Gvk<'_>, found: Gvk<'_>) -> Result<(), ApiError> {
    if found == wanted {
        return Ok(());
    }
    let (said, expected) = (found.api_version(), wanted.api_version());
    if wanted.custom.is_some() && said == expected {
        let error = FieldError::invalid("kind", found.kind, format!("must be {}", wanted.kind));
        return Err(ApiError::invalid(&GroupKind::new(wanted.group, wanted.kind), "", vec![error]));
    }
    let is_known =
        wanted.custom.is_some() || builtin().kind(found.group, found.version, found.kind).is_some();
    if !is_known {
        let error = format!(
            "no kind {:?} is registered for version {said:?} in scheme \"pkg/api/legacyscheme/scheme.go:30\"",
            found.kind
        );
        return Err(cannot_handle(found, wanted, &error));
    }
    if found.kind == wanted.kind || wanted.custom.is_some() {
        return Err(ApiError::bad_request(format!(
            "the API version in the data ({said}) does not match the expected API version ({expected})"
        )));
    }
    let package =
        if wanted.group.is_empty() { "core" } else { wanted.group.split('.').next().unwrap_or_default() };
    let error = format!(
        "converting ({}.{}) to ({package}.{}): unknown conversion",
        found.version, found.kind, wanted.kind
    );
    Err(cannot_handle(found, wanted, &error))
}

fn cannot_handle(found: Gvk<'_>, wanted: Gvk<'_>, error: &str) -> ApiError {
    ApiError::bad_request(format!(
        "{} in version {:?} cannot be handled as a {}: {error}",
        found.kind, found.version, wanted.kind
    ))
}

fn unrecognized(wanted: Gvk<'_>, error: &str, body: &[u8]) -> ApiError {
    ApiError::bad_request(format!(
        "the object provided is unrecognized (must be of type {}): {error} ({})",
        wanted.kind,
        summary(body)
    ))
}

/// The first bytes of a body: as text if it looks like JSON, else in hexadecimal.
fn summary(body: &[u8]) -> String {
    const SHOWN_BYTES: usize = 30;
    let shown = &body[..body.len().min(SHOWN_BYTES)];
    let mut text = match body.first() {
        None => return "<empty>".to_owned(),
        Some(b'{') => String::from_utf8_lossy(shown).into_owned(),
        Some(_) => shown.iter().fold(String::new(), |mut text, byte| {
            write!(text, "{byte:02x}").expect("writing to a string");
            text
        }),
    };
    if body.len() > SHOWN_BYTES {
        text.push_str(" ...");
    }
    text
}

/// Rewords an error of [`patched`]: after a strategic merge, upstream has other words for a value that should be a map or a list.
pub fn as_strategic(error: ApiError) -> ApiError {
    let text = error.to_string();
    let reworded = || {
        let (found, place) =
            text.rsplit_once("json: cannot unmarshal ")?.1.split_once(" into Go struct field ")?;
        let (field, go_type) = place.split_once(" of type ")?;
        let (_, wanted) =
            [("map[", "map"), ("[]", "slice")].into_iter().find(|(start, _)| go_type.starts_with(start))?;
        let found = match found {
            "array" => "slice",
            "object" => "map",
            "number" => "int64",
            other => other,
        };
        Some(invalid_patch(field, &format!("cannot restore {wanted} from {found}")))
    };
    reworded().unwrap_or(error)
}

pub(crate) fn invalid_patch(quoted: &str, error: &str) -> ApiError {
    ApiError::invalid(&GroupKind::new("", ""), "", vec![FieldError::invalid("patch", quoted, error)])
}

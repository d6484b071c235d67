//! One object, or one value, to bytes in the wanted view and encoding. Lists are made in `lists`, watch events in `events`.
//!
//! The plain case (JSON, the object itself, stored in the version that is asked for) copies stored bytes and
//! splices the resourceVersion; everything else parses.

use std::borrow::Cow;

use balsa_kinds::kinds::Kind;
use balsa_kinds::{rows, table};
use balsa_schema::error::{ApiError, Status};
use balsa_schema::protobuf::Form;
use bytes::{BufMut, Bytes, BytesMut};
use http::StatusCode;
use http::header::{CONTENT_TYPE, HeaderValue, RETRY_AFTER};
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::body::{self, Answer};
use crate::cache::{ApiObject, encode};
pub use crate::compat::rendering::render::*;
use crate::discovery;
use crate::negotiate::{ACCEPTED, Encoding, Include, View, Wanted};

/// One object as an answer.
pub(crate) fn object_answer(
    code: StatusCode,
    kind: &Kind,
    wanted: Wanted,
    object: &ApiObject,
) -> Result<Answer, ApiError> {
    let json = match wanted.view {
        View::Object => json_of(kind, object),
        View::Metadata => metadata_of(wanted.meta_version, object),
        View::Table(include) => {
            let metadata = json!({ "resourceVersion": object.revision.to_string() });
            let table = table_of(kind, &[object.value()], include, metadata, true);
            encode::served(&table_in(wanted, table))
        }
    };
    encoded(code, wanted.encoding, json, || form(kind, wanted.view))
}

/// How objects of the kind are written in protobuf.
pub fn form(kind: &Kind, view: View) -> Result<Form, ApiError> {
    match view {
        View::Metadata => form_of("meta.k8s.io/v1", "PartialObjectMetadata"),
        View::Object | View::Table(_) => form_of(&kind.api_version(), &kind.kind),
    }
}

/// How a type is written that is no kind of resource.
pub fn form_of(api_version: &str, kind: &str) -> Result<Form, ApiError> {
    Form::of(api_version, kind).ok_or_else(|| ApiError::not_acceptable(ACCEPTED))
}

/// JSON as it is, or in another encoding; `form` is asked for only where it is needed.
pub fn encoded(
    code: StatusCode,
    encoding: Encoding,
    json: Bytes,
    form: impl FnOnce() -> Result<Form, ApiError>,
) -> Result<Answer, ApiError> {
    let content = match encoding {
        Encoding::Json => json,
        Encoding::Yaml => to_yaml(&json)?.into(),
        Encoding::Protobuf => {
            let mut out = BytesMut::with_capacity(json.len());
            form()?.write(&json, &mut out)?;
            out.freeze()
        }
    };
    Ok(body::respond(code, encoding.media_type(), content))
}

/// A value that is no stored object (Scale, reviews).
pub fn value_answer(code: StatusCode, wanted: Wanted, value: &Value) -> Result<Answer, ApiError> {
    let shown = match wanted.view {
        View::Object => Cow::Borrowed(value),
        View::Metadata => Cow::Owned(table::partial_object(value)),
        View::Table(include) if value["kind"] == "Scale" => {
            let part = part_of(value, include);
            Cow::Owned(table_in(wanted, table::of_scale(value, part, Timestamp::now())))
        }
        View::Table(_) => return Err(ApiError::not_acceptable(ACCEPTED)),
    };
    let word = |name: &str| shown[name].as_str().unwrap_or_default();
    encoded(code, wanted.encoding, encode::served(&shown), || form_of(word("apiVersion"), word("kind")))
}

/// What is answered where there is no object to show.
pub fn status(encoding: Encoding, status: &Status) -> Result<Answer, ApiError> {
    let code = StatusCode::from_u16(status.code).unwrap_or(StatusCode::OK);
    encoded(code, encoding, status.to_json().into(), || form_of("v1", "Status"))
}

/// An error as its Status, in JSON if the client accepts nothing that there is; 429 and the like also carry `Retry-After`.
pub fn error(encoding: Option<Encoding>, error: &ApiError) -> Answer {
    let status = error.status();
    let answer = self::status(encoding.unwrap_or(Encoding::Json), status);
    let mut answer =
        answer.unwrap_or_else(|_| body::json(StatusCode::INTERNAL_SERVER_ERROR, status.to_json()));
    let retry = status.details.as_ref().and_then(|details| details.retry_after_seconds);
    if let Some(value) = retry.and_then(|seconds| HeaderValue::from_str(&seconds.to_string()).ok()) {
        answer.headers_mut().insert(RETRY_AFTER, value);
    }
    answer
}

pub fn to_yaml(json: &[u8]) -> Result<String, ApiError> {
    let value = balsa_schema::measure::parse_wrapped(json).map_err(ApiError::internal)?;
    serde_saphyr::to_string(&value).map_err(ApiError::internal)
}

/// In the version of `kind`, resourceVersion included.
pub(crate) fn json_of(kind: &Kind, object: &ApiObject) -> Bytes {
    if kind.is_working_form() { object.json() } else { encode::served(&value_of(kind, object)) }
}

pub(crate) fn value_of(kind: &Kind, object: &ApiObject) -> Value {
    let mut value = object.value();
    kind.from_hub(&mut value);
    value
}

/// `PartialObjectMetadata`: copies the text of `metadata` without looking into it.
pub(crate) fn metadata_of(api_version: &str, object: &ApiObject) -> Bytes {
    object.read_metadata(|metadata| partial_object(api_version, metadata, object.revision))
}

fn partial_object(api_version: &str, metadata: &str, revision: u64) -> Bytes {
    let mut out = BytesMut::with_capacity(metadata.len() + 128);
    out.put_slice(b"{\"kind\":\"PartialObjectMetadata\",\"apiVersion\":\"");
    out.put_slice(api_version.as_bytes());
    out.put_slice(b"\",\"metadata\":{");
    out.put_slice(format!("\"resourceVersion\":\"{revision}\"").as_bytes());
    let members = &metadata[1..];
    if !members.trim_start().starts_with('}') {
        out.put_u8(b',');
    }
    out.put_slice(members.as_bytes());
    out.put_u8(b'}');
    out.freeze()
}

/// `meta.k8s.io/v1 Table` over objects in stored version.
pub fn table_of(
    kind: &Kind,
    objects: &[Value],
    include: Include,
    metadata: Value,
    with_columns: bool,
) -> Value {
    let now = Timestamp::now();
    let rows = objects.iter().map(|stored| {
        let mut object = stored.clone();
        kind.from_hub(&mut object);
        rows::row(kind, &object, part_of(&object, include), now)
    });
    let rows = rows.collect();
    table::table(with_columns.then(|| rows::column_definitions(kind)), metadata, rows)
}

pub(crate) fn part_of(object: &Value, include: Include) -> Value {
    match include {
        Include::None => Value::Null,
        Include::Metadata => table::partial_object(object),
        Include::Object => object.clone(),
    }
}

/// In the version that the client asked for; all have the same form.
pub fn table_in(wanted: Wanted, mut table: Value) -> Value {
    if table["apiVersion"] != wanted.meta_version {
        table["apiVersion"] = json!(wanted.meta_version);
        let parts = table["rows"].as_array_mut().into_iter().flatten().map(|row| &mut row["object"]);
        parts.filter(|part| part["kind"] == "PartialObjectMetadata").for_each(|part| {
            part["apiVersion"] = json!(wanted.meta_version);
        });
    }
    table
}

impl discovery::Document {
    /// In another encoding than JSON it is made anew: clients ask for discovery in JSON.
    pub fn answer(&self, encoding: Encoding) -> Result<Answer, ApiError> {
        if encoding == Encoding::Json {
            return Ok(body::respond(StatusCode::OK, self.content_type, self.body.clone()));
        }
        let value: Value = serde_json::from_slice(&self.body).map_err(ApiError::internal)?;
        // APIVersions does not say its version.
        let api_version = value["apiVersion"].as_str().unwrap_or("v1");
        let form = || form_of(api_version, value["kind"].as_str().unwrap_or_default());
        let mut answer = encoded(StatusCode::OK, encoding, self.body.clone(), form)?;
        if let Some(parameters) =
            self.content_type.strip_prefix("application/json").filter(|rest| !rest.is_empty())
        {
            let content_type = format!("{}{parameters}", encoding.media_type());
            let content_type = HeaderValue::from_str(&content_type).map_err(ApiError::internal)?;
            answer.headers_mut().insert(CONTENT_TYPE, content_type);
        }
        Ok(answer)
    }
}

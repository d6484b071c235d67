//! Chooses the encoding and view of a response from the request's headers.
//!
//! The clauses of Accept are tried by preference, and for each of them the encodings in the server's order. Source:
//! k8s.io/apiserver `endpoints/handlers/negotiation` and munnerz/goautoneg (behaviour).

use balsa_kinds::kinds::Kind;
use balsa_schema::error::{ApiError, FieldError};
use balsa_schema::protobuf;
use balsa_wire::resources::resources_server::SERVICE_NAME;
use http::header::{ACCEPT, ACCEPT_ENCODING, CONTENT_TYPE};
use http::{HeaderMap, Request};

use super::query::Query;
use crate::limits;

pub use balsa_schema::decode::ACCEPTED;

pub const ACCEPTED_STREAMS: &[&str] =
    &["application/json;stream=watch", "application/vnd.kubernetes.protobuf;stream=watch"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encoding {
    Json,
    Yaml,
    Protobuf,
}

/// What a row of a Table carries of its object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Include {
    None,
    Metadata,
    Object,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum View {
    Object,
    /// `PartialObjectMetadata`, or a list of them.
    Metadata,
    Table(Include),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Wanted {
    pub encoding: Encoding,
    pub view: View,
    /// The apiVersion of Tables and metadata.
    pub meta_version: &'static str,
}

pub const META_V1: &str = "meta.k8s.io/v1";
const META_V1BETA1: &str = "meta.k8s.io/v1beta1";

impl Encoding {
    const ALL: [Encoding; 3] = [Encoding::Json, Encoding::Yaml, Encoding::Protobuf];

    pub fn media_type(self) -> &'static str {
        match self {
            Encoding::Json => "application/json",
            Encoding::Yaml => "application/yaml",
            Encoding::Protobuf => protobuf::CONTENT_TYPE,
        }
    }

    pub fn has_streams(self) -> bool {
        self != Encoding::Yaml
    }

    /// For what has one form only: errors, discovery. None if the client accepts nothing of it.
    pub fn of_plain(accept: &str) -> Option<Encoding> {
        first(accept, |encoding, clause| {
            let fits = clause.parameters().all(|(name, value)| match name {
                "as" | "g" | "v" | "sv" => false,
                "stream" => encoding.has_streams() && value == "watch",
                _ => true,
            });
            fits.then_some(encoding)
        })
    }
}

/// The first of these versions of a type that the client asks for by its name.
pub fn asked_version<'v>(
    accept: &str,
    group: &str,
    kind: &str,
    versions: &[&'v str],
) -> Option<(Encoding, &'v str)> {
    first(accept, |encoding, clause| {
        let [Some(as_kind), Some(as_group), Some(version)] = clause.transform() else { return None };
        let version = versions.iter().find(|known| **known == version)?;
        ((as_kind, as_group) == (kind, group)).then_some((encoding, *version))
    })
}

impl Wanted {
    pub const JSON: Wanted = Wanted { encoding: Encoding::Json, view: View::Object, meta_version: META_V1 };

    /// What is wanted of objects of the kind.
    pub fn of(kind: &Kind, headers: &HeaderMap, query: &Query) -> Result<Wanted, ApiError> {
        Wanted::negotiate(kind.custom.is_none(), headers, query)
    }

    /// For objects that have no protobuf form. Go clients that prefer protobuf also accept JSON.
    pub(crate) fn without_protobuf(headers: &HeaderMap, query: &Query) -> Result<Wanted, ApiError> {
        Wanted::negotiate(false, headers, query)
    }

    fn negotiate(has_protobuf: bool, headers: &HeaderMap, query: &Query) -> Result<Wanted, ApiError> {
        let accept = accept(headers);
        // What most clients of JSON send.
        if matches!(accept, "" | "application/json" | "application/json, */*" | "*/*") {
            return Ok(Wanted::JSON);
        }
        let mut wanted = first(accept, |encoding, clause| allowed(has_protobuf, encoding, clause))
            .ok_or_else(|| ApiError::not_acceptable(ACCEPTED))?;
        if let View::Table(include) = &mut wanted.view {
            *include = included(query)?;
        }
        Ok(wanted)
    }
}

/// Only the first of several headers counts.
pub fn accept(headers: &HeaderMap) -> &str {
    headers.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

fn allowed(has_protobuf: bool, encoding: Encoding, clause: &Clause<'_>) -> Option<Wanted> {
    let fits = clause.parameters().all(|(name, value)| match name {
        "stream" => encoding.has_streams() && value == "watch",
        "sv" => value == "v1",
        _ => true,
    });
    let (view, meta_version) = match clause.transform() {
        // Custom resources have no message; their metadata have.
        [None, None, None] if encoding == Encoding::Protobuf && !has_protobuf => return None,
        [None, None, None] => (View::Object, META_V1),
        [Some(kind), Some("meta.k8s.io"), Some(version)] => {
            let version = match version {
                "v1" => META_V1,
                // Its protobuf has other numbers, and no client of today.
                "v1beta1" if encoding != Encoding::Protobuf => META_V1BETA1,
                _ => return None,
            };
            match kind {
                "Table" if encoding != Encoding::Protobuf => (View::Table(Include::Metadata), version),
                "PartialObjectMetadata" | "PartialObjectMetadataList" => (View::Metadata, version),
                _ => return None,
            }
        }
        _ => return None,
    };
    fits.then_some(Wanted { encoding, view, meta_version })
}

fn included(query: &Query) -> Result<Include, ApiError> {
    match query.text("includeObject") {
        "None" => Ok(Include::None),
        "Object" => Ok(Include::Object),
        "" | "Metadata" => Ok(Include::Metadata),
        other => {
            let why = "must be 'Metadata', 'Object', 'None', or empty";
            let error = FieldError::invalid("includeObject", other, why);
            Err(ApiError::bad_request(format!("Unable to convert to Table as requested: {error}")))
        }
    }
}

/// One of the alternatives of an Accept header.
#[derive(Clone, Copy)]
struct Clause<'a> {
    ty: &'a str,
    subtype: &'a str,
    quality: f32,
    parameters: &'a str,
}

impl<'a> Clause<'a> {
    /// None for what is no media type.
    fn parse(text: &'a str) -> Option<Clause<'a>> {
        let (media, parameters) = text.split_once(';').unwrap_or((text, ""));
        let (ty, subtype) = match media.split_once('/') {
            Some((ty, subtype)) => (ty.trim(), subtype.trim()),
            None if media.trim() == "*" => ("*", "*"),
            None => return None,
        };
        if subtype.is_empty() || subtype.contains('/') {
            return None;
        }
        let mut clause = Clause { ty, subtype, quality: 1.0, parameters };
        if let Some((_, quality)) = clause.all_parameters().filter(|(name, _)| *name == "q").last() {
            clause.quality = quality.parse().unwrap_or(0.0);
        }
        Some(clause)
    }

    fn all_parameters(&self) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
        let pairs = self.parameters.split(';').filter_map(|part| part.split_once('='));
        let pairs = pairs.filter(|(_, value)| !value.is_empty() && !value.contains('='));
        pairs.map(|(name, value)| (name.trim(), value.trim()))
    }

    fn parameters(&self) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
        self.all_parameters().filter(|(name, _)| *name != "q")
    }

    /// Kind, group and version that the answer is to be turned into.
    fn transform(&self) -> [Option<&'a str>; 3] {
        ["as", "g", "v"].map(|wanted| {
            let values = self.parameters().filter(|(name, _)| *name == wanted);
            values.map(|(_, value)| value).last()
        })
    }

    fn fits(&self, encoding: Encoding) -> bool {
        let is_subtype =
            self.subtype == "*" || encoding.media_type().strip_prefix("application/") == Some(self.subtype);
        is_subtype && (self.ty == "application" || (self.ty == "*" && self.subtype == "*"))
    }

    /// The stock server's order, which is none that a sort could rely on.
    fn precedes(&self, other: &Clause<'_>) -> bool {
        self.quality > other.quality
            || (self.ty != "*" && other.ty == "*")
            || (self.subtype != "*" && other.subtype == "*")
    }
}

/// The first answer to a clause and an encoding that fits it.
fn first<T>(accept: &str, mut allowed: impl FnMut(Encoding, &Clause<'_>) -> Option<T>) -> Option<T> {
    let mut try_one = |clause: &Clause<'_>| {
        Encoding::ALL
            .into_iter()
            .filter(|encoding| clause.fits(*encoding))
            .find_map(|encoding| allowed(encoding, clause))
    };
    if !accept.contains(',') {
        let text = if accept.is_empty() { Encoding::Json.media_type() } else { accept };
        return Clause::parse(text).and_then(|clause| try_one(&clause));
    }
    let parsed = accept.split(',').filter_map(|text| Clause::parse(text.trim()));
    let mut clauses: Vec<Clause<'_>> = parsed.take(limits::ACCEPT_CLAUSES).collect();
    for end in 1..clauses.len() {
        let mut at = end;
        while at > 0 && clauses[at].precedes(&clauses[at - 1]) {
            clauses.swap(at, at - 1);
            at -= 1;
        }
    }
    clauses.iter().find_map(try_one)
}

pub fn accepts_gzip(headers: &HeaderMap) -> bool {
    let values = headers.get_all(ACCEPT_ENCODING).iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).any(|entry| entry.trim().split(';').next() == Some("gzip"))
}

/// None for a path outside of the service.
pub(crate) fn method_of(path: &str) -> Option<&str> {
    path.strip_prefix('/')?.strip_prefix(SERVICE_NAME)?.strip_prefix('/')
}

/// On any other path the content type changes nothing: the request is authorized and audited as REST.
pub(crate) fn is_grpc<B>(request: &Request<B>) -> bool {
    let content_type = request.headers().get(CONTENT_TYPE);
    content_type.is_some_and(|value| value.as_bytes().starts_with(b"application/grpc"))
        && method_of(request.uri().path()).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use balsa_kinds::kinds;

    /// Encoding and view for objects, or the code of the refusal; then the encoding of errors.
    fn answers(accept: &str) -> String {
        let mut headers = HeaderMap::new();
        headers.insert(ACCEPT, accept.parse().expect("a header value"));
        let kind = kinds::lookup("", "v1", "pods").expect("a kind");
        let object = match Wanted::of(kind, &headers, &Query::default()) {
            Ok(wanted) => format!("{:?} {:?}", wanted.encoding, wanted.view),
            Err(error) => error.code().to_string(),
        };
        let plain = Encoding::of_plain(accept).map_or("-".to_owned(), |encoding| format!("{encoding:?}"));
        format!("{object}, {plain}")
    }

    #[test]
    fn clauses_are_tried_as_the_stock_server_does() {
        let protobuf = "application/vnd.kubernetes.protobuf";
        let table = "as=Table;v=v1;g=meta.k8s.io";
        let metadata = "as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
        let rows = [
            ("", "Json Object, Json"),
            ("*/*", "Json Object, Json"),
            ("*", "Json Object, Json"),
            ("application/*;q=0.1", "Json Object, Json"),
            ("text/html, application/yaml;charset=utf-8", "Yaml Object, Yaml"),
            (protobuf, "Protobuf Object, Protobuf"),
            (&format!("{protobuf}, application/json"), "Protobuf Object, Protobuf"),
            (&format!("{protobuf};q=0.5, application/json;q=0.9"), "Json Object, Json"),
            ("*/*, application/yaml", "Yaml Object, Yaml"),
            (&format!("{protobuf};stream=watch"), "Protobuf Object, Protobuf"),
            ("application/yaml;stream=watch", "406, -"),
            (&format!("application/json;{table},application/json"), "Json Table(Metadata), Json"),
            (&format!("{protobuf};{table}"), "406, -"),
            (&format!("*/*;{table}"), "Json Table(Metadata), -"),
            (&format!("{protobuf};{metadata},application/json"), "Protobuf Metadata, Json"),
            ("application/json;as=Table;v=v2;g=meta.k8s.io", "406, -"),
            ("application/json;as=Nothing;v=v1;g=meta.k8s.io", "406, -"),
            ("application/cbor", "406, -"),
            ("application/json/x, json", "406, -"),
        ];
        for (accept, expect) in rows {
            assert_eq!(answers(accept), expect, "{accept}");
        }
    }
}

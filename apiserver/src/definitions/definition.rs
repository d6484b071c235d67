//! From a CustomResourceDefinition to the kinds that it makes: one for each version.

use std::sync::Arc;

use balsa_kinds::custom::columns::{Columns, Scale, SelectableFields};
use balsa_kinds::custom::definition::{REVIEWS, storage_version};
use balsa_kinds::custom::schema::Structural;
use balsa_kinds::document::Document;
use balsa_kinds::kinds::{ConversionWebhook, Custom, CustomNames, Kind};
use balsa_kinds::priority::rank;
use balsa_kinds::walk::{flag, items, text};
use balsa_schema::CustomTypes;
use serde_json::{Value, json};
use smol_str::SmolStr;

use crate::egress::Egress;
use crate::webhook::Webhook;

/// The kinds of one definition.
#[derive(Clone)]
pub struct Defined {
    /// In whose form objects are stored; it need not be served.
    pub storage: Arc<Kind>,
    pub served: Vec<Arc<Kind>>,
    /// Admission still converts to them for the policies and webhooks that name them.
    pub(crate) unserved: Vec<Arc<Kind>>,
}

/// Compiles a definition whose names have been accepted. Returns `None` if it has no storage version.
/// `to_endpoints` says how the Service of a conversion webhook is reached.
pub(crate) fn compile(definition: &Value, to_endpoints: bool, egress: &Egress) -> Option<Defined> {
    let webhook = webhook(definition, to_endpoints, egress);
    let versions = items(definition, "/spec/versions");
    let name = storage_version(definition)?;
    let entry = versions.iter().find(|version| text(version, "/name") == name)?;
    let document = Arc::new(Document::new(definition.to_string().as_bytes()));
    let storage = Arc::new(kind(definition, entry, None, &document, webhook.clone()));
    let (mut served, mut unserved) = (Vec::new(), Vec::new());
    let mut add = |version: &Value, kind| {
        if flag(version, "/served") { served.push(kind) } else { unserved.push(kind) }
    };
    for version in versions.iter().filter(|version| text(version, "/name") != name) {
        add(version, Arc::new(kind(definition, version, Some(storage.clone()), &document, webhook.clone())));
    }
    add(entry, storage.clone());
    Some(Defined { storage, served, unserved })
}

fn webhook(definition: &Value, to_endpoints: bool, egress: &Egress) -> Option<Arc<ConversionWebhook>> {
    let conversion = &definition["spec"]["conversion"];
    let offered = items(conversion, "/webhook/conversionReviewVersions").iter().filter_map(Value::as_str);
    let known = |offered: &str| REVIEWS.into_iter().find(|known| *known == offered);
    let review_version = offered.filter_map(known).next().unwrap_or(REVIEWS[0]);
    (text(conversion, "/strategy") == "Webhook").then(|| {
        let server = Webhook::of(&conversion["webhook"]["clientConfig"], egress).routed(to_endpoints);
        Arc::new(ConversionWebhook { server: Box::new(server), review_version })
    })
}

fn kind(
    definition: &Value,
    version: &Value,
    storage: Option<Arc<Kind>>,
    document: &Arc<Document>,
    webhook: Option<Arc<ConversionWebhook>>,
) -> Kind {
    let spec = &definition["spec"];
    let names = &definition["status"]["acceptedNames"];
    let word = |pointer: &str| SmolStr::new(text(names, pointer));
    let words =
        |pointer: &str| items(names, pointer).iter().filter_map(Value::as_str).map(SmolStr::new).collect();
    let schema = schema_of(definition, version);
    let structural = Structural::compile(&schema).or_else(|_| Structural::compile(&free()));
    let has_status = version.pointer("/subresources/status").is_some_and(Value::is_object);
    let custom = Custom {
        list_kind: word("/listKind"),
        schema: structural.expect("a free schema is structural"),
        types: CustomTypes::new(text(names, "/kind"), &schema, has_status),
        definition: document.clone(),
        columns: Columns::compile(version),
        selectable: SelectableFields::compile(version),
        indexed: indexed(definition),
        has_status,
        scale: Scale::compile(version),
        storage,
        webhook,
        readable: items(spec, "/versions").iter().map(|version| text(version, "/name").into()).collect(),
    };
    let names = CustomNames {
        group: text(spec, "/group").into(),
        version: text(version, "/name").into(),
        kind: word("/kind"),
        plural: word("/plural"),
        singular: word("/singular"),
        short_names: words("/shortNames"),
        categories: words("/categories"),
    };
    let mut kind = Kind::custom(names, text(spec, "/scope") == "Namespaced", custom);
    if flag(version, "/deprecated") {
        kind.deprecation = Some(deprecation(definition, version, &kind).into());
    }
    if definition.pointer("/metadata/deletionTimestamp").is_some() {
        kind = kind.without_create();
    }
    kind
}

/// Definitions of older versions may have no schema, or keep all fields whatever it says.
fn schema_of(definition: &Value, version: &Value) -> Value {
    let schema = version.pointer("/schema/openAPIV3Schema").filter(|schema| schema.is_object());
    match schema {
        Some(schema) if !flag(definition, "/spec/preserveUnknownFields") => schema.clone(),
        _ => free(),
    }
}

fn free() -> Value {
    json!({ "type": "object", "x-kubernetes-preserve-unknown-fields": true })
}

fn deprecation(definition: &Value, version: &Value, kind: &Kind) -> String {
    let stated = text(version, "/deprecationWarning");
    if !stated.is_empty() {
        return stated.to_owned();
    }
    let others = items(definition, "/spec/versions").iter();
    let others = others.filter(|other| flag(other, "/served") && !flag(other, "/deprecated"));
    let better = others.map(|other| text(other, "/name")).filter(|name| rank(name) < rank(&kind.version));
    let warning = format!("{} {} is deprecated", kind.api_version(), kind.kind);
    match better.min_by_key(|name| rank(name)) {
        Some(better) => format!("{warning}; use {}/{better} {}", kind.group, kind.kind),
        None => warning,
    }
}

/// The selectable fields of all versions.
fn indexed(definition: &Value) -> SelectableFields {
    let versions = items(definition, "/spec/versions").iter();
    let mut fields: Vec<Value> = Vec::new();
    for field in versions.flat_map(|version| items(version, "/selectableFields")) {
        if !fields.contains(field) {
            fields.push(field.clone());
        }
    }
    SelectableFields::compile(&json!({ "selectableFields": fields }))
}

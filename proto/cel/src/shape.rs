//! Describes the fields, types and largest size of the data of a schema.
//! Made from the JSON of a structural schema. Source: k8s.io/apiserver 0.36 pkg/cel/common (schemas).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value as Json;

use super::escape::escape;
use super::limits;

#[derive(Debug)]
pub struct Shape {
    pub kind: Kind,
    pub nullable: bool,
    /// The most characters, items or entries that a request has room for, or that the schema allows.
    pub most: u64,
    /// The fewest bytes of it as JSON.
    pub least_bytes: u64,
}

#[derive(Debug)]
pub enum Kind {
    /// Data without a schema.
    Dyn,
    IntOrString,
    Bool,
    Int,
    Double,
    String,
    Bytes,
    Duration,
    Date,
    Timestamp,
    /// Only the capacities of devices have it.
    Quantity,
    /// An attribute of a device: an object whose only field names the type of the value.
    Attribute,
    /// The attributes or capacities of a device by domain. An unknown domain reads as an empty map.
    Domains(Arc<Shape>),
    List(Arc<Shape>, ListKind),
    Map(Arc<Shape>),
    Object(Arc<Object>),
}

/// `x-kubernetes-list-type`: decides what `==` and `+` mean.
#[derive(Clone, Debug, PartialEq)]
pub enum ListKind {
    Atomic,
    Set,
    /// The names of the keys, as in [`Object::fields`].
    Map(Arc<[String]>),
}

/// Named by its place, so that it is told from others. Fields have their names in expressions.
#[derive(Debug)]
pub struct Object {
    pub name: String,
    pub fields: BTreeMap<String, Field>,
}

#[derive(Debug)]
pub struct Field {
    /// Its name in JSON.
    pub name: String,
    pub shape: Arc<Shape>,
}

impl PartialEq for Object {
    fn eq(&self, other: &Object) -> bool {
        std::ptr::eq(self, other)
    }
}

/// Marks a field of our own schemas as `dyn`. A CRD cannot have it, because unknown keys are dropped.
pub(super) const UNTYPED: &str = "x-balsa-untyped";

static DYN: Shape = Shape { kind: Kind::Dyn, nullable: true, most: u64::MAX, least_bytes: 1 };

impl Object {
    /// Since Kubernetes 1.31 a reserved word needs no escape: `self.namespace` is `self.__namespace__`.
    pub fn field(&self, name: &str) -> Option<&Field> {
        self.fields
            .get(name)
            .or_else(|| self.fields.get(&format!("__{name}__")).filter(|field| field.name == name))
    }
}

impl Shape {
    /// The shape of data that nothing is known about.
    pub fn any() -> &'static Shape {
        &DYN
    }

    /// The same, to be kept.
    pub fn unknown() -> Arc<Shape> {
        Arc::new(Shape { kind: Kind::Dyn, nullable: true, most: u64::MAX, least_bytes: 1 })
    }

    /// The shape of values of `schema`, or None if expressions cannot see them. `root` is set for whole resources, whose
    /// `apiVersion`, `kind` and names are always there. `name` is what errors call it.
    pub fn of(schema: &Json, root: bool, name: &str) -> Option<Shape> {
        // Every shape below copies the name.
        let name = &name[..name.floor_char_boundary(limits::TYPE_NAME_BYTES)];
        let number = |word: &str| schema.get(word).and_then(Json::as_i64).map(|number| number.max(0) as u64);
        let flag = |word: &str| schema.get(word) == Some(&Json::Bool(true));
        let nullable = flag("nullable");
        let plain = |kind, most, least_bytes| Some(Shape { kind, nullable, most, least_bytes });
        let text = |usual: u64| number("maxLength").map_or(usual, |most| most.saturating_mul(4));
        if flag(UNTYPED) {
            return Some(Shape { kind: Kind::Dyn, nullable: true, most: u64::MAX, least_bytes: 1 });
        }
        if flag("x-kubernetes-int-or-string") {
            return plain(Kind::IntOrString, text(limits::REQUEST_BYTES - 2), 1);
        }
        match schema.get("type").and_then(Json::as_str)? {
            "array" => {
                let items = schema.get("items").filter(|items| items.is_object())?;
                let items = Shape::of(items, is_embedded(items), &format!("{name}.@idx"))?;
                let most =
                    number("maxItems").unwrap_or((limits::REQUEST_BYTES - 2) / (items.least_bytes + 1));
                plain(Kind::List(Arc::new(items), list_kind(schema)), most, 2)
            }
            "object" => {
                if let Some(each) = schema.get("additionalProperties").filter(|each| each.is_object()) {
                    let each = Shape::of(each, is_embedded(each), &format!("{name}.@elem"))?;
                    let most = number("maxProperties")
                        .unwrap_or((limits::REQUEST_BYTES - 2) / (each.least_bytes + 6));
                    return plain(Kind::Map(Arc::new(each)), most, 2);
                }
                let (object, least_bytes) = object(schema, root, name);
                plain(Kind::Object(Arc::new(object)), 0, least_bytes)
            }
            "string" => match schema.get("format").and_then(Json::as_str) {
                Some("byte") => {
                    plain(Kind::Bytes, number("maxLength").unwrap_or(limits::REQUEST_BYTES - 2), 2)
                }
                Some("duration") => plain(Kind::Duration, 32, 3),
                Some("date") => plain(Kind::Date, 12, 12),
                Some("date-time") => plain(Kind::Timestamp, 32, 21),
                _ => {
                    plain(Kind::String, text(longest_of_enum(schema).unwrap_or(limits::REQUEST_BYTES - 2)), 2)
                }
            },
            "boolean" => plain(Kind::Bool, 0, 4),
            "number" => plain(Kind::Double, 0, 1),
            "integer" => plain(Kind::Int, 0, 1),
            _ => None,
        }
    }

    /// The type of a variable of our own: its fields are spelled as they are (`request.namespace`). Only what users' schemas name is
    /// escaped.
    pub fn declared(schema: &Json, name: &str) -> Arc<Shape> {
        Arc::new(Shape::of(schema, false, name).expect("the schema of an object").unescaped())
    }

    fn unescaped(self) -> Shape {
        let below = |shape: Arc<Shape>| {
            Arc::new(Arc::into_inner(shape).expect("the shape is not shared yet").unescaped())
        };
        let kind = match self.kind {
            Kind::List(items, list) => Kind::List(below(items), list),
            Kind::Map(each) => Kind::Map(below(each)),
            Kind::Object(object) => {
                let Object { name, fields } = Arc::into_inner(object).expect("the shape is not shared yet");
                let fields = fields.into_values().map(|Field { name, shape }| {
                    let shape = below(shape);
                    (name.clone(), Field { name, shape })
                });
                Kind::Object(Arc::new(Object { name, fields: fields.collect() }))
            }
            plain => plain,
        };
        Shape { kind, ..self }
    }

    /// How many shapes this and all below it are.
    pub fn places(&self) -> usize {
        1 + match &self.kind {
            Kind::List(each, _) | Kind::Map(each) => each.places(),
            Kind::Object(object) => object.fields.values().map(|field| field.shape.places()).sum(),
            _ => 0,
        }
    }

    /// The shape at `path` below this: fields, `@items`, `@keys`, `@values`.
    pub fn below<'s>(&'s self, path: &[String]) -> Option<&'s Shape> {
        static KEY: Shape = Shape { kind: Kind::String, nullable: false, most: 0, least_bytes: 2 };
        let Some((step, rest)) = path.split_first() else { return Some(self) };
        match (&self.kind, step.as_str()) {
            (Kind::List(items, _), "@items") => items.below(rest),
            (Kind::Map(each) | Kind::Domains(each), "@values") => each.below(rest),
            (Kind::Map(_) | Kind::Domains(_), "@keys") => KEY.below(rest),
            // The attributes of a device are also selected like fields.
            (Kind::Map(each), _) if matches!(each.kind, Kind::Dyn | Kind::Attribute) => each.below(rest),
            (Kind::Object(object), field) => object.field(field)?.shape.below(rest),
            _ => None,
        }
    }
}

pub fn is_embedded(schema: &Json) -> bool {
    schema.get("x-kubernetes-embedded-resource") == Some(&Json::Bool(true))
}

/// The fields that expressions can see, and the fewest bytes of an object.
fn object(schema: &Json, root: bool, name: &str) -> (Object, u64) {
    let mut fields = BTreeMap::new();
    let mut least_bytes = 2;
    let required = schema.get("required").and_then(Json::as_array).into_iter().flatten();
    let required: BTreeSet<&str> = required.filter_map(Json::as_str).collect();
    let mut add = |field: &str, schema: &Json| {
        let Some(shape) = Shape::of(schema, is_embedded(schema), &format!("{name}.{field}")) else { return };
        if required.contains(field) && schema.get("default").is_none_or(Json::is_null) {
            least_bytes += field.len() as u64 + shape.least_bytes + 4;
        }
        if let Some(escaped) = escape(field) {
            fields.insert(escaped, Field { name: field.to_owned(), shape: Arc::new(shape) });
        }
    };
    let assumed = root && !names_are_typed(schema);
    for (field, schema) in schema.get("properties").and_then(Json::as_object).into_iter().flatten() {
        if !assumed || !matches!(field.as_str(), "apiVersion" | "kind" | "metadata") {
            add(field, schema);
        }
    }
    if assumed {
        let text = serde_json::json!({"type": "string"});
        add("apiVersion", &text);
        add("kind", &text);
        add(
            "metadata",
            &serde_json::json!({"type": "object", "properties": {"name": text, "generateName": text}}),
        );
    }
    (Object { name: name.to_owned(), fields }, least_bytes)
}

/// Whether the schema itself says all that is assumed of a whole resource.
fn names_are_typed(schema: &Json) -> bool {
    ["apiVersion", "kind", "metadata/properties/name", "metadata/properties/generateName"]
        .into_iter()
        .all(|field| schema.pointer(&format!("/properties/{field}/type")).is_some_and(|ty| ty == "string"))
}

fn list_kind(schema: &Json) -> ListKind {
    match schema.get("x-kubernetes-list-type").and_then(Json::as_str) {
        Some("set") => ListKind::Set,
        Some("map") => {
            let keys = schema.get("x-kubernetes-list-map-keys").and_then(Json::as_array);
            let keys = keys.into_iter().flatten().filter_map(Json::as_str);
            ListKind::Map(keys.map(|key| escape(key).unwrap_or_else(|| key.to_owned())).collect())
        }
        _ => ListKind::Atomic,
    }
}

fn longest_of_enum(schema: &Json) -> Option<u64> {
    let values = schema.get("enum")?.as_array().filter(|values| !values.is_empty())?;
    Some(values.iter().filter_map(Json::as_str).map(str::len).max().unwrap_or(0) as u64)
}

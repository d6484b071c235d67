//! Derives the types for server-side apply from a custom kind's schema.
//!
//! The schema has been found structural. What it does not say is free: its objects are merged key by key, all other
//! values are replaced as a whole, as the stock server deduces it.

use serde_json::Value;
use smol_str::SmolStr;

use super::builtin;
use super::types::{Field, List, ListMerge, Map, Scalar, Schemas, ShapeId, Struct, StructId, Type, Typed};
use balsa_machinery::json::{entries, flag, items, text};

const OBJECT_META: &str = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta";

/// An arena of one kind.
#[derive(Debug)]
pub struct CustomTypes {
    schemas: Schemas,
    root: Type,
}

impl CustomTypes {
    /// From an `openAPIV3Schema`. `has_status` says that the status is written apart.
    pub fn new(kind: &str, schema: &Value, has_status: bool) -> CustomTypes {
        let mut reader = Reader::default();
        let root = reader.resource(kind, schema);
        reader.schemas.structs.shrink_to_fit();
        reader.schemas.status_apart = Some(has_status);
        CustomTypes { schemas: reader.schemas, root }
    }

    pub fn typed(&self) -> Typed<'_> {
        Typed { schemas: &self.schemas, ty: self.root }
    }
}

#[derive(Default)]
struct Reader {
    schemas: Schemas,
    /// What is made once.
    free: Option<Type>,
    metadata: Option<Type>,
}

impl Reader {
    fn read(&mut self, schema: &Value) -> Type {
        if flag(schema, "/x-kubernetes-int-or-string") {
            return Type::Scalar(Scalar::IntOrString);
        }
        if flag(schema, "/x-kubernetes-embedded-resource") {
            return self.resource("", schema);
        }
        match text(schema, "/type") {
            "string" => Type::Scalar(Scalar::String),
            "boolean" => Type::Scalar(Scalar::Bool),
            "integer" => Type::Scalar(Scalar::Int64),
            "number" => Type::Scalar(Scalar::Double),
            "array" => self.list(schema),
            "object" => self.object(schema),
            _ => self.free(),
        }
    }

    /// An object with a type and metadata of its own.
    fn resource(&mut self, name: &str, schema: &Value) -> Type {
        let mut fields = self.fields(schema);
        fields.retain(|field| !matches!(field.name.as_str(), "apiVersion" | "kind" | "metadata"));
        let metadata = self.metadata();
        for (name, ty) in [
            ("apiVersion", Type::Scalar(Scalar::String)),
            ("kind", Type::Scalar(Scalar::String)),
            ("metadata", metadata),
        ] {
            fields.push(field(name, ty));
        }
        self.structure(name, fields, schema)
    }

    fn object(&mut self, schema: &Value) -> Type {
        if let Some(each) = schema.get("additionalProperties").filter(|each| each.is_object()) {
            let element = self.read(each);
            return self.map(Map { element, atomic: is_atomic(schema), free: false });
        }
        if entries(schema, "/properties").next().is_none() && is_open(schema) && !is_atomic(schema) {
            let element = self.free();
            return self.map(Map { element, atomic: false, free: false });
        }
        let fields = self.fields(schema);
        self.structure("", fields, schema)
    }

    fn fields(&mut self, schema: &Value) -> Vec<Field> {
        entries(schema, "/properties")
            .map(|(name, schema)| {
                let default = schema.get("default").map(|default| SmolStr::new(default.to_string()));
                Field { default, ..field(name, self.read(schema)) }
            })
            .collect()
    }

    fn structure(&mut self, name: &str, mut fields: Vec<Field>, schema: &Value) -> Type {
        fields.sort_by(|a, b| a.name.cmp(&b.name));
        let rest = is_open(schema).then(|| self.free());
        self.schemas.structs.push(Struct {
            name: SmolStr::new(name),
            fields,
            atomic: is_atomic(schema),
            rest,
        });
        Type::Struct(StructId(self.schemas.structs.len() as u32 - 1))
    }

    fn list(&mut self, schema: &Value) -> Type {
        let merge = match text(schema, "/x-kubernetes-list-type") {
            "set" => ListMerge::Set,
            "map" => {
                let keys = items(schema, "/x-kubernetes-list-map-keys").iter().filter_map(Value::as_str);
                ListMerge::Map(keys.map(SmolStr::new).collect())
            }
            stated => ListMerge::Atomic { stated: !stated.is_empty() },
        };
        let element = match schema.get("items") {
            Some(each) => self.read(each),
            None => self.free(),
        };
        self.schemas.lists.push(List { element, merge });
        Type::List(ShapeId(self.schemas.lists.len() as u32 - 1))
    }

    fn map(&mut self, map: Map) -> Type {
        self.schemas.maps.push(map);
        Type::Map(ShapeId(self.schemas.maps.len() as u32 - 1))
    }

    /// A map of values that are free themselves.
    fn free(&mut self) -> Type {
        if let Some(free) = self.free {
            return free;
        }
        let own = Type::Map(ShapeId(self.schemas.maps.len() as u32));
        let free = self.map(Map { element: own, atomic: false, free: true });
        *self.free.insert(free)
    }

    fn metadata(&mut self) -> Type {
        if let Some(metadata) = self.metadata {
            return metadata;
        }
        let typed = builtin().definition(OBJECT_META).expect("the embedded tables have it");
        let metadata = self.copy(typed);
        *self.metadata.insert(metadata)
    }

    /// A built-in type, with all that it refers to. Metadata has no circles.
    fn copy(&mut self, typed: Typed<'_>) -> Type {
        match typed.ty {
            Type::Scalar(_) | Type::Any => typed.ty,
            Type::Map(id) => {
                let map = typed.schemas.map(id);
                let element = self.copy(typed.with(map.element));
                self.map(Map { element, atomic: map.atomic, free: map.free })
            }
            Type::List(id) => {
                let list = typed.schemas.list(id);
                let element = self.copy(typed.with(list.element));
                self.schemas.lists.push(List { element, merge: list.merge.clone() });
                Type::List(ShapeId(self.schemas.lists.len() as u32 - 1))
            }
            Type::Struct(id) => {
                let shape = typed.schemas.struct_(id);
                let fields = shape
                    .fields
                    .iter()
                    .map(|field| Field { ty: self.copy(typed.with(field.ty)), ..field.clone() })
                    .collect();
                let copy = Struct { name: shape.name.clone(), fields, atomic: shape.atomic, rest: None };
                self.schemas.structs.push(copy);
                Type::Struct(StructId(self.schemas.structs.len() as u32 - 1))
            }
        }
    }
}

fn field(name: &str, ty: Type) -> Field {
    Field {
        name: SmolStr::new(name),
        ty,
        required: false,
        embedded: false,
        keeps_zero: true,
        patch: None,
        default: None,
    }
}

fn is_atomic(schema: &Value) -> bool {
    text(schema, "/x-kubernetes-map-type") == "atomic"
}

/// Members that are not declared are kept.
fn is_open(schema: &Value) -> bool {
    flag(schema, "/x-kubernetes-preserve-unknown-fields")
        || schema.get("additionalProperties") == Some(&Value::Bool(true))
}

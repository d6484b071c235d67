//! Normalizes an object as a round trip through upstream's Go types would.
//!
//! Go leaves out the zero value of an `omitempty` field unless the field is a pointer, and always writes a struct that is
//! no pointer. So `readOnly: false` and no `readOnly` are the same object, and so are `resources: {}` and none. Were
//! they told apart, a zero that a user writes and later removes would change the pod template and restart every pod.
//! A scalar without `omitempty` is always there, if only as a zero: generated clients refuse an object that lacks it.
//!
//! Request bodies get this form before defaulting, objects before they are stored, and stored objects when they are
//! read, since older versions kept the zeros. Nulls stay: they are times without a value. Values that an older version
//! stored and that not every encoding can carry are repaired, so that one object cannot make a list fail.

use serde_json::{Map, Value};

use super::types::{Field, Scalar, Struct, Type, Typed};
use super::{Gvk, builtin, check, nested_schema, scalar};

/// Free JSON in which workload controllers keep the pod template of a revision.
const REVISION_TEMPLATE: &str = "/data/spec/template";
const EARLIEST_TIME: &str = "0000-01-01T00:00:00Z";
const EARLIEST_MICRO_TIME: &str = "0000-01-01T00:00:00.000000Z";
const POD_TEMPLATE: &str = "io.k8s.api.core.v1.PodTemplateSpec";

/// Gives the object its canonical form; returns whether it had another one.
pub fn canonicalize<'k>(kind: impl Into<Gvk<'k>>, object: &mut Value) -> bool {
    let kind = kind.into();
    kind.typed().is_some_and(|ty| settle_object(kind, object, ty))
}

pub(crate) fn settle_object(kind: Gvk<'_>, object: &mut Value, ty: Typed<'_>) -> bool {
    let mut changed = match (object.as_object_mut(), ty.as_struct()) {
        (Some(members), Some(shape)) => {
            // The write path decides whether the object has these two.
            let fields = shape.fields.iter().filter(|field| !matches!(&*field.name, "metadata" | "status"));
            settle_members(members, shape, ty) | add_embedded(members, fields, ty)
        }
        _ => false,
    };
    if kind.group == "apps"
        && kind.kind == "ControllerRevision"
        && let Some(template) = object.pointer_mut(REVISION_TEMPLATE)
        && let Some(ty) = builtin().definition(POD_TEMPLATE)
    {
        changed |= settle(template, ty);
    }
    changed
}

pub(crate) fn settle(value: &mut Value, ty: Typed<'_>) -> bool {
    match (ty.ty, value) {
        (Type::Struct(id), Value::Object(members)) => {
            let shape = ty.schemas.struct_(id);
            let changed = settle_members(members, shape, ty);
            add_embedded(members, shape.fields.iter(), ty) || changed
        }
        (Type::Map(id), Value::Object(entries)) => {
            settle_each(entries.values_mut(), ty.with(ty.schemas.map(id).element))
        }
        (Type::List(id), Value::Array(items)) => {
            settle_each(items.iter_mut(), ty.with(ty.schemas.list(id).element))
        }
        (Type::Scalar(time @ (Scalar::Time | Scalar::MicroTime)), Value::String(text))
            if text.starts_with('-') =>
        {
            *text = if time == Scalar::Time { EARLIEST_TIME } else { EARLIEST_MICRO_TIME }.to_owned();
            true
        }
        _ => false,
    }
}

fn settle_each<'a>(values: impl Iterator<Item = &'a mut Value>, element: Typed<'_>) -> bool {
    let mut changed = false;
    for value in values {
        changed |= settle(value, element);
    }
    changed
}

fn settle_members(members: &mut Map<String, Value>, shape: &Struct, ty: Typed<'_>) -> bool {
    let mut changed = false;
    members.retain(|name, value| {
        let Some(field) = shape.field(name) else { return true };
        if let Some(alternative) = nested_schema::alternative(shape, name) {
            changed |= check::repair_nested_schema(value, alternative, ty);
            return !value.is_null();
        }
        changed |= settle(value, ty.with(field.ty));
        let says_nothing = !field.keeps_zero && is_zero(value, field.ty);
        changed |= says_nothing;
        !says_nothing
    });
    add_zeros(members, ty) || changed
}

/// Adds the absent scalars that Go always writes; returns whether there were any.
pub(crate) fn add_zeros(members: &mut Map<String, Value>, ty: Typed<'_>) -> bool {
    let before = members.len();
    for (name, kind) in ty.always_written() {
        if !members.contains_key(name.as_str()) {
            members.insert(name.to_string(), scalar::zero(*kind));
        }
    }
    members.len() > before
}

fn add_embedded<'f>(
    members: &mut Map<String, Value>,
    fields: impl Iterator<Item = &'f Field>,
    ty: Typed<'_>,
) -> bool {
    let mut changed = false;
    for field in fields.filter(|field| field.embedded) {
        if !members.contains_key(field.name.as_str()) {
            let mut empty = Value::Object(Map::new());
            settle(&mut empty, ty.with(field.ty));
            members.insert(field.name.to_string(), empty);
            changed = true;
        }
    }
    changed
}

/// Structs are never zero: those of Go are written even when empty, as are its quantities and numbers-or-strings.
fn is_zero(value: &Value, ty: Type) -> bool {
    match ty {
        Type::Scalar(Scalar::String | Scalar::Bytes) => value.as_str() == Some(""),
        Type::Scalar(Scalar::Bool) => value.as_bool() == Some(false),
        Type::Scalar(Scalar::Int32 | Scalar::Int64 | Scalar::Double) => value.as_f64() == Some(0.0),
        Type::Scalar(Scalar::Time | Scalar::MicroTime | Scalar::Quantity | Scalar::IntOrString) => false,
        Type::List(_) => value.as_array().is_some_and(Vec::is_empty),
        Type::Map(_) => value.as_object().is_some_and(Map::is_empty),
        Type::Struct(_) | Type::Any => false,
    }
}

/// Drops the fraction of every whole number, as Go does when it writes JSON: a typed client cannot read `1.0` as an integer.
pub fn drop_zero_fractions(value: &mut Value) {
    match value {
        Value::Object(members) => members.values_mut().for_each(drop_zero_fractions),
        Value::Array(items) => items.iter_mut().for_each(drop_zero_fractions),
        Value::Number(number) if number.is_f64() => {
            let whole = number.as_f64().filter(|float| float.fract() == 0.0);
            if let Some(int) = whole.and_then(|float| float.to_string().parse::<i64>().ok()) {
                *number = int.into();
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

//! Types the results of mutating policies and converts them to JSON.
//! They are parts of an object, `Object.spec{replicas: 3}`, or patches, `JSONPatch{op: "remove", path: "/a"}`.
//!
//! The type of a part is named after its place below `Object`; its fields are anything. Source: k8s.io/apiserver 0.36 pkg/cel/mutation.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map as JsonMap, Value as Json};

use super::library::time;
use super::limits;
use super::types::Type;
use super::value::{JSON_PATCH, Key, Map, Message, OBJECT, Value};

pub fn is_type(name: &str) -> bool {
    name == JSON_PATCH
        || name.strip_prefix(OBJECT).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// None if messages of the type have no such field.
pub fn field_type(message: &str, field: &str) -> Option<Type> {
    match (message, field) {
        (JSON_PATCH, "op" | "path" | "from") => Some(Type::String),
        (JSON_PATCH, "value") => Some(Type::Dyn),
        (JSON_PATCH, _) => None,
        _ => Some(Type::Dyn),
    }
}

/// The type of an apply configuration.
pub fn object_type() -> Type {
    Type::Message(OBJECT.into())
}

/// The type of a list of JSON patches.
pub fn patches_type() -> Type {
    Type::list(Type::Message(JSON_PATCH.into()))
}

impl Message<'_> {
    /// Errors in the names of the parts, each of which must name its place.
    fn misplaced(&self, place: &str, complaints: &mut Vec<String>) {
        if &*self.name != place && complaints.len() < limits::PROBLEMS {
            complaints.push(format!(
                "unexpected type name {:?}, expected {place:?}, which matches field name path from root Object type",
                &*self.name
            ));
        }
        for (field, value) in self.fields.iter() {
            if let Key::String(field) = field {
                misplaced(value, &format!("{place}.{}", &**field), complaints);
            }
        }
    }
}

fn misplaced(value: &Value<'_>, place: &str, complaints: &mut Vec<String>) {
    match value {
        Value::Message(message) => message.misplaced(place, complaints),
        Value::List(list) => {
            list.iter().filter_map(Result::ok).for_each(|item| misplaced(&item, place, complaints));
        }
        Value::Map(map) => {
            let values = map.keys().into_iter().filter_map(|key| map.get(&key)?.ok());
            values.for_each(|value| misplaced(&value, place, complaints));
        }
        _ => {}
    }
}

/// The value as JSON. The error is the stock text.
pub fn to_json(value: &Value<'_>) -> Result<Json, String> {
    let mut room = limits::JSON_BYTES;
    if !fits(value, &mut room) {
        return Err("the result of the expression is too large to be written into an object".to_owned());
    }
    convert(value)
}

/// Takes the size of the value out of `room`, as [`limits::JSON_BYTES`] counts it.
fn fits(value: &Value<'_>, room: &mut u64) -> bool {
    let Some(left) = room.checked_sub(8 + value.text_bytes()) else { return false };
    *room = left;
    match value {
        Value::List(list) => list.iter().flatten().all(|item| fits(&item, room)),
        Value::Map(map) => map.keys().into_iter().all(|key| {
            let member = map.get(&key).and_then(Result::ok);
            fits(&key.value(), room) && member.is_none_or(|member| fits(&member, room))
        }),
        Value::Message(message) => fits(&Value::Map(message.as_map()), room),
        Value::Optional(Some(inner)) => fits(inner, room),
        _ => true,
    }
}

fn convert(value: &Value<'_>) -> Result<Json, String> {
    Ok(match value {
        Value::Null => Json::Null,
        Value::Bool(bool) => (*bool).into(),
        Value::Int(int) => (*int).into(),
        Value::Uint(uint) => (*uint).into(),
        Value::Double(double) => (*double).into(),
        Value::String(text) => Json::from(&**text),
        Value::Bytes(bytes) => STANDARD.encode(bytes).into(),
        Value::Duration(nanos) => time::show_duration(*nanos).into(),
        Value::Timestamp(time) => time.to_string().into(),
        Value::List(list) => {
            let items = list.iter().map(|item| convert(&item.map_err(|error| error.to_string())?));
            Json::Array(items.collect::<Result<_, _>>()?)
        }
        Value::Map(map) => members(map)?,
        Value::Message(message) => {
            let mut complaints = Vec::new();
            message.misplaced(&message.name, &mut complaints);
            if !complaints.is_empty() {
                return Err(format!("type mismatch: {}", complaints.join("\n")));
            }
            members(&message.as_map())?
        }
        Value::Optional(Some(value)) => convert(value)?,
        Value::Optional(None) | Value::Type(_) | Value::Opaque(_) => {
            return Err(format!("a value of type {} cannot be written into an object", value.type_name()));
        }
    })
}

fn members(map: &Map<'_>) -> Result<Json, String> {
    let member = |key: Key<'_>| {
        let Key::String(name) = &key else {
            return Err(format!("map key of type {} is not a string", key.clone().value().type_name()));
        };
        let name = name.to_string();
        let value = map.get(&key).ok_or("no such key")?.map_err(|error| error.to_string())?;
        Ok((name, convert(&value)?))
    };
    Ok(Json::Object(map.keys().into_iter().map(member).collect::<Result<JsonMap<_, _>, String>>()?))
}

#[cfg(test)]
mod tests {
    use super::super::{Cost, Environment, Program, Variables, limits};
    use super::*;

    fn made(expression: &str) -> Result<Json, String> {
        let environment = Environment::new().with_patches();
        let program = Program::compile(expression, &environment).map_err(|error| error.to_string())?;
        let variables = Variables::new();
        let value = program.evaluate(&variables, &mut Cost::new(limits::PER_OBJECT_COST));
        to_json(&value.map_err(|error| error.to_string())?)
    }

    #[test]
    fn parts_are_named_after_their_places() {
        for (expression, wanted) in [
            (
                "Object{spec: Object.spec{replicas: 3, ?paused: optional.none()}}",
                r#"{"spec":{"replicas":3}}"#,
            ),
            ("[JSONPatch{op: 'remove', path: '/a'}]", r#"[{"op":"remove","path":"/a"}]"#),
            ("jsonpatch.escapeKey('a/b~c')", r#""a~1b~0c""#),
            ("Object{spec: Object.spec{replicas: 3}}.spec.replicas", "3"),
        ] {
            assert_eq!(made(expression).map(|json| json.to_string()), Ok(wanted.to_owned()), "{expression}");
        }
        for (expression, wanted) in [
            (
                "Object{spec: Object.status{}}",
                "unexpected type name \"Object.status\", expected \"Object.spec\"",
            ),
            ("JSONPatch{op: 1}", "expected type of field 'op' is 'string' but provided type is 'int'"),
            ("JSONPatch{other: 1}", "undefined field 'other'"),
            ("Other{}", "undeclared reference to 'Other'"),
        ] {
            let refusal = made(expression).expect_err(expression);
            assert!(refusal.contains(wanted), "{refusal}");
        }
    }
}

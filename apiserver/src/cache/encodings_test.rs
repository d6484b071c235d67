//! An object that is accepted, or that an older version stored, can be served in JSON, YAML and protobuf, and means the same in each.
//!
//! Random cases have their own seeds, which a failure prints.

use balsa_kinds::kinds;
use balsa_schema::decode::{self, FieldValidation};
use balsa_schema::protobuf::{self, Form};
use balsa_schema::types::{Scalar, Type, Typed};
use balsa_schema::{Gvk, canonicalize, measure, nested_schema, script};
use bytes::BytesMut;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Map, Value, json};

use crate::cache::{ApiObject, encode};
use crate::http::render::to_yaml;
use crate::limits;

/// Values at the edges of a type, and beyond them. The first is always accepted.
fn odd_values(scalar: Scalar) -> Value {
    match scalar {
        Scalar::String => json!([
            "a",
            "",
            "é\u{0}\u{85}\u{2028}\u{feff}\u{10ffff}",
            "yes",
            "N",
            "null",
            "~",
            "0777",
            "0x1f",
            "1e3",
            "1_000",
            ".inf",
            "<<",
            " a ",
            "a\n",
            "\n a\r\n\n",
            "a: b #c",
            "- a",
            "---",
            "'",
            "\t",
        ]),
        Scalar::Bool => json!([true, false, "true"]),
        Scalar::Int32 | Scalar::Int64 => {
            json!([1, 0, -1, i32::MIN, i32::MAX, i64::MIN, i64::MAX, u64::MAX, 1.0])
        }
        Scalar::Double => json!([0.5, 9.204938554384977, -1e300, 5e-324, 1e21]),
        Scalar::Bytes => json!(["YQ==", "YW\nJj\r\n", "YR==", "", "YQ", "-_==", [0, 255], [256]]),
        Scalar::Time | Scalar::MicroTime => json!([
            "2026-01-02T03:04:05.678901Z",
            "0000-01-01T00:00:00+01:00",
            "0000-01-01T00:00:00Z",
            "0001-01-01T00:00:00Z",
            "-000001-01-01T00:00:00Z",
            "1969-12-31T23:59:59.5Z",
            "1970-01-01T00:00:00Z",
            "9999-12-30T22:00:00Z",
            "9999-12-31T23:59:59-01:00",
            "2016-12-31T23:59:60Z",
            "2026-01-02T03:04:05.999999999+23:59",
        ]),
        Scalar::Quantity => {
            json!(["1", "0", "-1.5Gi", "1e30", "1n", "9999999999999999999999E", 0.1, 1e21, " 1 "])
        }
        Scalar::IntOrString => json!([1, 0, -1, i32::MIN, "", "1", "50%", i64::MAX]),
    }
}

const SCALARS: [Scalar; 10] = [
    Scalar::String,
    Scalar::Bool,
    Scalar::Int32,
    Scalar::Int64,
    Scalar::Double,
    Scalar::Bytes,
    Scalar::Time,
    Scalar::MicroTime,
    Scalar::Quantity,
    Scalar::IntOrString,
];

fn odd_value(scalar: Scalar, random: &mut SmallRng) -> Value {
    let mut values = odd_values(scalar);
    let count = values.as_array().map_or(0, Vec::len);
    values[if random.random_bool(0.5) { 0 } else { random.random_range(0..count) }].take()
}

fn random_value(ty: Typed<'_>, depth: usize, random: &mut SmallRng) -> Value {
    match ty.ty {
        Type::Scalar(scalar) => odd_value(scalar, random),
        Type::Any => json!({"any": odd_value(SCALARS[random.random_range(0..SCALARS.len())], random)}),
        Type::List(id) => json!([random_value(ty.with(ty.schemas.list(id).element), depth + 1, random)]),
        Type::Map(id) => {
            let key = odd_value(Scalar::String, random);
            json!({key.as_str().expect("a text"): random_value(ty.with(ty.schemas.map(id).element), depth + 1, random)})
        }
        Type::Struct(id) => {
            let shape = ty.schemas.struct_(id);
            let mut members = Map::new();
            for _ in 0..if depth > 10 || shape.fields.is_empty() { 0 } else { 3 } {
                let field = &shape.fields[random.random_range(0..shape.fields.len())];
                let value = match nested_schema::alternative(shape, &field.name) {
                    Some(_) if random.random_bool(0.5) => random_value(ty, depth + 1, random),
                    Some(_) => odd_value(SCALARS[random.random_range(0..3)], random),
                    // Validation refuses `dependencies`, and protobuf has the other two only in the envelope.
                    None if matches!(field.name.as_str(), "dependencies" | "apiVersion" | "kind") => continue,
                    None => random_value(ty.with(field.ty), depth + 1, random),
                };
                members.insert(field.name.to_string(), value);
            }
            members.into()
        }
    }
}

fn decoded(kind: Gvk<'_>, text: &str, media_type: &str) -> Result<Value, String> {
    let decoded = decode::object(kind, text.as_bytes(), media_type, FieldValidation::Ignore);
    decoded.map(|decoded| decoded.object).map_err(|error| error.to_string())
}

fn assert_served(kind: Gvk<'_>, object: &Value, case: &str) {
    let json = object.to_string();
    assert_eq!(decoded(kind, &json, "json").as_ref(), Ok(object), "JSON of {case}");
    let yaml = to_yaml(json.as_bytes()).expect(case);
    assert_eq!(decoded(kind, &yaml, "yaml").as_ref(), Ok(object), "YAML of {case}:\n{yaml}");
    let mut message = BytesMut::new();
    let form = Form::of(&kind.api_version(), kind.kind).expect("a built-in kind");
    form.write(json.as_bytes(), &mut message).unwrap_or_else(|error| panic!("{case}: {error}: {json}"));
    let read = protobuf::to_value(&message).expect(case).to_string();
    let read = decoded(kind, &read, "json").map(without_empty);
    assert_eq!(read, Ok(without_empty(object.clone())), "protobuf of {case}");
}

/// Protobuf cannot tell an empty list or map from an absent one, nor an absent `false` from a written one inside of `items`.
fn without_empty(mut value: Value) -> Value {
    match &mut value {
        Value::Object(members) => members.retain(|_, member| {
            *member = without_empty(member.take());
            ![json!([]), json!({}), json!(""), json!(false)].contains(member)
        }),
        Value::Array(items) => items.iter_mut().for_each(|item| *item = without_empty(item.take())),
        _ => {}
    }
    value
}

#[test]
fn what_is_accepted_is_served_in_every_encoding() {
    let all = kinds::known().all();
    let mut accepted = 0;
    for seed in 0..2_000 {
        let mut random = SmallRng::seed_from_u64(seed);
        let kind = Gvk::from(&all[seed as usize % all.len()]);
        let sent = random_value(kind.typed().expect("a schema"), 0, &mut random);
        let Ok(object) = decoded(kind, &sent.to_string(), "json") else { continue };
        assert_served(kind, &object, &format!("seed {seed}"));
        accepted += 1;
    }
    assert!(accepted > 1_000, "{accepted}");
}

const DEFINITION: Gvk<'static> = Gvk::new("apiextensions.k8s.io", "v1", "CustomResourceDefinition");

fn definition(schema: Value) -> Value {
    json!({"metadata": {"name": "a"}, "spec": {"versions": [{"schema": {"openAPIV3Schema": schema}}]}})
}

#[test]
fn schemas_inside_of_schemas_are_served_in_every_encoding() {
    let schema = balsa_schema::builtin()
        .definition("io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps");
    for seed in 0..500 {
        let inner = random_value(schema.expect("a type"), 6, &mut SmallRng::seed_from_u64(seed));
        let sent = definition(json!({"items": {"additionalProperties": inner}}));
        if let Ok(object) = decoded(DEFINITION, &sent.to_string(), "json") {
            assert_served(DEFINITION, &object, &format!("seed {seed}"));
        }
    }
    let wrong = definition(json!({"items": {"maxLength": "ten"}}));
    assert!(decoded(DEFINITION, &wrong.to_string(), "json").unwrap_err().contains("cannot unmarshal string"));
}

#[test]
fn every_odd_time_is_refused_or_served() {
    let event = Gvk::new("", "v1", "Event");
    for time in odd_values(Scalar::Time).as_array().expect("a list") {
        if let Ok(object) =
            decoded(event, &json!({"firstTimestamp": time, "eventTime": time}).to_string(), "json")
        {
            assert_served(event, &object, &time.to_string());
        }
    }
    let refusal = decoded(event, r#"{"firstTimestamp": "0000-01-01T00:00:00+01:00"}"#, "json").unwrap_err();
    assert!(refusal.contains("year outside of range"), "{refusal}");
}

#[test]
fn what_an_older_version_stored_is_repaired_when_it_is_read() {
    let early = "0000-01-01T00:00:00+01:00".parse().expect("a time");
    let [time, micro_time] = [0, 6].map(|decimals| balsa_schema::scalar::format_time(early, decimals));
    let event = json!({"metadata": {"name": "a"}, "firstTimestamp": time, "eventTime": micro_time});
    let schema = json!({"items": {"type": "string", "maxLength": "ten"}, "additionalProperties": 7});
    for (group, plural, mut stored, pointer, repaired) in [
        ("", "events", event, "/firstTimestamp", json!("0000-01-01T00:00:00Z")),
        (
            DEFINITION.group,
            "customresourcedefinitions",
            definition(schema),
            "/spec/versions/0/schema/openAPIV3Schema",
            json!({"items": {"type": "string"}}),
        ),
    ] {
        let kind = kinds::lookup_resource(group, plural).expect("a served kind");
        (stored["apiVersion"], stored["kind"]) = (json!(kind.api_version()), json!(kind.kind));
        let read = ApiObject::decode(kind, encode::stored(&stored), 1).expect("an object");
        assert_eq!(read.value().pointer(pointer), Some(&repaired));
        let form = Form::of(&kind.api_version(), &kind.kind).expect("a built-in kind");
        assert_eq!(form.write_item(&read.json(), &mut BytesMut::new()), Ok(()));
    }
}

#[test]
fn the_deepest_object_is_served_in_a_list_as_yaml() {
    let serve = || {
        let object = (1..limits::NESTING).fold(json!({}), |inner, _| json!({"a": inner}));
        for wrapped in [json!({"items": [object]}), json!({"rows": [{"object": object}]})] {
            let json = wrapped.to_string();
            assert_eq!(measure::parse_wrapped(json.as_bytes()).expect("JSON"), wrapped);
            assert_eq!(to_yaml(json.as_bytes()).expect("YAML").matches("a:").count(), limits::NESTING - 1);
        }
    };
    // Half the stack of a worker thread of the quick build. `packaging/check` tries the release.
    std::thread::Builder::new().stack_size(8 << 20).spawn(serve).unwrap().join().unwrap();
}

#[test]
fn doubles_keep_every_digit_in_json_and_yaml() {
    let mut random = SmallRng::seed_from_u64(1);
    let any = |at: usize| {
        if at.is_multiple_of(2) { f64::from_bits(random.random()) } else { random.random_range(0.0..10.0) }
    };
    let doubles = Value::from_iter((0..2_000).map(any).filter(|double| double.is_finite()));
    let json = doubles.to_string();
    assert_eq!(script::yaml(&to_yaml(json.as_bytes()).expect("YAML")), doubles);
    assert_eq!(script::json(&json), doubles);
}

#[test]
fn base64_loses_its_line_breaks() {
    let secret = decoded(Gvk::new("", "v1", "Secret"), r#"{"data": {"a": "YWJj\nZA==\n"}}"#, "json");
    assert_eq!(secret.expect("a Secret")["data"]["a"], "YWJjZA==");
}

/// Generated clients refuse an object that lacks a required field.
#[test]
fn scalars_that_go_always_writes_are_there() {
    let mut node = json!({"status": {}});
    canonicalize(Gvk::new("", "v1", "Node"), &mut node);
    assert_eq!(node["status"]["daemonEndpoints"], json!({"kubeletEndpoint": {"Port": 0}}));
    assert_eq!(node["status"]["nodeInfo"]["architecture"], "");
    let mut set = json!({"status": {}});
    canonicalize(Gvk::new("apps", "v1", "ReplicaSet"), &mut set);
    assert_eq!(set["status"], json!({"replicas": 0}));
}

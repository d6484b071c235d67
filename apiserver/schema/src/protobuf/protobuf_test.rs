//! The table of messages against the schema of every kind, and against bytes that the stock library wrote.

use std::collections::BTreeMap;
use std::io::Read;

use bytes::BytesMut;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::table::{self, Message, Shape, Type as FieldType, message_of};
use super::wire::{Fields, Wire};
use super::{Form, ProtobufError, envelope, to_value};
use crate::types::{Scalar, Type};
use crate::{Gvk, Typed};

/// Every kind of API level 1.37 with every field set, as Go's k8s.io/api encodes it: texts are the names of their fields,
/// numbers those of the protobuf field, maps have the one key `key`. A gzip of messages with their length before them.
const EVERY_FIELD: &[u8] = include_bytes!("testdata/every_field.gz");

fn stock_objects() -> Vec<Vec<u8>> {
    let mut bytes = Vec::new();
    flate2::read::GzDecoder::new(EVERY_FIELD).read_to_end(&mut bytes).expect("a gzip");
    let mut rest = bytes.as_slice();
    let mut objects = Vec::new();
    while let Some((length, tail)) = rest.split_first_chunk::<4>() {
        let (object, tail) = tail.split_at(u32::from_be_bytes(*length) as usize);
        objects.push(object.to_vec());
        rest = tail;
    }
    objects
}

#[test]
fn every_field_of_every_kind_is_read_from_stock_bytes() {
    let mut problems = Vec::new();
    for object in stock_objects() {
        let mut value = to_value(&object).expect("a message of the stock library");
        let word = |name: &str| value[name].as_str().expect("a word").to_owned();
        let (api_version, kind) = (word("apiVersion"), word("kind"));
        let typed = Gvk::parse(&api_version, &kind).and_then(|gvk| gvk.typed());
        // Only webhooks are sent one: no server is.
        if kind == "ConversionReview" {
            continue;
        }
        let typed = typed.unwrap_or_else(|| panic!("{api_version} {kind} has no schema"));
        (value["apiVersion"], value["kind"]) = (json!("apiVersion"), json!("kind"));
        compare(typed, &value, "", &format!("{api_version} {kind}"), &mut problems);
    }
    assert_eq!(problems, Vec::<String>::new());
}

/// A message as its fields by number, whatever their order: the parts of one message joined, and without zeros.
#[derive(Debug, PartialEq)]
enum Tree {
    Number(u64),
    Bytes(Vec<u8>),
    Fields(BTreeMap<u64, Vec<Tree>>),
}

fn tree(message: &Message, bytes: &[u8]) -> Tree {
    let mut singles: BTreeMap<u64, Vec<u8>> = BTreeMap::new();
    let mut fields: BTreeMap<u64, Vec<Tree>> = BTreeMap::new();
    for (number, wire) in Fields(bytes).map(|read| read.expect("a field")) {
        let field = message.field(number).expect("a known field");
        match (wire, field.ty, field.shape) {
            (Wire::Number(0), ..) | (Wire::Bytes([]), ..) => {}
            (Wire::Number(value), ..) => fields.entry(number).or_default().push(Tree::Number(value)),
            (Wire::Bytes(part), FieldType::Message(_), Shape::One) => {
                singles.entry(number).or_default().extend(part);
            }
            (Wire::Bytes(entry), ty, Shape::Map) => {
                let mut parts = Fields(entry).map(|read| read.expect("a field").1);
                let (Some(Wire::Bytes(key)), Some(Wire::Bytes(value))) = (parts.next(), parts.next()) else {
                    panic!("an entry of {}", field.name);
                };
                let entry = [Tree::Bytes(key.to_vec()), value_tree(ty, value)];
                fields.entry(number).or_default().extend(entry);
            }
            (Wire::Bytes(value), ty, _) => fields.entry(number).or_default().push(value_tree(ty, value)),
        }
    }
    for (number, bytes) in singles {
        let Some(FieldType::Message(id)) = message.field(number).map(|field| field.ty) else { continue };
        fields.insert(number, vec![tree(table::message(id), &bytes)]);
    }
    Tree::Fields(fields)
}

fn value_tree(ty: FieldType, bytes: &[u8]) -> Tree {
    match ty {
        FieldType::Message(id) => tree(table::message(id), bytes),
        FieldType::Text | FieldType::Bytes | FieldType::Raw => Tree::Bytes(bytes.to_vec()),
        _ => plain_tree(bytes),
    }
}

/// Of a type that is no message of the table.
fn plain_tree(bytes: &[u8]) -> Tree {
    let mut fields: BTreeMap<u64, Vec<Tree>> = BTreeMap::new();
    for (number, wire) in Fields(bytes).map(|read| read.expect("a field")) {
        match wire {
            Wire::Number(0) | Wire::Bytes([]) => {}
            Wire::Number(value) => fields.entry(number).or_default().push(Tree::Number(value)),
            Wire::Bytes(value) => fields.entry(number).or_default().push(Tree::Bytes(value.to_vec())),
        }
    }
    Tree::Fields(fields)
}

#[test]
fn every_field_of_every_kind_is_written_as_the_stock_library_does() {
    for stock in stock_objects() {
        let (api_version, kind, message) = envelope(&stock).expect("an enveloped message");
        let json = to_value(&stock).expect("a message of the stock library").to_string();
        let mut ours = BytesMut::new();
        let form = Form::of(api_version, kind).expect("a known kind");
        form.write(json.as_bytes(), &mut ours).expect("it can be written");
        let (our_version, our_kind, written) = envelope(&ours).expect("an enveloped message");
        assert_eq!((our_version, our_kind), (api_version, kind));
        let table = message_of(api_version, kind).expect("a known kind");
        assert!(tree(table, written) == tree(table, message), "{api_version} {kind}: {json}");
    }
}

/// `name` is the field that the value is in.
fn compare(typed: Typed<'_>, value: &Value, name: &str, path: &str, problems: &mut Vec<String>) {
    match typed.ty {
        Type::Struct(id) => {
            let Some(members) = value.as_object() else { return problems.push(format!("{path} is {value}")) };
            // A struct within itself was left out of the objects: it would never end.
            let is_recursive = ["JSONSchemaProps", "CompositePodGroupTemplate"]
                .iter()
                .any(|name| typed.schemas.struct_(id).name.ends_with(name));
            for field in &typed.schemas.struct_(id).fields {
                match members.get(field.name.as_str()) {
                    Some(member) if is_recursive && member.is_null() => {}
                    Some(member) => {
                        let path = format!("{path}.{}", field.name);
                        compare(typed.with(field.ty), member, &field.name, &path, problems);
                    }
                    None if is_recursive => {}
                    // Objects within objects do not say what they are.
                    None if !name.is_empty() && matches!(field.name.as_str(), "apiVersion" | "kind") => {}
                    None => problems.push(format!("{path} lacks {}", field.name)),
                }
            }
            for unknown in members.keys().filter(|key| typed.field(key).is_none()) {
                problems.push(format!("{path} has {unknown}"));
            }
        }
        Type::List(id) => match value.as_array().map(Vec::as_slice) {
            Some([one]) => compare(typed.with(typed.schemas.list(id).element), one, name, path, problems),
            _ => problems.push(format!("{path} is {value}")),
        },
        Type::Map(id) => match value.get("key") {
            Some(one) => compare(typed.with(typed.schemas.map(id).element), one, name, path, problems),
            None => problems.push(format!("{path} is {value}")),
        },
        Type::Any => {}
        Type::Scalar(scalar) => {
            let is_right = match scalar {
                Scalar::String | Scalar::IntOrString => value == name,
                Scalar::Bool => value == &json!(true),
                Scalar::Int32 | Scalar::Int64 => value.is_i64(),
                Scalar::Double => value == &json!(1.5),
                Scalar::Bytes => value.is_string(),
                Scalar::Time => value == "2026-01-02T03:04:05Z",
                Scalar::MicroTime => value == "2026-01-02T03:04:05.678901Z",
                Scalar::Quantity => value == "7",
            };
            if !is_right {
                problems.push(format!("{path} is {value}"));
            }
        }
    }
}

#[test]
fn a_config_map_as_kubectl_sends_it() {
    let body = b"k8s\0\x0a\x0f\x0a\x02v1\x12\x09ConfigMap\x12\x1b\x0a\x11\x0a\x01a\x12\x00\x1a\x00\x22\x00\x2a\x00\x32\x00\x38\
        \x00\x42\x00\x12\x06\x0a\x01x\x12\x01y\x1a\x00\x22\x00";
    let expect = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "a" }, "data": { "x": "y" },
    });
    assert_eq!(to_value(body).expect("a message"), expect);
}

#[test]
fn zeros_that_say_something_and_lengths_of_any_size_are_written() {
    let large = "x".repeat(70_000);
    let object = json!({
        "apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": { "name": "a", "annotations": { "empty": "", "large": large, "medium": "y".repeat(127) } },
        "spec": { "replicas": 0, "paused": true, "strategy": { "rollingUpdate": { "maxSurge": "10%", "maxUnavailable": 0 } } },
    });
    let mut out = BytesMut::from("before");
    let form = Form::of("apps/v1", "Deployment").expect("a known kind");
    form.write(object.to_string().as_bytes(), &mut out).expect("it can be written");
    assert_eq!(to_value(&out[6..]), Ok(object));
    assert!(form.write(br#"{"spec":{"replicas":"two"}}"#, &mut out).is_err());
    assert!(!out.ends_with(b"two"), "nothing is left of what cannot be written");
}

#[test]
fn a_map_entry_without_a_value_is_the_zero_of_its_type() {
    let definition = |schema: Value| {
        json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": { "labels": { "a": null } },
            "spec": { "versions": [{ "schema": { "openAPIV3Schema": schema } }] },
        })
    };
    let sent = definition(json!({ "dependencies": { "a": null }, "properties": { "a": null } }));
    let mut out = BytesMut::new();
    let form = Form::of("apiextensions.k8s.io/v1", "CustomResourceDefinition").expect("a known kind");
    form.write(sent.to_string().as_bytes(), &mut out).expect("it can be written");
    let mut expected = definition(json!({ "dependencies": { "a": null }, "properties": { "a": {} } }));
    expected["metadata"]["labels"]["a"] = json!("");
    assert_eq!(to_value(&out), Ok(expected));
}

#[test]
fn broken_bytes_are_refused() {
    for body in [&b""[..], b"k8s\0", b"k8s\0\x0a\xff", b"{}"] {
        assert_eq!(to_value(body), Err(ProtobufError::Envelope));
    }
    let unknown = b"k8s\0\x0a\x0b\x0a\x04a/v1\x12\x03Foo";
    let expect = ProtobufError::UnknownKind { api_version: "a/v1".into(), kind: "Foo".into() };
    assert_eq!(to_value(unknown), Err(expect));
}

/// Messages of every kind with a few bytes changed: reading gives an object or an error, and a written object reads as before.
#[test]
fn damaged_messages_are_refused_or_read_consistently() {
    let objects = stock_objects();
    let (mut refused, mut read) = (0, 0);
    for seed in 0..1_000 {
        let mut random = SmallRng::seed_from_u64(seed);
        let mut bytes = objects[seed as usize % objects.len()].clone();
        for _ in 0..random.random_range(1..4) {
            let at = random.random_range(0..bytes.len());
            bytes[at] = [0, 0x7f, 0x80, 0xff, random.random()][random.random_range(0..5)];
        }
        let Ok(value) = to_value(&bytes) else {
            refused += 1;
            continue;
        };
        read += 1;
        let (api_version, kind, _) = envelope(&bytes).expect("it was read");
        let form = Form::of(api_version, kind).expect("it was read");
        let rewritten = |value: &Value| {
            let mut out = BytesMut::new();
            form.write(value.to_string().as_bytes(), &mut out).and_then(|()| to_value(&out))
        };
        // The first round drops nulls. It fails for what decoding refuses too, such as a time before the year 0.
        if let Ok(once) = rewritten(&value) {
            assert_eq!(rewritten(&once), Ok(once), "seed {seed}");
        }
    }
    assert!(refused > 100 && read > 100, "{refused} refused, {read} read");
}

#[test]
fn a_bare_object_is_the_content_of_its_envelope() {
    let form = Form::of("v1", "Pod").unwrap();
    // The lengths take one, two and three bytes.
    for length in [1, 200, 20_000] {
        let json = json!({ "metadata": { "name": "n".repeat(length) } }).to_string();
        let mut whole = BytesMut::new();
        form.write(json.as_bytes(), &mut whole).unwrap();
        assert_eq!(form.bare(json.as_bytes()).unwrap(), envelope(&whole).unwrap().2);
    }
}

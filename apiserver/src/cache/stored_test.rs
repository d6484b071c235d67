//! Objects that a stock kube-apiserver has stored, and how they are read.

use std::fmt::Write as _;
use std::sync::Arc;

use balsa_kinds::kinds::{self, Kind};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use expect_test::expect_file;

use super::ApiObject;

const STORE: &str = include_str!("testdata/stock_store.txt");

fn kind_of(key: &str) -> &'static Kind {
    let is_prefix = |kind: &&Arc<Kind>| {
        kind.prefix().is_some_and(|prefix| key.starts_with(&format!("/registry/{prefix}/")))
    };
    kinds::all().iter().find(is_prefix).expect("the key of a kind").stored()
}

#[test]
fn what_a_stock_server_stored_is_read() {
    let mut read = String::from("# What is made of stock_store.txt; UPDATE_EXPECT=1 rewrites it.\n");
    for (key, value) in STORE.lines().filter_map(|line| line.split_once(' ')).filter(|row| row.0 != "#") {
        let bytes = STANDARD.decode(value).expect("base64").into();
        let object = ApiObject::decode(kind_of(key), bytes, 7).expect(key);
        assert!(key.ends_with(object.key().as_str()), "{key}");
        writeln!(read, "{}", String::from_utf8_lossy(&object.json())).expect("writing to a string");
    }
    expect_file!["testdata/stock_store_read.txt"].assert_eq(&read);
}

#[test]
fn what_this_server_stored_stays_as_it_is() {
    let stored = r#"{"apiVersion":"v1","kind":"Secret","metadata":{"name":"a"},"unknown":0}"#;
    let object = ApiObject::decode(kind_of("/registry/secrets/a/a"), stored.into(), 7).expect("an object");
    assert!(object.is_stored_as(stored.as_ref()));
}

#[test]
fn what_cannot_be_read_is_an_error_that_says_why() {
    let rows: [(&[u8], &str); 6] = [
        (
            b"k8s:enc:aescbc:v1:key1:xyz",
            "it is encrypted, and no provider in --encryption-provider-config can read it",
        ),
        (b"k8s\0\x0a\xff", "it is no enveloped protobuf message"),
        (b"k8s\0\x0a\x0b\x0a\x04a/v1\x12\x03Foo", "no message is known for a/v1 Foo"),
        (
            b"k8s\0\x0a\x0f\x0a\x02v1\x12\x09ConfigMap",
            "it is a v1 ConfigMap, which this server does not read",
        ),
        (b"", "it is neither JSON nor protobuf: EOF while parsing a value at line 1 column 0"),
        (br#"{"apiVersion":"v2","kind":"Secret"}"#, "it is a v2 Secret, which this server does not read"),
    ];
    for (bytes, why) in rows {
        let read = ApiObject::decode(kind_of("/registry/secrets/a/a"), Bytes::from_static(bytes), 7);
        assert_eq!(read.expect_err(why).to_string(), why);
    }
}

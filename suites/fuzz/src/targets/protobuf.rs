//! Reads a Kubernetes object in protobuf. Once it has been written back, writing and reading it again changes nothing.

use std::io::Read;

use balsa_schema::protobuf::{Form, to_value};
use bytes::BytesMut;
use serde_json::Value;

pub(super) fn check(input: &[u8]) {
    let Ok(object) = to_value(input) else { return };
    let text = |name| object[name].as_str().expect("a read object has its type");
    let form = Form::of(text("apiVersion"), text("kind")).expect("a kind that is read can be written");
    let rewritten = |object: &Value| {
        let mut bytes = BytesMut::new();
        form.write(object.to_string().as_bytes(), &mut bytes).and_then(|()| to_value(&bytes))
    };
    // The first round drops nulls. It fails for values that the API server refuses, such as a time before the year 0.
    if let Ok(once) = rewritten(&object) {
        assert_eq!(rewritten(&once), Ok(once));
    }
}

/// One object of each kind with every field set, as kube-apiserver encodes it. Each follows its length.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let packed = include_bytes!("../../../../apiserver/schema/src/protobuf/testdata/every_field.gz");
    let mut bytes = Vec::new();
    flate2::read::GzDecoder::new(&packed[..]).read_to_end(&mut bytes).expect("a gzip file");
    let (mut rest, mut objects) = (bytes.as_slice(), Vec::new());
    while let Some((length, tail)) = rest.split_first_chunk() {
        let (object, tail) = tail.split_at(u32::from_be_bytes(*length) as usize);
        objects.push(object.to_vec());
        rest = tail;
    }
    objects
}

//! Decodes a D-Bus message. It is the same after it is encoded and decoded again, and its header gives its length.

use balsa_nodeagent::dbus_message::{Message, PREFIX_BYTES, Value};

pub(super) fn check(input: &[u8]) {
    assert!(Message::length(input).is_none_or(|length| length >= PREFIX_BYTES));
    let Some(message) = Message::decode(input) else { return };
    let bytes = message.encode();
    assert_eq!(Message::length(&bytes), Some(bytes.len()));
    assert_eq!(Message::decode(&bytes), Some(message));
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let values = [
        Value::Bool(true),
        Value::Int32(-1),
        Value::Handle(0),
        "text".into(),
        Value::Variant(Value::Uint64(5).into()),
    ];
    values.map(|value| Message::call("a.b", "a.b.C", "D", vec![value, Value::Uint32(1)]).encode()).into()
}

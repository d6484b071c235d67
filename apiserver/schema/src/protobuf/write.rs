//! JSON to the message that stands for it, while it is read: no tree is built.
//!
//! A message has its length before it, which is known only afterwards: a byte is kept for it, and more room is made where that is
//! too little. Members come in the order of the JSON, and those of an inlined message each in a part of their own: decoders
//! join the parts of a message.

use std::fmt;

use bytes::{BufMut, BytesMut};
use jiff::Timestamp;
use serde::de::{
    DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Unexpected, Visitor,
};
use serde_json::value::RawValue;

use super::table::{self, Field, Member, Message, Shape, Type};
use crate::go_base64;

/// Appends the message of a JSON object. After an error the output is to be thrown away.
pub(super) fn message(message: &'static Message, json: &[u8], out: &mut BytesMut) -> serde_json::Result<()> {
    let mut reader = serde_json::Deserializer::from_slice(json);
    Members { message, out }.deserialize(&mut reader)
}

const VARINT: u32 = 0;
const FIXED64: u32 = 1;
const DELIMITED: u32 = 2;

fn put_varint(out: &mut BytesMut, mut number: u64) {
    while number >= 0x80 {
        out.put_u8(number as u8 | 0x80);
        number >>= 7;
    }
    out.put_u8(number as u8);
}

fn put_tag(out: &mut BytesMut, number: u32, wire_type: u32) {
    put_varint(out, u64::from(number << 3 | wire_type));
}

fn put_number(out: &mut BytesMut, field: u32, number: u64) {
    put_tag(out, field, VARINT);
    put_varint(out, number);
}

pub(super) fn put_bytes(out: &mut BytesMut, field: u32, bytes: &[u8]) {
    put_head(out, field, bytes.len());
    out.put_slice(bytes);
}

/// What precedes so many bytes of a field.
pub(super) fn put_head(out: &mut BytesMut, field: u32, length: usize) {
    put_tag(out, field, DELIMITED);
    put_varint(out, length as u64);
}

/// Begins a message in a field; the result is for [`close`].
pub(super) fn open(out: &mut BytesMut, field: u32) -> usize {
    put_tag(out, field, DELIMITED);
    out.put_u8(0);
    out.len()
}

/// Writes the length of what stands behind `start`.
pub(super) fn close(out: &mut BytesMut, start: usize) {
    let length = out.len() - start;
    let more = varint_len(length) - 1;
    if more > 0 {
        out.put_bytes(0, more);
        out.copy_within(start..start + length, start + more);
    }
    let mut rest = length;
    for byte in &mut out[start - 1..start + more] {
        *byte = rest as u8 & 0x7f | 0x80;
        rest >>= 7;
    }
    out[start - 1 + more] &= 0x7f;
}

fn varint_len(number: usize) -> usize {
    let bits = usize::BITS - (number | 1).leading_zeros();
    bits.div_ceil(7) as usize
}

/// The members of an object, or the elements of a list type, as the fields of a message.
struct Members<'o> {
    message: &'static Message,
    out: &'o mut BytesMut,
}

impl<'de> DeserializeSeed<'de> for Members<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, reader: D) -> Result<(), D::Error> {
        reader.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Members<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the members of a {}", self.message.name)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(member) = map.next_key_seed(Name(self.message))? {
            match member {
                // What says the kind of an object is in the envelope.
                None => drop(map.next_value::<IgnoredAny>()?),
                Some(member) => map.next_value_seed(FieldOf { member, out: self.out })?,
            }
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        let items = self.message.fields.first().filter(|_| self.message.is_list);
        let items = items.ok_or_else(|| A::Error::invalid_type(Unexpected::Seq, &self))?;
        while list.next_element_seed(ValueOf { ty: items.ty, number: items.number, out: self.out })?.is_some()
        {
        }
        Ok(())
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        Ok(())
    }
}

struct Name(&'static Message);

impl<'de> DeserializeSeed<'de> for Name {
    type Value = Option<&'static Member>;

    fn deserialize<D: Deserializer<'de>>(self, reader: D) -> Result<Self::Value, D::Error> {
        reader.deserialize_str(self)
    }
}

impl Visitor<'_> for Name {
    type Value = Option<&'static Member>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a name")
    }

    fn visit_str<E: Error>(self, name: &str) -> Result<Self::Value, E> {
        Ok(self.0.member(name))
    }
}

/// A field with all its values.
struct FieldOf<'o> {
    member: &'static Member,
    out: &'o mut BytesMut,
}

impl<'de> DeserializeSeed<'de> for FieldOf<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, reader: D) -> Result<(), D::Error> {
        let FieldOf { member, out } = self;
        let field = &member.field;
        let around: Vec<usize> = member.within.iter().map(|number| open(out, *number)).collect();
        match field.shape {
            Shape::One => ValueOf { ty: field.ty, number: field.number, out }.deserialize(reader)?,
            Shape::List | Shape::Map => reader.deserialize_any(Many { field, out })?,
        }
        around.into_iter().rev().for_each(|start| close(out, start));
        Ok(())
    }
}

/// The elements of a list or the entries of a map.
struct Many<'o> {
    field: &'static Field,
    out: &'o mut BytesMut,
}

impl<'de> Visitor<'de> for Many<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the values of {}", self.field.name)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        let Many { field, out } = self;
        while list.next_element_seed(ValueOf { ty: field.ty, number: field.number, out })?.is_some() {}
        Ok(())
    }

    /// An entry is a message `{ key = 1, value = 2 }`.
    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let Many { field, out } = self;
        loop {
            let entry = out.len();
            let start = open(out, field.number);
            if map.next_key_seed(Key(out))?.is_none() {
                out.truncate(entry);
                return Ok(());
            }
            map.next_value_seed(ValueOf { ty: field.ty, number: 2, out })?;
            close(out, start);
        }
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        Ok(())
    }
}

/// The key of a map's entry.
struct Key<'o>(&'o mut BytesMut);

impl<'de> DeserializeSeed<'de> for Key<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, reader: D) -> Result<(), D::Error> {
        reader.deserialize_str(self)
    }
}

impl Visitor<'_> for Key<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a key")
    }

    fn visit_str<E: Error>(self, key: &str) -> Result<(), E> {
        put_bytes(self.0, 1, key.as_bytes());
        Ok(())
    }
}

/// One value in the field `number`; nothing for null.
struct ValueOf<'o> {
    ty: Type,
    number: u32,
    out: &'o mut BytesMut,
}

impl<'de> DeserializeSeed<'de> for ValueOf<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, reader: D) -> Result<(), D::Error> {
        if self.ty != Type::Raw {
            return reader.deserialize_any(self);
        }
        let raw = <&RawValue as serde::Deserialize>::deserialize(reader)?.get();
        if raw != "null" {
            self.nested(|out| put_bytes(out, 1, raw.as_bytes()));
        }
        Ok(())
    }
}

impl ValueOf<'_> {
    /// A message in the place of the value.
    fn nested(self, write: impl FnOnce(&mut BytesMut)) {
        let start = open(self.out, self.number);
        write(self.out);
        close(self.out, start);
    }

    fn try_nested<E>(self, write: impl FnOnce(&mut BytesMut) -> Result<(), E>) -> Result<(), E> {
        let start = open(self.out, self.number);
        write(self.out)?;
        close(self.out, start);
        Ok(())
    }

    /// `{ seconds = 1, nanos = 2 }`
    fn time<E: Error>(self, text: &str, is_exact: bool) -> Result<(), E> {
        let time: Timestamp = text.parse().map_err(E::custom)?;
        // Before 1970 too, the nanoseconds count forward from the second.
        let nanoseconds = time.subsec_nanosecond().rem_euclid(1_000_000_000);
        let seconds = time.as_second() - i64::from(time.subsec_nanosecond() < 0);
        self.nested(|out| {
            put_number(out, 1, seconds as u64);
            if is_exact && nanoseconds != 0 {
                put_number(out, 2, nanoseconds as u64);
            }
        });
        Ok(())
    }

    fn integer<E: Error>(self, number: i64) -> Result<(), E> {
        match self.ty {
            Type::Int => put_number(self.out, self.number, number as u64),
            Type::Double => return self.visit_f64(number as f64),
            Type::IntOrString => self.nested(|out| put_number(out, 2, number as u64)),
            _ => return Err(E::invalid_type(Unexpected::Signed(number), &self)),
        }
        Ok(())
    }
}

impl<'de> Visitor<'de> for ValueOf<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a value of type {:?}", self.ty)
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_bool<E: Error>(self, flag: bool) -> Result<(), E> {
        match self.ty {
            Type::Bool => put_number(self.out, self.number, u64::from(flag)),
            Type::SchemaOrBool => self.nested(|out| put_number(out, 1, u64::from(flag))),
            _ => return Err(E::invalid_type(Unexpected::Bool(flag), &self)),
        }
        Ok(())
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<(), E> {
        self.integer(number)
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<(), E> {
        match i64::try_from(number) {
            Ok(number) => self.integer(number),
            Err(_) => self.visit_f64(number as f64),
        }
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<(), E> {
        if self.ty != Type::Double {
            return Err(E::invalid_type(Unexpected::Float(number), &self));
        }
        put_tag(self.out, self.number, FIXED64);
        self.out.put_f64_le(number);
        Ok(())
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        match self.ty {
            Type::Text => put_bytes(self.out, self.number, text.as_bytes()),
            Type::Bytes => {
                put_bytes(self.out, self.number, &go_base64::decode(text).map_err(E::custom)?);
            }
            Type::Quantity => self.nested(|out| put_bytes(out, 1, text.as_bytes())),
            Type::Time => return self.time(text, false),
            Type::MicroTime => return self.time(text, true),
            Type::IntOrString => self.nested(|out| {
                put_number(out, 1, 1);
                put_bytes(out, 3, text.as_bytes());
            }),
            _ => return Err(E::invalid_type(Unexpected::Str(text), &self)),
        }
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<(), A::Error> {
        let schema_field = match self.ty {
            Type::Message(id) => {
                return self.try_nested(|out| Members { message: table::message(id), out }.visit_map(map));
            }
            Type::SchemaOrBool => 2,
            Type::SchemaOrList | Type::SchemaOrStrings => 1,
            _ => return Err(A::Error::invalid_type(Unexpected::Map, &self)),
        };
        let allows = self.ty == Type::SchemaOrBool;
        self.try_nested(|out| {
            if allows {
                put_number(out, 1, 1);
            }
            let start = open(out, schema_field);
            Members { message: table::schema(), out }.visit_map(map)?;
            close(out, start);
            Ok(())
        })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        let element = match self.ty {
            Type::Message(id) => {
                return self.try_nested(|out| Members { message: table::message(id), out }.visit_seq(list));
            }
            Type::SchemaOrList => Type::Message(table::schema_id()),
            Type::SchemaOrStrings => Type::Text,
            _ => return Err(A::Error::invalid_type(Unexpected::Seq, &self)),
        };
        self.try_nested(|out| {
            while list.next_element_seed(ValueOf { ty: element, number: 2, out })?.is_some() {}
            Ok(())
        })
    }
}

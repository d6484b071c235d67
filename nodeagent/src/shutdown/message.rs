//! D-Bus messages with arguments of basic types, which is all that logind's calls need. Pure.
//!
//! Source: D-Bus specification, "Message Protocol". Peers on this machine write in its byte order, so only that is read.

use std::collections::BTreeMap;

/// Kinds of messages.
pub const CALL: u8 = 1;
pub const RETURN: u8 = 2;
pub const SIGNAL: u8 = 4;

/// Codes of header fields.
pub const PATH: u8 = 1;
pub const INTERFACE: u8 = 2;
pub const MEMBER: u8 = 3;
pub const REPLY_SERIAL: u8 = 5;
pub const DESTINATION: u8 = 6;
const SIGNATURE: u8 = 8;
pub const UNIX_FDS: u8 = 9;

/// The fixed part of a header, with the length of its fields.
pub const PREFIX_BYTES: usize = 16;
const ORDER: u8 = if cfg!(target_endian = "little") { b'l' } else { b'B' };

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Value {
    Bool(bool),
    Int32(i32),
    Uint32(u32),
    Uint64(u64),
    /// A position among the file descriptors of the message.
    Handle(u32),
    Text(String),
    Path(String),
    Signature(String),
    Variant(Box<Value>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    pub kind: u8,
    pub serial: u32,
    pub fields: BTreeMap<u8, Value>,
    pub body: Vec<Value>,
}

struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl Message {
    /// A call to the main object of `service`, whose path spells the service's name.
    pub fn call(service: &str, interface: &str, member: &str, body: Vec<Value>) -> Self {
        let path = Value::Path(format!("/{}", service.replace('.', "/")));
        let fields = [
            (PATH, path),
            (INTERFACE, interface.into()),
            (MEMBER, member.into()),
            (DESTINATION, service.into()),
        ];
        Self { kind: CALL, serial: 0, fields: fields.into(), body }
    }

    pub fn encode(&self) -> Vec<u8> {
        let (mut fields, mut body) = (Vec::new(), Vec::new());
        self.body.iter().for_each(|value| value.write(&mut body));
        let signature = Value::Signature(self.body.iter().map(Value::code).collect());
        for (code, value) in self.fields.clone().into_iter().chain([(SIGNATURE, signature)]) {
            put(&mut fields, 8, &[code]);
            Value::Variant(value.into()).write(&mut fields);
        }
        let mut bytes = vec![ORDER, self.kind, 0, 1];
        bytes.extend([body.len() as u32, self.serial, fields.len() as u32].map(u32::to_ne_bytes).concat());
        bytes.extend(fields);
        put(&mut bytes, 8, &body);
        bytes
    }

    /// The length of the whole message, from its first [`PREFIX_BYTES`].
    pub fn length(prefix: &[u8]) -> Option<usize> {
        let number = |at| Reader { bytes: prefix, at }.number().map(u64::from);
        let length = PREFIX_BYTES as u64 + number(12)?.next_multiple_of(8) + number(4)?;
        usize::try_from(length).ok().filter(|_| prefix[0] == ORDER)
    }

    /// `None` also for a message with other types.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let mut reader = Reader { bytes, at: 8 };
        let (serial, length, mut fields) = (reader.number()?, reader.number()?, BTreeMap::new());
        while reader.at - PREFIX_BYTES < length as usize {
            fields.insert(reader.take(8, 1)?[0], reader.variant()?);
        }
        reader.take(8, 0)?;
        let body = match fields.remove(&SIGNATURE) {
            Some(Value::Signature(codes)) => {
                codes.bytes().map(|code| reader.value(code)).collect::<Option<_>>()?
            }
            Some(_) | None => Vec::new(),
        };
        Some(Self { kind: bytes[1], serial, fields, body })
    }
}

impl Value {
    fn code(&self) -> char {
        match self {
            Self::Bool(_) => 'b',
            Self::Int32(_) => 'i',
            Self::Uint32(_) => 'u',
            Self::Uint64(_) => 't',
            Self::Handle(_) => 'h',
            Self::Text(_) => 's',
            Self::Path(_) => 'o',
            Self::Signature(_) => 'g',
            Self::Variant(_) => 'v',
        }
    }

    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Self::Bool(value) => put(out, 4, &u32::from(*value).to_ne_bytes()),
            Self::Int32(value) => put(out, 4, &value.to_ne_bytes()),
            Self::Uint32(value) | Self::Handle(value) => put(out, 4, &value.to_ne_bytes()),
            Self::Uint64(value) => put(out, 8, &value.to_ne_bytes()),
            Self::Text(text) | Self::Path(text) => {
                put(out, 4, &[&(text.len() as u32).to_ne_bytes(), text.as_bytes(), &[0]].concat())
            }
            Self::Signature(text) => put(out, 1, &[&[text.len() as u8], text.as_bytes(), &[0]].concat()),
            Self::Variant(value) => {
                Self::Signature(value.code().into()).write(out);
                value.write(out);
            }
        }
    }
}

fn put(out: &mut Vec<u8>, alignment: usize, bytes: &[u8]) {
    out.resize(out.len().next_multiple_of(alignment), 0);
    out.extend(bytes);
}

impl<'a> Reader<'a> {
    fn take(&mut self, alignment: usize, length: usize) -> Option<&'a [u8]> {
        let start = self.at.next_multiple_of(alignment);
        self.at = start.checked_add(length)?;
        self.bytes.get(start..self.at)
    }

    fn number(&mut self) -> Option<u32> {
        self.take(4, 4)?.try_into().ok().map(u32::from_ne_bytes)
    }

    fn text(&mut self, code: u8) -> Option<String> {
        let length = if code == b'g' { self.take(1, 1)?[0].into() } else { self.number()? };
        let text = self.take(1, length as usize)?;
        self.take(1, 1).and_then(|_| String::from_utf8(text.to_vec()).ok())
    }

    /// Nested variants are refused, which bounds the recursion.
    fn variant(&mut self) -> Option<Value> {
        match self.take(1, 3)? {
            [1, code, 0] if *code != b'v' => self.value(*code),
            _ => None,
        }
    }

    fn value(&mut self, code: u8) -> Option<Value> {
        Some(match code {
            b'b' => Value::Bool(self.number()? != 0),
            b'i' => Value::Int32(self.number()?.cast_signed()),
            b'u' => Value::Uint32(self.number()?),
            b't' => Value::Uint64(u64::from_ne_bytes(self.take(8, 8)?.try_into().ok()?)),
            b'h' => Value::Handle(self.number()?),
            b's' => Value::Text(self.text(code)?),
            b'o' => Value::Path(self.text(code)?),
            b'g' => Value::Signature(self.text(code)?),
            b'v' => Value::Variant(self.variant()?.into()),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    fn any_value(rng: &mut StdRng, may_nest: bool) -> Value {
        let text: String = (0..rng.random_range(0..20)).map(|_| rng.random::<char>()).collect();
        match rng.random_range(0..8 + u8::from(may_nest)) {
            0 => Value::Bool(rng.random()),
            1 => Value::Int32(rng.random()),
            2 => Value::Uint32(rng.random()),
            3 => Value::Uint64(rng.random()),
            4 => Value::Handle(rng.random()),
            5 => Value::Text(text),
            6 => Value::Path(text),
            7 => Value::Signature(text),
            _ => Value::Variant(any_value(rng, false).into()),
        }
    }

    fn any_message(rng: &mut StdRng) -> Message {
        let mut fields: BTreeMap<u8, Value> =
            (0..rng.random_range(0..6)).map(|_| (rng.random_range(1..12), any_value(rng, false))).collect();
        fields.remove(&SIGNATURE);
        let body = (0..rng.random_range(0..6)).map(|_| any_value(rng, true)).collect();
        Message { kind: rng.random(), serial: rng.random(), fields, body }
    }

    #[test]
    fn any_message_is_read_back_and_no_prefix_of_it_is() {
        for seed in 0..300 {
            let message = any_message(&mut StdRng::seed_from_u64(seed));
            let bytes = message.encode();
            assert_eq!(Message::length(&bytes[..PREFIX_BYTES]), Some(bytes.len()), "seed {seed}");
            assert_eq!(Message::decode(&bytes), Some(message), "seed {seed}");
            assert!((0..bytes.len()).all(|end| Message::decode(&bytes[..end]).is_none()), "seed {seed}");
        }
    }

    #[test]
    fn damaged_bytes_are_refused_or_give_a_message_that_is_stable() {
        let mut accepted = 0;
        for seed in 0..5000 {
            let rng = &mut StdRng::seed_from_u64(seed);
            let mut bytes = any_message(rng).encode();
            for _ in 0..rng.random_range(1..5) {
                let at = rng.random_range(0..bytes.len());
                match rng.random_range(0..4) {
                    0 => bytes[at] = rng.random(),
                    1 => bytes[at] = [0, 0xff, b'v', b'g', b's'][rng.random_range(0..5)],
                    2 => bytes.insert(at, rng.random()),
                    _ => drop(bytes.remove(at)),
                }
            }
            let parsed = std::panic::catch_unwind(|| (Message::length(&bytes), Message::decode(&bytes)));
            let (length, message) = parsed.unwrap_or_else(|_| panic!("seed {seed}"));
            assert!(length.is_none_or(|length| length >= PREFIX_BYTES), "seed {seed}");
            if let Some(message) = message {
                accepted += 1;
                assert_eq!(Message::decode(&message.encode()), Some(message), "seed {seed}");
            }
        }
        assert!((500..4500).contains(&accepted), "{accepted} were accepted, so one outcome is hardly tested");
    }

    #[test]
    fn a_message_is_read_back_only_when_it_is_whole() {
        let message =
            Message::call("a.b", "a.b.C", "D", vec!["x".into(), Value::Variant(Value::Uint64(7).into())]);
        let bytes = message.encode();
        assert_eq!((Message::length(&bytes), Message::decode(&bytes)), (Some(bytes.len()), Some(message)));
        assert!((0..bytes.len()).all(|end| Message::decode(&bytes[..end]).is_none()));
    }
}

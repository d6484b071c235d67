//! Writes JSON objects as Go does: fields keep their order, and `omitempty` fields are left out when they are zero.

use serde::Serialize;

/// The fields written so far, without the braces.
#[derive(Default)]
pub(super) struct Object(String);

impl Object {
    pub(super) fn field(self, name: &'static str, value: impl Serialize) -> Self {
        self.encoded(name, &serde_json::to_string(&value).expect("numbers, texts and lists serialize"))
    }

    pub(super) fn omit_empty<T: Serialize + Default + PartialEq>(self, name: &'static str, value: T) -> Self {
        if value == T::default() { self } else { self.field(name, value) }
    }

    /// `None` is left out.
    pub(super) fn object(self, name: &'static str, object: impl Into<Option<Object>>) -> Self {
        match object.into() {
            Some(object) => self.encoded(name, &object.finish()),
            None => self,
        }
    }

    /// An empty list is left out.
    pub(super) fn objects(self, name: &'static str, objects: impl ExactSizeIterator<Item = Object>) -> Self {
        if objects.len() == 0 { self } else { self.encoded(name, &array(objects)) }
    }

    /// Neither `name` nor `json` is escaped.
    pub(super) fn encoded(mut self, name: &'static str, json: &str) -> Self {
        let comma = if self.0.is_empty() { "" } else { "," };
        self.0.extend([comma, "\"", name, "\":", json]);
        self
    }

    pub(super) fn finish(self) -> String {
        ["{", &self.0, "}"].concat()
    }
}

pub(super) fn array(objects: impl Iterator<Item = Object>) -> String {
    let items = objects.map(Object::finish).collect::<Vec<_>>().join(",");
    ["[", &items, "]"].concat()
}

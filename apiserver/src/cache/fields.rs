//! The selectable fields of a cached object. An Event has a dozen, so their values share one allocation.

use std::sync::Arc;

use smol_str::SmolStr;

/// No UTF-8 text has this byte.
const SEPARATOR: u8 = 0xff;

#[derive(Debug, Clone)]
pub(super) struct Fields {
    names: Arc<[SmolStr]>,
    values: Box<[u8]>,
}

impl Fields {
    pub fn new(fields: impl Iterator<Item = (SmolStr, String)>) -> Self {
        let (names, values): (Vec<_>, Vec<_>) =
            fields.map(|(name, value)| (name, value.into_bytes())).unzip();
        Self { names: names.into(), values: values.join(&SEPARATOR).into() }
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        let at = self.names.iter().position(|known| known == name)?;
        str::from_utf8(self.values.split(|byte| *byte == SEPARATOR).nth(at)?).ok()
    }

    pub fn share_names(&mut self, other: &Self) {
        if self.names == other.names {
            self.names = other.names.clone();
        }
    }
}

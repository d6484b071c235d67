//! Tells apart clusters that were founded with equal flags, and therefore have equal ids.

use std::fmt;

/// The log entry that brought cluster version 3. A snapshot file does not carry it, so a restored cluster gets its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Lineage {
    /// Counted from 1, as in the state.
    pub log_index: u64,
    pub unix_ms: i64,
}

impl Lineage {
    pub(crate) fn parse(text: &str) -> Option<Lineage> {
        let (log_index, unix_ms) = text.split_once('@')?;
        Some(Lineage { log_index: log_index.parse().ok()?, unix_ms: unix_ms.parse().ok()? })
    }
}

/// This form is stored, and crosses versions.
impl fmt::Display for Lineage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.log_index, self.unix_ms)
    }
}

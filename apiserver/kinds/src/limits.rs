//! Bounds the work of validation and the size of warnings.

pub use balsa_schema::limits::*;

/// Steps of validating one custom resource against its schema, counted like those of a pattern: about two seconds of one core.
/// The largest body has 1.5 million values of 32 steps each.
pub(crate) const SCHEMA_STEPS: u64 = 200_000_000;
/// Steps of that validation which may run on an async thread: about a millisecond.
pub(crate) const INLINE_SCHEMA_STEPS: u64 = 100_000;
/// What the defaults of a schema may add to one object, which is more than can be stored. Each item of a list can get a copy.
pub(crate) const DEFAULTED_BYTES: usize = REQUEST_BODY_BYTES;
/// Values that the JSON path of a column or a selectable field may visit in one object. Each union can multiply them.
pub(crate) const JSON_PATH_VALUES: usize = 1_000_000;
/// Warnings that one answer carries, in characters. Beyond that each is cut to [`WARNING_CHARACTERS`], and the rest is left
/// out: clients refuse answers whose headers are too large. Stock values.
pub const WARNINGS_CHARACTERS: usize = 4096;
pub const WARNING_CHARACTERS: usize = 256;
/// Warnings about the fields of one object. More would not fit into [`WARNINGS_CHARACTERS`].
pub(crate) const OBJECT_WARNINGS: usize = 64;
/// Largest object in storage: etcd refuses requests above 1.5 MiB.
pub const STORED_OBJECT_BYTES: usize = 1_572_864;
/// Annotation keys and values of one object together: keeps metadata lists cheap.
pub(crate) const ANNOTATIONS_BYTES: usize = 256 * 1024;

//! Bounds the size of objects and the work of decoding and patching them.

/// Largest request body; the stock limit (3 MiB).
pub const REQUEST_BODY_BYTES: usize = 3 * 1024 * 1024;
/// Objects and arrays inside each other: as deep as the JSON decoder reads (127), so that whatever is stored can be read
/// again, and no walk over a value uses up the stack.
pub const NESTING: usize = 127;
/// Unknown and repeated members that one body is told of; stock value.
pub const COMPLAINTS: usize = 100;
/// Bytes of a map's key in the path of an error about a custom resource: more than a label's key has.
pub const SHOWN_KEY_BYTES: usize = 512;
/// Size of a body or an object that may be decoded, merged or compared on an async thread: a few milliseconds.
pub(crate) const INLINE_OBJECT_BYTES: usize = 64 * 1024;
/// What an answer repeats of the names and values in a request: more than anybody reads.
pub const TOLD_BYTES: usize = 64 * 1024;
/// Operations of one JSON patch; stock value.
pub const PATCH_OPERATIONS: usize = 10_000;
/// All that the copies of one JSON patch add; stock value.
pub const PATCH_COPIED_BYTES: usize = 3 * 1024 * 1024;
/// List elements that one strategic merge patch merges into again because it repeats their key, as JSON and each time counted:
/// half a second of one core. Patches of kubectl repeat no key.
pub(crate) const PATCH_REMERGED_BYTES: usize = 16 * 1024 * 1024;
/// Values that one JSON patch may move to deeper places, each time counted: a tenth of a second of one core.
pub const PATCH_MOVED_VALUES: usize = 10_000_000;
/// Elements that one JSON patch may shift in lists, each time counted: ten thousand in a list as long, and half a second of
/// one core.
pub const PATCH_SHIFTED_ELEMENTS: usize = 100_000_000;

/// Places in a YAML body that are rewritten for our parser. Each one parses the body again.
pub(crate) const YAML_REPAIRS: usize = 16;

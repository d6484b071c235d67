//! The source files under test, and the names that they import by `super::`.

#[path = "../../../proto/cel/src/lib.rs"]
pub(crate) mod cel;

#[path = "../../../apiserver/schema/src/go_base64.rs"]
pub(crate) mod go_base64;
#[path = "../../../apiserver/schema/src/protobuf/mod.rs"]
pub(crate) mod protobuf;

#[path = "../../../store/src/snapshot_file/page.rs"]
pub(crate) mod page;
#[path = "../../../store/src/snapshot_file/reader.rs"]
pub(crate) mod reader;

#[path = "../../../proto/machinery/src/field_selector.rs"]
pub(crate) mod field_selector;
#[path = "../../../proto/machinery/src/selector.rs"]
pub(crate) mod selector;

#[path = "../../../nodeagent/src/shutdown/message.rs"]
pub(crate) mod dbus;

use balsa_machinery::{labels, names};
use balsa_store::snapshot_file::FileError;

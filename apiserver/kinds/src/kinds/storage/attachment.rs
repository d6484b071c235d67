//! VolumeAttachments: the wish that a driver attaches a volume to a node, and what came of it.

use balsa_machinery::names;
use serde_json::json;

use super::{class, csi, volume};
use crate::check::all_immutable;
use crate::kinds::cursor::{Cursor, judge};
use crate::kinds::{Hooks, lifecycle};
use crate::walk::set;

/// Stock's bound for the message of an error.
const MESSAGE_BYTES: usize = 1024;

pub(in crate::kinds) const HOOKS: Hooks = Hooks {
    prepare_create: |object| set(object, "status", json!({"attached": false})),
    prepare_status: lifecycle::keep_metadata,
    validate: |object| judge(object, |object| spec(object.at("spec"))),
    validate_update: |new, old| all_immutable(new, old, &["/spec"]),
    validate_status: |new, _| judge(new, |new| status(new.at("status"))),
    ..Hooks::NONE
};

fn spec(spec: Cursor) {
    csi::driver_name(spec.at("attacher"));
    let source = spec.at("source");
    let detail = "must specify exactly one of inlineVolumeSpec and persistentVolumeName";
    match (source.get("inlineVolumeSpec"), source.get("persistentVolumeName")) {
        (None, None) => source.missing(detail),
        (Some(_), Some(_)) => source.forbidden(detail),
        (Some(inline), None) => volume::inline_spec(inline),
        (None, Some(name)) if name.is_empty() => name.missing("must specify non empty persistentVolumeName"),
        (None, Some(_)) => {}
    }
    source.at("persistentVolumeName").if_set(|name| name.name(names::dns_subdomain));
    spec.at("nodeName").name(names::dns_subdomain);
}

fn status(status: Cursor) {
    class::bounded_map(status.at("attachmentMetadata"));
    for error in [status.at("attachError"), status.at("detachError")] {
        error.at("message").at_most_bytes(MESSAGE_BYTES);
        error.at("errorCode").within(0, i32::MAX.into());
    }
}

//! The fields that a write can come to own. Parts that the server resets, such as the status in a write to the object itself,
//! get no owner and cause no conflict.

use super::set::Set;
use crate::{Gvk, Typed};

#[derive(Clone, Copy)]
pub(super) struct Ownable {
    excluded: &'static [&'static [&'static str]],
}

/// Kinds whose status writers cannot change the metadata. The same holds for custom kinds.
const FIXED_METADATA: &[&str] = &[
    "APIService",
    "DeviceTaintRule",
    "FlowSchema",
    "PodGroup",
    "PriorityLevelConfiguration",
    "ResourceClaim",
    "ResourcePoolStatusRequest",
    "ServiceCIDR",
    "StorageVersion",
    "StorageVersionMigration",
    "ValidatingAdmissionPolicy",
    "VolumeAttachment",
];

impl Ownable {
    pub(super) fn of(kind: Gvk<'_>, ty: Typed<'_>, subresource: &str) -> Ownable {
        let has_status = ty.schemas.status_apart.unwrap_or_else(|| ty.field("status").is_some());
        let is_custom = kind.custom.is_some();
        let excluded: &[&[&str]] = match (if is_custom { "" } else { kind.kind }, subresource) {
            ("Pod", "status") => {
                &[&["spec"], &["metadata", "deletionTimestamp"], &["metadata", "ownerReferences"]]
            }
            ("Deployment", "status") => &[&["spec"], &["metadata", "labels"]],
            ("CertificateSigningRequest", "") => &[&["spec"], &["status"]],
            ("CertificateSigningRequest", "status") => &[&["spec"], &["status", "conditions"]],
            ("CertificateSigningRequest", "approval") => &[&["spec"], &["status", "certificate"]],
            (name, "status") if is_custom || FIXED_METADATA.contains(&name) => &[&["spec"], &["metadata"]],
            (_, "status") => &[&["spec"]],
            (_, "" | "finalize") if has_status => &[&["status"]],
            _ => &[],
        };
        Ownable { excluded }
    }

    pub(super) fn filter(self, set: &mut Set) {
        self.excluded.iter().for_each(|path| set.remove_below(path));
    }
}

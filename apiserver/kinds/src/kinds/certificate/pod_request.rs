//! PodCertificateRequests: a node asks a signer for a certificate for one of its pods. The spec never changes.

use balsa_machinery::names;

use super::{pod_key, pod_status, signer_name};
use crate::check::all_immutable;
use crate::kinds::cursor::{Cursor, judge};
use crate::kinds::fields::mirror;
use crate::kinds::{Hooks, lifecycle};
use crate::limits::ANNOTATIONS_BYTES;
use crate::walk::{child, set_absent};

pub(super) const SHORTEST_SECONDS: i64 = 3600;
/// The default, and the most that signers of Kubernetes grant.
const DAY_SECONDS: i64 = 86_400;
const LONGEST_SECONDS: i64 = 91 * DAY_SECONDS;
const UID_BYTES: usize = 128;

pub(in crate::kinds) const HOOKS: Hooks = Hooks {
    default: |request| {
        let spec = child(request, "spec");
        set_absent(spec, "maxExpirationSeconds", DAY_SECONDS);
        pod_key::drop_empty(spec);
    },
    prepare_status: lifecycle::keep_metadata,
    validate: |request| judge(request, |request| spec(request.at("spec"))),
    validate_update: |new, old| all_immutable(new, old, &["/spec"]),
    validate_status: pod_status::validate,
    fields: |request| {
        vec![
            mirror(request, "spec.signerName", "/spec/signerName"),
            mirror(request, "spec.podName", "/spec/podName"),
            mirror(request, "spec.nodeName", "/spec/nodeName"),
        ]
    },
    ..Hooks::NONE
};

fn spec(spec: Cursor) {
    signer_name(spec.at("signerName"));
    annotations(spec.at("unverifiedUserAnnotations"));
    for (name, uid) in
        [("podName", "podUID"), ("serviceAccountName", "serviceAccountUID"), ("nodeName", "nodeUID")]
    {
        spec.at(name).name(names::dns_subdomain);
        spec.at(uid).name(|uid| names::complain_if(uid.is_empty(), "must not be empty"));
        spec.at(uid).at_most_bytes(UID_BYTES);
    }
    let domain = spec.text_of("signerName").split('/').next().unwrap_or_default();
    let is_kubernetes = domain == "kubernetes.io" || domain.ends_with(".kubernetes.io");
    let longest = if is_kubernetes { DAY_SECONDS } else { LONGEST_SECONDS };
    let life = spec.at("maxExpirationSeconds");
    if !(SHORTEST_SECONDS..=longest).contains(&life.int()) {
        life.invalid(format!("must be in the range [{SHORTEST_SECONDS}, {longest}]"));
    }
    pod_key::validate(spec);
}

fn annotations(annotations: Cursor) {
    if annotations.entries().map(|(key, value)| key.len() + value.len()).sum::<usize>() > ANNOTATIONS_BYTES {
        return annotations.too_long(ANNOTATIONS_BYTES);
    }
    for key in annotations.entries().map(|(key, _)| key.to_lowercase()) {
        if key.contains('/') {
            annotations.name_as(&key, names::qualified);
        } else {
            annotations.invalid_as(key, r#"must be a domain-prefixed key (such as "acme.io/foo")"#);
        }
    }
}

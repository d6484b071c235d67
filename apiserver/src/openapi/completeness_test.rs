//! Nothing of `k8s-openapi` is left out by accident: every kind with a place of its own is served, or is named here.

use std::collections::BTreeSet;
use std::io::Read;

use balsa_kinds::kinds::{self, all, builtin};
use balsa_schema::Gvk;
use balsa_schema::protobuf::{self, Form};

use crate::openapi::types::KIND_TYPES;

/// Kinds that are bodies of subresources; the table has them as such.
const BODIES: &[(&str, &str)] =
    &[("authentication.k8s.io", "TokenRequest"), ("autoscaling", "Scale"), ("policy", "Eviction")];

/// Versions that a stock server of this level has switched off: alpha and beta ones.
fn is_off_by_default(version: &str) -> bool {
    version.contains("alpha") || version.contains("beta")
}

#[test]
fn every_kind_of_the_crate_is_served_or_has_a_reason_not_to_be() {
    let bodies: BTreeSet<_> = all().iter().flat_map(|kind| kind.subresources).map(|sub| sub.kind).collect();
    for kind in KIND_TYPES {
        let is_served = builtin().lookup_kind(kind.group, kind.version, kind.kind).is_some();
        let name = format!("{}/{} {}", kind.group, kind.version, kind.kind);
        if BODIES.contains(&(kind.group, kind.kind)) {
            assert!(bodies.contains(kind.kind), "no subresource takes {name}");
        } else {
            assert_eq!(is_served, !is_off_by_default(kind.version), "{name}");
        }
    }
    for kind in all() {
        let is_known = KIND_TYPES.iter().any(|known| {
            known.group == kind.group && known.version == kind.version && known.kind == kind.kind
        });
        assert!(is_known, "{} is served and has no schema", kind.kind);
    }
}

#[test]
fn every_served_kind_has_a_schema() {
    for kind in kinds::known().all() {
        assert!(Gvk::from(kind).typed().is_some(), "no schema for {} {}", kind.version, kind.kind);
    }
}

#[test]
fn every_kind_has_a_schema() {
    for kind in KIND_TYPES {
        let gvk = Gvk::new(kind.group, kind.version, kind.kind);
        let ty = gvk.typed().unwrap_or_else(|| panic!("no schema for {gvk:?}"));
        assert!(ty.field("apiVersion").is_some() && ty.field("kind").is_some(), "{gvk:?}");
    }
}

#[test]
fn every_kind_that_is_served_has_its_message() {
    for kind in kinds::known().all() {
        assert!(Form::of(&kind.api_version(), &kind.kind).is_some(), "{} {}", kind.api_version(), kind.kind);
    }
    for subresource in kinds::known().all().iter().flat_map(|kind| kind.subresources) {
        if !subresource.group.is_empty() {
            let api_version = format!("{}/{}", subresource.group, subresource.version);
            assert!(Form::of(&api_version, subresource.kind).is_some(), "{}", subresource.kind);
        }
    }
}

#[test]
fn every_served_kind_is_among_the_recorded_protobuf_messages() {
    let packed = include_bytes!("../../schema/src/protobuf/testdata/every_field.gz");
    let mut bytes = Vec::new();
    flate2::read::GzDecoder::new(&packed[..]).read_to_end(&mut bytes).expect("a gzip");
    let (mut rest, mut missing) = (bytes.as_slice(), kinds::known().all().to_vec());
    while let Some((length, tail)) = rest.split_first_chunk() {
        let (message, tail) = tail.split_at(u32::from_be_bytes(*length) as usize);
        let object = protobuf::to_value(message).expect("a message");
        missing.retain(|kind| {
            object["apiVersion"] != kind.api_version() || object["kind"] != kind.kind.as_str()
        });
        rest = tail;
    }
    assert_eq!(missing.iter().map(Gvk::from).collect::<Vec<_>>(), []);
}

//! The names that slices and claims share: of pools, attributes and binding conditions.

use std::collections::BTreeSet;

use balsa_machinery::names;

use crate::kinds::bounds::SUBDOMAIN_BYTES;
use crate::kinds::cursor::Cursor;
use crate::kinds::storage::csi::driver_name;

const IDENTIFIER_BYTES: usize = 32;
const BINDING_CONDITIONS: usize = 4;

pub(super) fn pool(name: Cursor) {
    if name.required() {
        name.at_most_bytes(SUBDOMAIN_BYTES);
        name.text().split('/').for_each(|part| name.name_as(part, names::dns_subdomain));
    }
}

/// Checks `[domain/]identifier`, the name of an attribute or a capacity, and reports at `place`.
pub(super) fn attribute(place: Cursor, name: &str) {
    let identifier = match name.split_once('/') {
        None => name,
        // Stock lets these pass.
        Some((_, rest)) if rest.contains('/') => return,
        Some((domain, identifier)) => {
            match domain {
                "" => place.invalid_as("", "the domain must not be empty"),
                _ => driver_name(place.holding(&domain.into())),
            }
            if identifier.is_empty() {
                return place.invalid_as("", "the name must not be empty");
            }
            identifier
        }
    };
    if identifier.len() > IDENTIFIER_BYTES {
        place.too_long(IDENTIFIER_BYTES);
    }
    place.name_as(identifier, names::c_identifier);
}

pub(super) fn binding_conditions(device: Cursor) {
    let (ready, failed) = ("bindingConditions", "bindingFailureConditions");
    for (own, other) in [(ready, failed), (failed, ready)] {
        let (conditions, others) = (device.at(own), device.at(other));
        conditions.list(BINDING_CONDITIONS, |condition| condition.name(names::qualified));
        conditions.set(usize::MAX, "", |_| {});
        let taken: BTreeSet<_> = others.items().filter(|_| own == failed).map(|other| other.text()).collect();
        for condition in conditions.items().filter(|condition| taken.contains(condition.text())) {
            condition.invalid(format!("{own} must not overlap with {other}"));
        }
        if conditions.is_empty() && !others.is_empty() {
            conditions.invalid(format!("{own} are required to use {other}"));
        }
    }
}

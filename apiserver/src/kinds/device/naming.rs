//! The names that slices and claims share: of pools, attributes and binding conditions.

use crate::kinds::bounds::SUBDOMAIN_BYTES;
use crate::kinds::cursor::Cursor;
use crate::kinds::names;
use crate::kinds::storage::csi::driver_name;

const IDENTIFIER_BYTES: usize = 32;
const BINDING_CONDITIONS: usize = 4;

pub(super) fn pool(name: Cursor) {
    if name.required() && name.at_most_bytes(SUBDOMAIN_BYTES) {
        name.text().split('/').for_each(|part| name.name_as(part, names::dns_subdomain));
    }
}

/// Checks `[domain/]identifier`, the name of an attribute or a capacity, and reports at `place`.
pub(super) fn attribute(place: Cursor, name: &str) {
    let identifier = match name.split_once('/') {
        None => name,
        // Stock lets these pass.
        Some((_, rest)) if rest.contains('/') => return,
        Some(("", _)) => return place.invalid_as("", "the domain must not be empty"),
        Some((_, "")) => return place.invalid_as("", "the name must not be empty"),
        Some((domain, identifier)) => {
            driver_name(place.holding(&domain.into()));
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
        conditions.set(BINDING_CONDITIONS, "", |condition| {
            condition.name(names::qualified);
            if own == failed && others.items().any(|other| other.value == condition.value) {
                condition.invalid(format!("{own} must not overlap with {other}"));
            }
        });
        if conditions.is_empty() && !others.is_empty() {
            conditions.invalid(format!("{own} are required to use {other}"));
        }
    }
}

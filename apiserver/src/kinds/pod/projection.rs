//! Validation of the volumes whose files the node writes: `secret`, `configMap`, `downwardAPI` and `projected`.

use std::collections::BTreeSet;

use super::downward;
use crate::kinds::cursor::Cursor;
use crate::kinds::names;
use crate::kinds::storage::csi::token_life;

/// Checks the keys of a Secret or ConfigMap, which the member `name` names.
pub(super) fn keys(source: Cursor, name: &str) {
    source.at(name).required();
    mode(source.at("defaultMode"));
    for item in source.at("items").items() {
        item.at("key").required();
        file(item);
    }
}

pub(super) fn downward_api(source: Cursor) {
    mode(source.at("defaultMode"));
    for item in source.at("items").items() {
        let item = source.holding(item.value);
        file(item);
        item.at("fieldRef").if_set(|field| downward::field(field, downward::FILE_FIELDS));
        match (item.has("fieldRef"), item.get("resourceFieldRef")) {
            (true, None) => {}
            (true, Some(_)) => item
                .invalid_as("resource", "fieldRef and resourceFieldRef can not be specified simultaneously"),
            (false, None) => item.missing("one of fieldRef and resourceFieldRef is required"),
            (false, Some(resource)) => {
                resource.at("containerName").required();
                downward::resource(resource);
            }
        }
    }
}

pub(super) fn projected(volume: Cursor) {
    mode(volume.at("defaultMode"));
    let mut paths = BTreeSet::new();
    for source in volume.at("sources").items() {
        source.at("secret").if_set(|secret| keys(secret, "name"));
        source.at("configMap").if_set(|map| keys(map, "name"));
        source.at("downwardAPI").if_set(downward_api);
        if let Some(token) = source.get("serviceAccountToken") {
            token_life(token.at("expirationSeconds"));
            volume.holding(token.value).at("path").required_name(names::projected_path);
        }
        for (kind, part) in source.entries() {
            for path in part.at("items").items().map(|item| item.text_of("path")) {
                if !path.is_empty() && !paths.insert(path.to_owned()) {
                    let shown = if kind == "downwardAPI" { path } else { part.text_of("name") };
                    // The name is cut to its bound, since each error repeats it.
                    volume.invalid_as(format!("{shown:.253}"), "conflicting duplicate paths");
                }
            }
        }
        if source.entries().filter(|(_, part)| part.is_set()).count() > 1 {
            source.forbidden("may not specify more than 1 volume type per source");
        }
    }
}

fn file(item: Cursor) {
    item.at("path").required_name(names::projected_path);
    mode(item.at("mode"));
}

fn mode(mode: Cursor) {
    if !(0..=0o777).contains(&mode.int()) {
        mode.invalid("must be a number between 0 and 0777 (octal), both inclusive");
    }
}

//! Validation of the volumes whose files the node writes: `secret`, `configMap`, `downwardAPI` and `projected`.

use std::collections::BTreeSet;

use balsa_machinery::names;

use super::downward;
use crate::kinds::cursor::Cursor;
use crate::kinds::storage::csi::token_life;
use crate::kinds::{certificate, selector};
use crate::metadata_rules;

const CERTIFICATE_PATHS: [&str; 3] = ["credentialBundlePath", "keyPath", "certificateChainPath"];
const HOUR_SECONDS: i64 = 3600;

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
            (false, Some(resource)) => downward::resource_of_file(resource),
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
        source.at("clusterTrustBundle").if_set(trust_bundle);
        source.at("podCertificate").if_set(pod_certificate);
        let own_paths = CERTIFICATE_PATHS.map(|member| source.value["podCertificate"][member].as_str());
        for path in
            own_paths.into_iter().chain([source.value["clusterTrustBundle"]["path"].as_str()]).flatten()
        {
            if !paths.insert(path.to_owned()) {
                volume.invalid_as(path, "conflicting duplicate paths");
            }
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

fn trust_bundle(bundle: Cursor) {
    let labels = bundle.at("labelSelector");
    match (bundle.get("name"), bundle.get("signerName")) {
        (None, None) => bundle.missing("either name or signerName must be specified"),
        (Some(_), Some(_)) => bundle.invalid("only one of name and signerName may be used"),
        (Some(name), None) => {
            name.required_because("must be a valid object name");
            // The name of a signer may come first, with colons for slashes.
            for why in names::dns_subdomain(name.text().rsplit(':').next().unwrap_or_default()) {
                name.invalid(format!("not a valid clustertrustbundlename: {why}"));
            }
            labels.if_set(|labels| labels.invalid("labelSelector must be unset if name is specified"));
        }
        (None, Some(signer)) => {
            certificate::signer_name(signer);
            labels.check(selector::validate);
        }
    }
    bundle.at("path").required_name(names::projected_path);
}

fn pod_certificate(source: Cursor) {
    certificate::signer_name(source.at("signerName"));
    let annotations = source.at("userAnnotations");
    annotations.check(metadata_rules::annotations);
    for (key, _) in annotations.entries().filter(|(key, _)| !key.contains('/')) {
        annotations.invalid_as(key, "must be a domain-prefixed key (such as \"acme.io/foo\")");
    }
    source.at("keyType").one_of(&["RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"]);
    let domain = source.text_of("signerName").split('/').next().unwrap_or_default();
    let days = if format!(".{domain}").ends_with(".kubernetes.io") { 1 } else { 91 };
    let (seconds, longest) = (source.at("maxExpirationSeconds"), days * 24 * HOUR_SECONDS);
    if seconds.is_set() && seconds.int() < HOUR_SECONDS {
        seconds.invalid(format!("if provided, maxExpirationSeconds must be >= {HOUR_SECONDS}"));
    } else if seconds.int() > longest {
        seconds.invalid(format!("if provided, maxExpirationSeconds must be <= {longest}"));
    }
    let paths = CERTIFICATE_PATHS.map(|member| source.at(member));
    paths.iter().for_each(|path| path.optional_name(names::projected_path));
    if paths.iter().all(Cursor::is_empty) {
        source.missing("specify at least one of credentialBundlePath, keyPath, and certificateChainPath");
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

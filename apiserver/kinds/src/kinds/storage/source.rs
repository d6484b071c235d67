//! Defaults and validation of the volume sources that both pods and PersistentVolumes have.

use std::sync::LazyLock;

use balsa_machinery::names;
use regex::Regex;

use crate::kinds::cursor::Cursor;
use crate::kinds::default_rules::Constant::*;
use crate::kinds::default_rules::Rule;

pub(in crate::kinds) const DEFAULTS: &[Rule] = &[
    Rule("hostPath", "type", Text("")),
    Rule("iscsi", "iscsiInterface", Text("default")),
    Rule("rbd", "pool", Text("rbd")),
    Rule("rbd", "user", Text("admin")),
    Rule("rbd", "keyring", Text("/etc/ceph/keyring")),
    Rule("azureDisk", "cachingMode", Text("ReadWrite")),
    Rule("azureDisk", "fsType", Text("ext4")),
    Rule("azureDisk", "readOnly", Flag(false)),
    Rule("azureDisk", "kind", Text("Shared")),
    Rule("scaleIO", "storageMode", Text("ThinProvisioned")),
    Rule("scaleIO", "fsType", Text("xfs")),
];

/// The members that each source must have.
const REQUIRED: &[(&str, &[&str])] = &[
    ("awsElasticBlockStore", &["volumeID"]),
    ("azureDisk", &["diskName", "diskURI"]),
    ("azureFile", &["secretName", "shareName"]),
    ("cephfs", &["monitors"]),
    ("cinder", &["volumeID"]),
    ("flexVolume", &["driver"]),
    ("gcePersistentDisk", &["pdName"]),
    ("glusterfs", &["endpoints", "path"]),
    ("hostPath", &["path"]),
    ("iscsi", &["targetPortal"]),
    ("nfs", &["server", "path"]),
    ("photonPersistentDisk", &["pdID"]),
    ("portworxVolume", &["volumeID"]),
    ("quobyte", &["volume"]),
    ("rbd", &["monitors", "image"]),
    ("scaleIO", &["gateway", "system", "volumeName"]),
    ("storageos", &["volumeName"]),
    ("vsphereVolume", &["volumePath"]),
];
const HOST_PATH_TYPES: &[&str] =
    &["", "BlockDevice", "CharDevice", "Directory", "DirectoryOrCreate", "File", "FileOrCreate", "Socket"];

#[derive(Clone, Copy, PartialEq)]
pub(in crate::kinds) enum Owner {
    Pod,
    PersistentVolume,
}

/// Returns the first of the space-separated `kinds` that the volume has, and refuses any further one.
pub(in crate::kinds) fn only_one(volume: Cursor, kinds: &'static str) -> Option<&'static str> {
    let mut present = kinds.split(' ').filter(|kind| !volume.value[kind].is_null());
    let first = present.next();
    if first.is_none() {
        volume.missing("must specify a volume type");
    }
    for kind in present {
        // Upstream's spelling in this error.
        let reported = match kind {
            "cephfs" => "cephFS",
            "downwardAPI" => "downwarAPI",
            other => other,
        };
        volume.at(reported).forbidden("may not specify more than 1 volume type");
    }
    first
}

pub(in crate::kinds) fn validate(volume: Cursor, kind: &str, owner: Owner) {
    let reported = if kind == "gcePersistentDisk" { "persistentDisk" } else { kind };
    let source = volume.at(reported).holding(&volume.value[kind]);
    if let Some((_, members)) = REQUIRED.iter().find(|(known, _)| *known == kind) {
        source.require_all(members);
    }
    match kind {
        "hostPath" if !source.at("path").is_empty() => {
            source.at("path").name(names::no_backsteps);
            source.at("type").one_of(HOST_PATH_TYPES);
        }
        "awsElasticBlockStore" | "gcePersistentDisk" => source.at("partition").within(1, 255),
        "nfs" => source
            .at("path")
            .name(|path| names::complain_if(!path.starts_with('/'), "must be an absolute path")),
        "glusterfs" => source.at("endpointsNamespace").if_set(|name| name.name(names::dns_label)),
        "azureFile" if source.has("secretNamespace") => source.require_all(&["secretNamespace"]),
        "azureDisk" => azure_disk(source),
        "cinder" => secret(source, owner),
        "storageos" => {
            source.at("volumeName").optional_name(names::dns_label);
            source.at("volumeNamespace").optional_name(names::dns_label);
            secret(source, owner);
        }
        "iscsi" => iscsi(source, owner),
        "fc" => fibre_channel(source),
        "flocker" => flocker(source),
        "quobyte" => quobyte(source),
        "flexVolume" => flex_options(source.at("options")),
        _ => {}
    }
}

/// An initiator gets an interface that is named after the volume and the portal.
pub(in crate::kinds) fn iscsi_interface(source: Cursor, volume_name: &str, blamed: Cursor) {
    let detail = "Total length of <volume name>:<iscsi.targetPortal> must be under 64 characters if \
                  iscsi.initiatorName is specified.";
    if source.has("initiatorName") && volume_name.len() + source.at("targetPortal").len() >= 64 {
        blamed.invalid(detail);
    }
}

fn secret(source: Cursor, owner: Owner) {
    source.at("secretRef").if_set(|secret| match owner {
        Owner::Pod => secret.require_all(&["name"]),
        Owner::PersistentVolume => secret.require_all(&["name", "namespace"]),
    });
}

fn iscsi(source: Cursor, owner: Owner) {
    if source.at("iqn").required() {
        iscsi_name(source.at("iqn"), owner);
    }
    source.at("lun").within(0, 255);
    let secret = source.at("secretRef");
    if !secret.is_set()
        && (source.at("chapAuthDiscovery").is_true() || source.at("chapAuthSession").is_true())
    {
        secret.missing("");
    }
    if secret.is_set() && owner == Owner::PersistentVolume {
        secret.at("name").required();
    }
    source.at("initiatorname").holding(&source.value["initiatorName"]).if_set(|name| iscsi_name(name, owner));
}

/// Checks the three forms of RFC 3720 and RFC 3980.
fn iscsi_name(name: Cursor, owner: Owner) {
    static FORMS: LazyLock<Regex> = LazyLock::new(|| {
        let qualified = r"iqn\.[0-9]{4}-[0-9]{2}\.[-.[:alnum:]]+:[^,;*&$|[:space:]]+$";
        Regex::new(&[qualified, "^eui.[[:alnum:]]{16}$", "^naa.[[:alnum:]]{32}$"].join("|"))
            .expect("a valid pattern")
    });
    let has_prefix = matches!(name.text().get(..3), Some("iqn" | "eui" | "naa"));
    if !has_prefix && owner == Owner::Pod {
        name.invalid("must be valid format starting with iqn, eui, or naa");
    } else if !has_prefix || !FORMS.is_match(name.text()) {
        name.invalid("must be valid format");
    }
}

fn fibre_channel(source: Cursor) {
    let (targets, lun) = (source.at("targetWWNs"), source.at("lun"));
    match (targets.is_empty(), source.at("wwids").is_empty()) {
        (true, true) => return targets.missing("must specify either targetWWNs or wwids, but not both"),
        (true, false) => return,
        (false, false) => targets.invalid("targetWWNs and wwids can not be specified simultaneously"),
        (false, true) => {}
    }
    if !lun.is_set() {
        lun.missing("lun is required if targetWWNs is specified");
    }
    lun.within(0, 255);
}

fn flocker(source: Cursor) {
    let name = source.at("datasetName");
    match (name.is_empty(), source.at("datasetUUID").is_empty()) {
        (true, true) => source.missing("one of datasetName and datasetUUID is required"),
        (false, false) => {
            source.invalid_as("resource", "datasetName and datasetUUID can not be specified simultaneously")
        }
        (true, false) | (false, true) => {}
    }
    if name.text().contains('/') {
        name.invalid("must not contain '/'");
    }
}

fn quobyte(source: Cursor) {
    let (registry, tenant) = (source.at("registry"), source.at("tenant"));
    let detail = "must be a host:port pair or multiple pairs separated by commas";
    let is_pair = |pair: &str| {
        pair.rsplit_once(':')
            .is_some_and(|(host, _)| !host.contains(':') || host.starts_with('[') && host.ends_with(']'))
    };
    if registry.is_empty() {
        registry.missing(detail);
    } else if tenant.len() > 64 {
        tenant.missing("must be a UUID and may not exceed a length of 64 characters");
    } else if !registry.text().split(',').all(is_pair) {
        registry.invalid(detail);
    }
}

fn flex_options(options: Cursor) {
    for (key, option) in options.entries() {
        let domain = format!(".{}", key.split('/').next().unwrap_or_default().to_lowercase());
        if domain.ends_with(".kubernetes.io") || domain.ends_with(".k8s.io") {
            option.invalid_as(key, "kubernetes.io and k8s.io namespaces are reserved");
        }
    }
}

fn azure_disk(source: Cursor) {
    source.at("cachingMode").optional_one_of(&["None", "ReadOnly", "ReadWrite"]);
    source.at("kind").optional_one_of(&["Dedicated", "Managed", "Shared"]);
    let managed =
        "/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}";
    let (prefix, form) = match source.text_of("kind") {
        "Managed" => ("/subscriptions/", managed),
        _ => ("https://", "https://{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd"),
    };
    if !source.text_of("diskURI").starts_with(prefix) {
        source.at("diskURI").one_of(&[form]);
    }
}

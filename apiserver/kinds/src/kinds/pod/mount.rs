//! Validation of how containers use volumes: `volumeMounts` and `volumeDevices`.

use std::collections::BTreeSet;

use balsa_machinery::names;
use balsa_schema::error::FieldError;

use super::container;
use super::volume::Volumes;
use crate::kinds::cursor::Cursor;

/// One of the two lists of a container, and the member of its items that holds the path.
type Uses = (&'static str, &'static str);

const MOUNTS: Uses = ("volumeMounts", "mountPath");
const DEVICES: Uses = ("volumeDevices", "devicePath");

/// `volumes` has the valid volumes of the pod by their names.
pub(super) fn validate(spec: Cursor, volumes: &Volumes) {
    container::visit(spec, |container| {
        names_and_paths(container, [MOUNTS, DEVICES], volumes);
        names_and_paths(container, [DEVICES, MOUNTS], volumes);
        mount_options(container);
        devices(container, volumes);
    });
}

/// Each use names a volume and a path of its own, and the other list has neither.
fn names_and_paths(container: Cursor, [(list, member), (other, other_member)]: [Uses; 2], volumes: &Volumes) {
    let (uses, others) = (container.at(list), container.at(other));
    let (other_names, other_paths): (BTreeSet<_>, BTreeSet<_>) =
        others.items().map(|item| (item.text_of("name"), item.text_of(other_member))).unzip();
    let mut seen = BTreeSet::new();
    for item in uses.items() {
        let (name, path) = (item.at("name"), item.at(member));
        name.required();
        if !volumes.contains_key(name.text()) {
            name.report(FieldError::not_found(name.path(), name.text()));
        }
        path.required();
        if !seen.insert(item.text_of(member)) {
            path.invalid("must be unique");
        }
        if other_names.contains(name.text()) {
            name.invalid(format!("must not already exist in {other}"));
        }
        if other_paths.contains(path.text()) {
            path.invalid(format!("must not already exist as a path in {other}"));
        }
    }
}

fn mount_options(container: Cursor) {
    let mounts = container.at("volumeMounts");
    for mount in mounts.items() {
        if !mount.at("subPath").is_empty() && !mount.at("subPathExpr").is_empty() {
            mount.at("subPathExpr").invalid("subPathExpr and subPath are mutually exclusive");
        }
        // Stock reports the rest without the index of the mount.
        let mount = mounts.holding(mount.value);
        mount.at("subPath").optional_name(names::descending_path);
        mount.at("subPathExpr").optional_name(names::descending_path);
        let (propagation, recursive) = (mount.at("mountPropagation"), mount.at("recursiveReadOnly"));
        propagation.optional_one_of(&["Bidirectional", "HostToContainer", "None"]);
        if propagation.text() == "Bidirectional" && !container.at("securityContext.privileged").is_true() {
            propagation
                .forbidden("Bidirectional mount propagation is available only to privileged containers");
        }
        recursive.optional_one_of(&["Disabled", "Enabled", "IfPossible"]);
        let is_recursive = matches!(recursive.text(), "Enabled" | "IfPossible");
        if is_recursive && !mount.at("readOnly").is_true() {
            recursive.forbidden("may only be specified when readOnly is true");
        }
        if is_recursive && propagation.is_set() && propagation.text() != "None" {
            recursive.forbidden("may only be specified when mountPropagation is None or not specified");
        }
    }
}

fn devices(container: Cursor, volumes: &Volumes) {
    let (devices, mut seen) = (container.at("volumeDevices"), BTreeSet::new());
    for device in devices.items() {
        let (name, path) = (device.at("name"), device.at("devicePath"));
        if !name.is_empty() && !seen.insert(device.text_of("name")) {
            name.invalid("must be unique");
        }
        if volumes
            .get(name.text())
            .is_some_and(|volume| volume["persistentVolumeClaim"].is_null() && volume["ephemeral"].is_null())
        {
            name.invalid(
                "can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode",
            );
        }
        if !names::no_backsteps(path.text()).is_empty() {
            path.invalid("can not contain backsteps ('..')");
        }
    }
}

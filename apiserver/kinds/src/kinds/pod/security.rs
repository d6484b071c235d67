//! Validation of the `securityContext` of pods and containers, and of the namespaces that a pod shares with its host.

use balsa_machinery::names;

use super::{container, windows};
use crate::kinds::cursor::Cursor;

pub(super) const PROFILE_TYPES: &[&str] = &["Localhost", "RuntimeDefault", "Unconfined"];
pub(super) const LARGEST_ID: i64 = i32::MAX as i64;
/// The longest path of Linux, without its final zero.
const APP_ARMOR_NAME_BYTES: usize = 4095;

/// Checks the context of the pod and those of all its containers.
pub(super) fn validate(spec: Cursor) {
    let has_host_users = spec.value["hostUsers"] != false;
    container::visit(spec, |container| {
        container.at("securityContext").if_set(|context| of_container(context, has_host_users))
    });
    of_pod(spec);
    if !has_host_users {
        user_namespace(spec);
    }
    windows::validate(spec);
}

fn of_pod(spec: Cursor) {
    let context = spec.at("securityContext");
    context.at("fsGroup").within(0, LARGEST_ID);
    shared_fields(context);
    context.at("supplementalGroups").items().for_each(|group| group.within(0, LARGEST_ID));
    if spec.at("hostPID").is_true() && spec.at("shareProcessNamespace").is_true() {
        context
            .at("shareProcessNamespace")
            .invalid_as(true, "ShareProcessNamespace and HostPID cannot both be enabled");
    }
    context.at("fsGroupChangePolicy").optional_one_of(&["Always", "OnRootMismatch"]);
    context.at("supplementalGroupsPolicy").optional_one_of(&["Merge", "Strict"]);
    context.at("seLinuxChangePolicy").optional_one_of(&["MountOption", "Recursive"]);
}

fn of_container(context: Cursor, has_host_users: bool) {
    shared_fields(context);
    let proc_mount = context.at("procMount");
    proc_mount.optional_one_of(&["Default", "Unmasked"]);
    if has_host_users && proc_mount.text() == "Unmasked" {
        proc_mount.invalid("`hostUsers` must be false to use `Unmasked`");
    }
    if context.value["allowPrivilegeEscalation"] != false {
        return;
    }
    if context.at("privileged").is_true() {
        context.invalid("cannot set `allowPrivilegeEscalation` to false and `privileged` to true");
    }
    if context.at("capabilities.add").items().any(|added| added.text() == "CAP_SYS_ADMIN") {
        context
            .invalid("cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` CAP_SYS_ADMIN");
    }
}

fn shared_fields(context: Cursor) {
    context.at("runAsUser").within(0, LARGEST_ID);
    context.at("runAsGroup").within(0, LARGEST_ID);
    context.at("seccompProfile").if_set(seccomp);
    context.at("windowsOptions").if_set(windows::options);
    context.at("appArmorProfile").if_set(app_armor);
}

fn seccomp(profile: Cursor) {
    let (kind, file) = (profile.at("type"), profile.at("localhostProfile"));
    if kind.required_because("type is required when seccompProfile is set") {
        kind.one_of(PROFILE_TYPES);
    }
    match (kind.text(), file.is_set()) {
        ("Localhost", true) => file.name(names::descending_path),
        ("Localhost", false) => file.missing("must be set when seccomp type is Localhost"),
        (_, true) => file.holding(profile.value).invalid("can only be set when seccomp type is Localhost"),
        (_, false) => {}
    }
}

pub(super) fn app_armor(profile: Cursor) {
    let (kind, name) = (profile.at("type"), profile.at("localhostProfile"));
    match kind.text() {
        "" => kind.missing("type is required when appArmorProfile is set"),
        "Localhost" => {
            name.required_because("must be set when AppArmor type is Localhost");
            if name.text().trim() != name.text() {
                name.invalid("must not be padded with whitespace");
            }
            name.at_most_bytes(APP_ARMOR_NAME_BYTES);
        }
        "RuntimeDefault" | "Unconfined" if name.is_set() => {
            name.invalid("can only be set when AppArmor type is Localhost")
        }
        _ => kind.one_of(PROFILE_TYPES),
    }
}

fn user_namespace(spec: Cursor) {
    let detail = "when `hostUsers` is false";
    for (field, reported) in [("hostNetwork", "hostNetwork"), ("hostPID", "HostPID"), ("hostIPC", "HostIPC")]
    {
        if spec.at(field).is_true() {
            spec.at(reported).forbidden(detail);
        }
    }
    container::visit(spec, |container| container.forbid_all(&["volumeDevices"], detail));
}

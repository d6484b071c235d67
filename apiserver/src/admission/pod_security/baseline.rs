//! Baseline: no known way from the pod to its node.

use balsa_kinds::walk::{entries, flag, int, items, text};
use serde_json::Value;

use super::checks::Violation;
use super::pod::{Found, Pod, containers, forbid, plural, quoted};

pub(super) fn app_armor(pod: &Pod<'_>) -> Option<Violation> {
    const CONTAINER: &str = "container.apparmor.security.beta.kubernetes.io/";
    let mut values = Found::new();
    let setters = pod.setters("appArmorProfile", |profile| {
        let kind = text(profile, "/type");
        let is_bad = !matches!(kind, "RuntimeDefault" | "Localhost");
        if is_bad {
            values.insert(kind);
        }
        is_bad
    });
    let is_allowed =
        |value: &str| value.is_empty() || value == "runtime/default" || value.starts_with("localhost/");
    let mut annotations: Vec<String> = annotations(pod)
        .filter(|(key, value)| key.starts_with(CONTAINER) && !is_allowed(value))
        .map(|(key, value)| format!("{key}={value:?}"))
        .collect();
    annotations.sort();
    let mut setters: Vec<String> = setters.into_iter().collect();
    if !annotations.is_empty() {
        setters.push(plural("annotation", annotations.len()));
    }
    if setters.is_empty() {
        return None;
    }
    let values: Vec<&str> = values.into_iter().chain(annotations.iter().map(String::as_str)).collect();
    let detail =
        format!("{} must not set AppArmor profile type to {}", setters.join(" and "), quoted(&values));
    forbid(plural("forbidden AppArmor profile", values.len()), detail)
}

fn annotations<'v>(pod: &Pod<'v>) -> impl Iterator<Item = (&'v str, &'v str)> {
    entries(pod.metadata, "/annotations")
        .map(|(key, value)| (key.as_str(), value.as_str().unwrap_or_default()))
}

/// Capabilities that container runtimes grant by default.
const CAPABILITIES: &[&str] = &[
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];

pub(super) fn capabilities(pod: &Pod<'_>) -> Option<Violation> {
    let (names, added) = adding(pod, CAPABILITIES)?;
    forbid("non-default capabilities", must_not_add(&names, &added))
}

/// Containers that add capabilities beyond the allowed ones, and these.
pub(super) fn adding<'v>(pod: &Pod<'v>, allowed: &[&str]) -> Option<(Vec<&'v str>, Found<'v>)> {
    let mut added = Found::new();
    let names = pod.containers_where(|container| {
        let capabilities = items(container, "/securityContext/capabilities/add").iter();
        let before = capabilities.filter_map(Value::as_str).filter(|name| !allowed.contains(name));
        before.map(|name| added.insert(name)).count() > 0
    });
    (!names.is_empty()).then_some((names, added))
}

pub(super) fn must_not_add(names: &[&str], added: &Found<'_>) -> String {
    format!("{} must not include {} in securityContext.capabilities.add", containers(names), quoted(added))
}

pub(super) fn host_namespaces(pod: &Pod<'_>) -> Option<Violation> {
    let fields = ["hostNetwork", "hostPID", "hostIPC"].into_iter();
    let shared: Vec<String> = fields
        .filter(|field| flag(pod.spec, &format!("/{field}")))
        .map(|field| format!("{field}=true"))
        .collect();
    if shared.is_empty() { None } else { forbid("host namespaces", shared.join(", ")) }
}

pub(super) fn host_path_volumes(pod: &Pod<'_>) -> Option<Violation> {
    let volumes = pod.volumes().iter().filter(|volume| volume.get("hostPath").is_some());
    let names: Vec<&str> = volumes.map(|volume| text(volume, "/name")).collect();
    if names.is_empty() {
        return None;
    }
    forbid("hostPath volumes", format!("{} {}", plural("volume", names.len()), quoted(&names)))
}

pub(super) fn host_ports(pod: &Pod<'_>) -> Option<Violation> {
    let mut ports = std::collections::BTreeSet::new();
    let names = pod.containers_where(|container| {
        let taken = items(container, "/ports").iter().filter_map(|port| int(port, "/hostPort"));
        taken.filter(|port| *port != 0).map(|port| ports.insert(port.to_string())).count() > 0
    });
    if names.is_empty() {
        return None;
    }
    let uses = if names.len() == 1 { "uses" } else { "use" };
    let listed: Vec<&str> = ports.iter().map(String::as_str).collect();
    let detail =
        format!("{} {uses} {} {}", containers(&names), plural("hostPort", ports.len()), listed.join(", "));
    forbid("hostPort", detail)
}

/// The kubelet connects to that host from the node's own network.
pub(super) fn probe_hosts(pod: &Pod<'_>) -> Option<Violation> {
    const HANDLERS: &[&str] =
        &["livenessProbe", "readinessProbe", "startupProbe", "lifecycle/postStart", "lifecycle/preStop"];
    let mut hosts = Found::new();
    let names = pod.containers_where(|container| {
        let actions = HANDLERS.iter().flat_map(|handler| {
            ["httpGet", "tcpSocket"].map(|action| text(container, &format!("/{handler}/{action}/host")))
        });
        actions.filter(|host| !host.is_empty()).map(|host| hosts.insert(host)).count() > 0
    });
    if names.is_empty() {
        return None;
    }
    let names: Vec<&str> = names.into_iter().collect::<Found<'_>>().into_iter().collect();
    let uses = if names.len() == 1 { "uses" } else { "use" };
    let what = plural("probe or lifecycle host", hosts.len());
    forbid("probe or lifecycle host", format!("{} {uses} {what} {}", containers(&names), quoted(&hosts)))
}

pub(super) fn privileged(pod: &Pod<'_>) -> Option<Violation> {
    let names = pod.containers_where(|container| flag(container, "/securityContext/privileged"));
    if names.is_empty() {
        return None;
    }
    forbid("privileged", format!("{} must not set securityContext.privileged=true", containers(&names)))
}

pub(super) fn proc_mount(pod: &Pod<'_>) -> Option<Violation> {
    let mut kinds = Found::new();
    let names = pod.containers_where(|container| {
        let kind = container.pointer("/securityContext/procMount").and_then(Value::as_str);
        kind.filter(|kind| *kind != "Default").map(|kind| kinds.insert(kind)).is_some()
    });
    if names.is_empty() {
        return None;
    }
    let detail =
        format!("{} must not set securityContext.procMount to {}", containers(&names), quoted(&kinds));
    forbid("procMount", detail)
}

pub(super) fn proc_mount_outside_user_namespace(pod: &Pod<'_>) -> Option<Violation> {
    if pod.has_user_namespace() { None } else { proc_mount(pod) }
}

pub(super) fn selinux_1_0(pod: &Pod<'_>) -> Option<Violation> {
    selinux(pod, &["", "container_t", "container_init_t", "container_kvm_t"])
}

pub(super) fn selinux_1_31(pod: &Pod<'_>) -> Option<Violation> {
    selinux(pod, &["", "container_t", "container_init_t", "container_kvm_t", "container_engine_t"])
}

fn selinux(pod: &Pod<'_>, allowed: &[&str]) -> Option<Violation> {
    let mut types = Found::new();
    let (mut sets_user, mut sets_role) = (false, false);
    let setters = pod.setters("seLinuxOptions", |options| {
        let kind = text(options, "/type");
        let (user, role) = (!text(options, "/user").is_empty(), !text(options, "/role").is_empty());
        let is_type_bad = !allowed.contains(&kind);
        if is_type_bad {
            types.insert(kind);
        }
        sets_user |= user;
        sets_role |= role;
        is_type_bad || user || role
    })?;
    let mut found = Vec::new();
    if !types.is_empty() {
        found.push(format!("{} {}", plural("type", types.len()), quoted(&types)));
    }
    found.extend(sets_user.then(|| "user may not be set".to_owned()));
    found.extend(sets_role.then(|| "role may not be set".to_owned()));
    let detail = format!("{setters} set forbidden securityContext.seLinuxOptions: {}", found.join("; "));
    forbid("seLinuxOptions", detail)
}

/// Before there was a field for it.
pub(super) fn seccomp_annotations(pod: &Pod<'_>) -> Option<Violation> {
    const POD: &str = "seccomp.security.alpha.kubernetes.io/pod";
    const CONTAINER: &str = "container.seccomp.security.alpha.kubernetes.io/";
    let is_allowed = |value: &str| {
        matches!(value, "runtime/default" | "docker/default") || value.starts_with("localhost/")
    };
    let names: Found<'_> = pod.containers().map(|container| text(container, "/name")).collect();
    let concerns =
        |key: &str| key == POD || key.strip_prefix(CONTAINER).is_some_and(|name| names.contains(name));
    let mut forbidden: Vec<String> = annotations(pod)
        .filter(|(key, value)| concerns(key) && !is_allowed(value))
        .map(|(key, value)| format!("{key}={value:?}"))
        .collect();
    if forbidden.is_empty() {
        return None;
    }
    forbidden.sort();
    let detail = format!("forbidden {} {}", plural("annotation", forbidden.len()), forbidden.join(", "));
    forbid("seccompProfile", detail)
}

pub(super) fn seccomp(pod: &Pod<'_>) -> Option<Violation> {
    let mut kinds = Found::new();
    let setters = pod.setters("seccompProfile", |profile| {
        let kind = text(profile, "/type");
        !is_confined(profile) && {
            kinds.insert(kind);
            true
        }
    })?;
    let detail = format!("{setters} must not set securityContext.seccompProfile.type to {}", quoted(&kinds));
    forbid("seccompProfile", detail)
}

pub(super) fn is_confined(profile: &Value) -> bool {
    matches!(text(profile, "/type"), "RuntimeDefault" | "Localhost")
}

/// Those that concern nothing but the pod, with the version that added them.
const SYSCTLS: &[(u32, &str)] = &[
    (0, "kernel.shm_rmid_forced"),
    (0, "net.ipv4.ip_local_port_range"),
    (0, "net.ipv4.tcp_syncookies"),
    (0, "net.ipv4.ping_group_range"),
    (0, "net.ipv4.ip_unprivileged_port_start"),
    (27, "net.ipv4.ip_local_reserved_ports"),
    (29, "net.ipv4.tcp_keepalive_time"),
    (29, "net.ipv4.tcp_fin_timeout"),
    (29, "net.ipv4.tcp_keepalive_intvl"),
    (29, "net.ipv4.tcp_keepalive_probes"),
    (32, "net.ipv4.tcp_rmem"),
    (32, "net.ipv4.tcp_wmem"),
];

pub(super) fn sysctls_1_0(pod: &Pod<'_>) -> Option<Violation> {
    sysctls(pod, 0)
}

pub(super) fn sysctls_1_27(pod: &Pod<'_>) -> Option<Violation> {
    sysctls(pod, 27)
}

pub(super) fn sysctls_1_29(pod: &Pod<'_>) -> Option<Violation> {
    sysctls(pod, 29)
}

pub(super) fn sysctls_1_32(pod: &Pod<'_>) -> Option<Violation> {
    sysctls(pod, 32)
}

fn sysctls(pod: &Pod<'_>, version: u32) -> Option<Violation> {
    let is_allowed = |name: &str| SYSCTLS.iter().any(|(since, known)| *since <= version && *known == name);
    let set = items(pod.spec, "/securityContext/sysctls").iter().map(|sysctl| text(sysctl, "/name"));
    let forbidden: Vec<&str> = set.filter(|name| !is_allowed(name)).collect();
    if forbidden.is_empty() { None } else { forbid("forbidden sysctls", forbidden.join(", ")) }
}

pub(super) fn host_process(pod: &Pod<'_>) -> Option<Violation> {
    let setters = pod.setters("windowsOptions", |options| flag(options, "/hostProcess"))?;
    forbid("hostProcess", format!("{setters} must not set securityContext.windowsOptions.hostProcess=true"))
}

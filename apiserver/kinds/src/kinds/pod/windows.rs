//! Validation of `spec.os`, of the fields that only one operating system knows, and of `windowsOptions`.

use balsa_machinery::names;

use super::container;
use crate::kinds::cursor::Cursor;

const LINUX_SPEC: &[&str] = &["hostUsers", "hostPID", "hostIPC", "shareProcessNamespace"];
/// Fields of the security contexts of pods and of containers.
const LINUX_CONTEXT: &[&str] = &[
    "appArmorProfile",
    "seLinuxOptions",
    "seccompProfile",
    "fsGroup",
    "fsGroupChangePolicy",
    "sysctls",
    "capabilities",
    "readOnlyRootFilesystem",
    "privileged",
    "allowPrivilegeEscalation",
    "procMount",
    "runAsUser",
    "runAsGroup",
    "supplementalGroups",
    "supplementalGroupsPolicy",
    "seLinuxChangePolicy",
];
const HOST_PROCESS: &str = "securityContext.windowsOptions.hostProcess";
const CREDENTIAL_SPEC_BYTES: usize = 64 * 1024;

pub(super) fn validate(spec: Cursor) {
    host_processes(spec);
    let Some(os) = spec.get("os") else { return };
    let (fields, detail) = match os.text_of("name") {
        "" => return os.at("name").missing(""),
        "linux" => (&["windowsOptions"][..], "windows options cannot be set for a linux pod"),
        "windows" => (LINUX_CONTEXT, "cannot be set for a windows pod"),
        _ => return os.holding(&os.value["name"]).one_of(&["linux", "windows"]),
    };
    if os.text_of("name") == "windows" {
        spec.forbid_all(LINUX_SPEC, detail);
    }
    spec.at("securityContext").forbid_all(fields, detail);
    container::visit(spec, |container| container.at("securityContext").forbid_all(fields, detail));
}

pub(super) fn options(options: Cursor) {
    options.at("gmsaCredentialSpecName").if_set(|name| name.name(names::dns_subdomain));
    options.at("gmsaCredentialSpec").if_set(|content| match content.len() {
        0 => content.invalid("gmsaCredentialSpec cannot be an empty string"),
        1..=CREDENTIAL_SPEC_BYTES => {}
        _ => content.invalid("gmsaCredentialSpec size must be under 64 KiB"),
    });
    options.at("runAsUserName").if_set(|name| name.name(user_name));
}

/// The name is `USER` or `DOMAIN\USER`.
fn user_name(name: &str) -> Vec<String> {
    let whole = [
        (name.is_empty(), "be an empty string"),
        (name.contains(|c: char| c.is_ascii_control()), "contain control characters"),
        (name.matches('\\').count() > 1, "contain more than one backslash"),
    ];
    if let Some((_, why)) = whole.iter().find(|(is_wrong, _)| *is_wrong) {
        return vec![format!("runAsUserName cannot {why}")];
    }
    let (domain, user) = name.split_once('\\').unwrap_or(("", name));
    let parts = [
        (domain.len() >= 256, "Domain length must be under 256 characters"),
        (user != name && !is_domain(domain), "Domain doesn't match the NetBios nor the DNS format"),
        (user.is_empty(), "User cannot be empty"),
        (user.len() > 104, "User length must not be longer than 104 characters"),
        (
            !user.is_empty() && user.trim_matches(['.', ' ']).is_empty(),
            "User cannot contain only periods or spaces",
        ),
        (
            user.contains(|c| r#""/\:;|=,+*?<>@[]"#.contains(c)),
            r#"User cannot contain the following characters: "/\:;|=,+*?<>@[]"#,
        ),
    ];
    parts.iter().filter(|(is_wrong, _)| *is_wrong).map(|(_, why)| format!("runAsUserName's {why}")).collect()
}

fn is_domain(domain: &str) -> bool {
    let is_net_bios = (1..=15).contains(&domain.chars().count())
        && !domain.starts_with('.')
        && !domain.contains(|c| r#"/:*?"<>|"#.contains(c));
    is_net_bios || domain.to_ascii_lowercase().split('.').all(|label| names::dns_label(label).is_empty())
}

fn host_processes(spec: Cursor) {
    let of_pod = spec.at(HOST_PROCESS).value.as_bool();
    let (mut any, mut all) = (false, true);
    container::visit(spec, |container| {
        let own = container.at(HOST_PROCESS);
        if let Some(of_pod) = of_pod
            && *own.value == !of_pod
        {
            own.invalid(format!(
                "pod hostProcess value must be identical if both are specified, was {of_pod}"
            ));
        }
        let is_host_process = own.value.as_bool().or(of_pod).unwrap_or(false);
        any |= is_host_process;
        all &= is_host_process;
    });
    if any && !all {
        spec.invalid_as(
            "",
            "If pod contains any hostProcess containers then all containers must be HostProcess containers",
        );
    }
    if any && !spec.at("hostNetwork").is_true() {
        spec.at("hostNetwork")
            .invalid_as(false, "hostNetwork must be true if pod contains any hostProcess containers");
    }
}

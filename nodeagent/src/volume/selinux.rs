//! Chooses the SELinux label with which a volume is mounted, so that its files need no relabelling. Source: KEP-1710.

use std::collections::BTreeSet;
use std::path::Path;

use k8s_openapi::api::core::v1::{Pod, SELinuxOptions};

use super::Reason;
use crate::pod::facts;

/// Returns the label that the policy gives to containers' files, or `None` on a host without SELinux.
#[expect(clippy::disallowed_methods, reason = "it runs at start-up")]
pub fn file_label(root: &Path) -> Option<String> {
    let setting = |file: &str, name: &str| {
        let text = std::fs::read_to_string(root.join(file)).ok()?;
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.trim_start().strip_prefix('='))?;
        Some(value.trim().trim_matches('"').to_owned())
    };
    root.join("sys/fs/selinux/enforce").metadata().ok()?;
    setting("usr/share/containers/selinux/contexts", "file").or_else(|| {
        let policy = setting("etc/selinux/config", "SELINUXTYPE")?;
        setting(&format!("etc/selinux/{policy}/contexts/lxc_contexts"), "file")
    })
}

/// Returns `None` if the runtime must relabel: the pod asks for that, or leaves its level to the runtime.
pub fn mount_label(file_label: &str, pod: &Pod, volume: &str) -> Result<Option<String>, Reason> {
    let of_pod = facts::spec(pod).security_context.as_ref();
    if of_pod.is_some_and(|it| it.se_linux_change_policy.as_deref() == Some("Recursive")) {
        return Ok(None);
    }
    let labels: BTreeSet<_> = facts::all_containers(pod)
        .filter(|container| container.volume_mounts.iter().flatten().any(|mount| mount.name == volume))
        .map(|container| {
            let own = container.security_context.as_ref().and_then(|it| it.se_linux_options.as_ref());
            label(file_label, own.or_else(|| of_pod?.se_linux_options.as_ref())?)
        })
        .collect();
    if labels.len() > 1 {
        return Err(Reason::refused(
            "multiple SELinux labels found: give its containers the same seLinuxOptions, or set seLinuxChangePolicy to Recursive",
        ));
    }
    let label = labels.into_iter().next().flatten();
    // A quote would end the option, and let the pod add others.
    if !label.iter().flat_map(|it| it.chars()).all(|it| it.is_ascii_alphanumeric() || "_-.,:".contains(it)) {
        return Err(Reason::refused("seLinuxOptions do not form a label: give a level such as s0:c1,c2"));
    }
    Ok(label)
}

/// The role and the type in the options are those of processes, not of files.
fn label(file_label: &str, options: &SELinuxOptions) -> Option<String> {
    let [user, level] = [&options.user, &options.level].map(|it| it.as_deref().filter(|it| !it.is_empty()));
    let mut parts = file_label.split(':');
    Some([user.unwrap_or(parts.next()?), parts.next()?, parts.next()?, level?].join(":"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_policy_names_the_label_of_files() {
        let root = tempfile::tempdir().unwrap();
        for (file, text) in [
            ("etc/selinux/config", "# SELINUXTYPE=no\nSELINUXTYPE=own"),
            ("etc/selinux/own/contexts/lxc_contexts", "ro_file = \"no\"\nfile = \"u:r:t:s0\""),
            ("sys/fs/selinux/enforce", "1"),
        ] {
            assert_eq!(file_label(root.path()), None);
            std::fs::create_dir_all(root.path().join(file).parent().unwrap()).unwrap();
            std::fs::write(root.path().join(file), text).unwrap();
        }
        assert_eq!(file_label(root.path()).unwrap(), "u:r:t:s0");
    }

    #[test]
    fn all_containers_of_a_volume_need_one_valid_label() {
        let level = |level| json!({"seLinuxOptions": {"level": level, "type": "spc_t"}});
        for (of_pod, of_second, expected) in [
            (json!({}), json!({}), "Ok(None)"),
            (level("s0:c1,c2"), json!({}), "u:r:t:s0:c1,c2"),
            (level("s0:c1"), level("s0:c2"), "multiple"),
            (json!({"seLinuxChangePolicy": "Recursive"}), level("s0:c2"), "Ok(None)"),
            (level("s0\",suid"), json!({}), "do not form a label"),
        ] {
            let containers = [json!({}), of_second]
                .map(|it| json!({"securityContext": it, "volumeMounts": [{"name": "v"}]}));
            let pod = json!({"spec": {"securityContext": of_pod, "containers": containers}});
            let label = mount_label("u:r:t:s0", &serde_json::from_value(pod).unwrap(), "v");
            assert!(format!("{label:?}").contains(expected), "{label:?}");
        }
    }
}

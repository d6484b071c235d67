//! The fields that make the agent refuse an unsuitable kernel.

#![expect(clippy::disallowed_methods, reason = "its files belong to the kernel and are in memory")]

use std::path::Path;

/// The values that upstream's kubelet expects.
const SYSCTLS: [(&str, &str); 6] = [
    ("vm.overcommit_memory", "1"),
    ("vm.panic_on_oom", "0"),
    ("kernel.panic", "10"),
    ("kernel.panic_on_oops", "1"),
    ("kernel.keys.root_maxkeys", "1000000"),
    ("kernel.keys.root_maxbytes", "25000000"),
];

/// Checks a field that is true against the kernel's files below `root`.
pub fn check(field: &str, root: &Path) -> Result<(), String> {
    let read = |path: &str| std::fs::read_to_string(root.join(path)).unwrap_or_default();
    let remedy = match field {
        "failSwapOn" => (read("proc/swaps").lines().count() > 1).then(|| "run swapoff -a".to_owned()),
        "failCgroupV1" => {
            read("sys/fs/cgroup/cgroup.controllers").is_empty().then(|| "boot with cgroup v2".to_owned())
        }
        _ => {
            let wrong = SYSCTLS.iter().filter(|(name, value)| {
                read(&format!("proc/sys/{}", name.replace('.', "/"))).trim() != *value
            });
            let settings: Vec<_> = wrong.map(|(name, value)| format!("{name}={value}")).collect();
            (!settings.is_empty())
                .then(|| format!("set {} in /etc/sysctl.d and run sysctl --system", settings.join(" ")))
        }
    };
    remedy.map_or(Ok(()), |remedy| {
        Err(format!("field {field} rules this machine out: {remedy}, or set the field to false"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_wrong_sysctl_is_named() {
        let root = tempfile::tempdir().unwrap();
        for (name, value) in SYSCTLS {
            assert!(
                check("protectKernelDefaults", root.path())
                    .unwrap_err()
                    .contains(&format!("set {name}={value} "))
            );
            let path = root.path().join("proc/sys").join(name.replace('.', "/"));
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, value).unwrap();
        }
        check("protectKernelDefaults", root.path()).unwrap();
    }

    #[test]
    fn swap_and_cgroup_v1_are_refused() {
        for (field, file, bad, good) in [
            ("failSwapOn", "proc/swaps", "Filename\n/swap\n", "Filename\n"),
            ("failCgroupV1", "sys/fs/cgroup/cgroup.controllers", "", "cpu"),
        ] {
            let root = tempfile::tempdir().unwrap();
            std::fs::create_dir_all(root.path().join(file).parent().unwrap()).unwrap();
            for text in [bad, good] {
                std::fs::write(root.path().join(file), text).unwrap();
                assert_eq!(check(field, root.path()).is_ok(), text == good, "{field}");
            }
        }
    }
}

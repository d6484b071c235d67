//! Checks the cgroup controllers and kernel modules that pods need.

use std::fs::read_to_string;
use std::path::Path;

use balsa_nodeagent::cgroup::Hierarchy;

use super::{Check, Findings};

const CONTROLLERS: [&str; 3] = ["cpu", "memory", "pids"];
/// The kernel loads each of these when it is first used.
const MODULES: [&str; 8] =
    ["veth", "nf_conntrack", "nf_tables", "nft_ct", "nft_nat", "nft_masq", "nft_numgen", "overlay"];

pub fn check(findings: &mut Findings) {
    cgroups(findings);
    modules(findings);
}

fn cgroups(findings: &mut Findings) {
    let root = Path::new("/sys/fs/cgroup");
    let of_v2 = read_to_string(root.join("cgroup.controllers")).ok();
    let has = |name: &&str| match &of_v2 {
        Some(names) => names.split_whitespace().any(|known| known == *name),
        None => root.join(name).is_dir(),
    };
    let missing: Vec<_> = CONTROLLERS.into_iter().filter(|name| !has(name)).collect();
    if of_v2.is_none() && !has(&"memory") {
        let text = "no cgroups are mounted at /sys/fs/cgroup (neither v2 nor v1 with the memory controller): mount them";
        findings.error(Check::Cgroups, text);
    } else if !Hierarchy::detect().is_writable() {
        findings.warning(
            "cgroups cannot be written, so pods run without limits: mount /sys/fs/cgroup read-write",
        );
    } else {
        for name in missing {
            findings.warning(format!("the cgroup controller {name} is off, so pods that need it fail: boot with cgroup_enable={name}"));
        }
    }
}

/// A kernel without lists of modules, as in most containers, cannot be judged.
fn modules(findings: &mut Findings) {
    let release = read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let list = |name| read_to_string(Path::new("/lib/modules").join(release.trim()).join(name));
    let (Ok(built_in), Ok(loadable)) = (list("modules.builtin"), list("modules.dep")) else { return };
    let listed = built_in + &loadable;
    for module in MODULES {
        if listed.contains(&format!("/{module}.ko")) || Path::new("/sys/module").join(module).exists() {
            continue;
        }
        let remedy = format!("install all modules of kernel {}", release.trim());
        match module {
            "overlay" => findings.warning(format!(
                "without the kernel module overlay each container copies its image: {remedy}"
            )),
            _ => findings.error(Check::Modules, format!("the kernel module {module} is missing: {remedy}")),
        }
    }
}

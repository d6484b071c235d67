//! Checks the limits behind "too many open files": descriptors and inotify.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::{Check, Findings, Part, Settings};

/// The value of the systemd unit. Containers inherit it, and some programs loop over all possible descriptors.
const OPEN_FILES_MOST: u64 = 1 << 20;
/// Each client connection and each table of the store takes a descriptor.
const OPEN_FILES_ADVISED: u64 = 16_384;
/// Names in fs.inotify, and enough for 110 pods: each container and each followed log takes an instance.
const INOTIFY_ADVISED: [(&str, u64); 2] = [("max_user_instances", 512), ("max_user_watches", 65_536)];

/// Raises this process's soft limit, which is mostly 1024, as the stock components do.
pub fn raise_open_files() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.map_or(OPEN_FILES_MOST, |hard| hard.min(OPEN_FILES_MOST));
    // `check` reports a limit that stays low.
    setrlimit(Resource::Nofile, Rlimit { current: current.map(|soft| soft.max(wanted)), maximum }).ok();
}

pub fn check(settings: &Settings, findings: &mut Findings) {
    if let Some(limit) = getrlimit(Resource::Nofile).current.filter(|limit| *limit < OPEN_FILES_ADVISED) {
        findings.warning(format!(
            "only {limit} files may be open: raise it with ulimit -n {OPEN_FILES_MOST} or LimitNOFILE="
        ));
    }
    if let Err(error) = inotify::Inotify::init() {
        findings.error(
            Check::Limits,
            format!("no inotify instance is left ({error}): raise the sysctl fs.inotify.max_user_instances"),
        );
    }
    for (name, advised) in INOTIFY_ADVISED.into_iter().filter(|_| settings.runs(Part::NodeAgent)) {
        if let Some(limit) =
            number_in(&format!("/proc/sys/fs/inotify/{name}")).filter(|limit| *limit < advised)
        {
            findings.warning(format!(
                "with an inotify limit of {limit} a full node has \"too many open files\": sysctl -w fs.inotify.{name}={advised}"
            ));
        }
    }
}

fn number_in(path: &str) -> Option<u64> {
    std::fs::read_to_string(path).ok()?.trim().parse().ok()
}

//! The security features of the kernel, read once from sysfs.

#![expect(clippy::disallowed_methods, reason = "its files belong to the kernel and are in memory")]

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

pub struct Host {
    pub has_app_armor: bool,
    pub has_selinux: bool,
    /// The throttle counters of the processors are a side channel, so containers must not see them.
    pub thermal_paths: Vec<String>,
}

pub static HOST: LazyLock<Host> = LazyLock::new(|| {
    let processors = fs::read_dir("/sys/devices/system/cpu").into_iter().flatten().flatten();
    let counters = processors.map(|it| it.path().join("thermal_throttle")).filter(|it| it.exists());
    Host {
        has_app_armor: fs::read("/sys/module/apparmor/parameters/enabled")
            .is_ok_and(|it| it.starts_with(b"Y")),
        has_selinux: Path::new("/sys/fs/selinux/enforce").exists(),
        thermal_paths: counters.map(|it| it.display().to_string()).collect(),
    }
});

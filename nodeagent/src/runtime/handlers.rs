//! RuntimeClass handlers of the supervised containerd: one for each shim and each OCI runtime that is installed.

#![expect(clippy::disallowed_methods, reason = "its functions run at start-up")]

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use serde_json::{Map, Value, json};

use crate::cgroup::Driver;

/// Kata and NVIDIA's operator install their programs outside of `PATH`.
const VENDOR_FOLDERS: [&str; 2] = ["/opt/kata/bin", "/usr/local/nvidia/toolkit"];
/// Programs that runc's shim can run in the place of runc, and the names of their handlers.
const OCI_RUNTIMES: [(&str, &str); 3] =
    [("crun", "crun"), ("youki", "youki"), ("nvidia-container-runtime", "nvidia")];
const RUNC_SHIM: &str = "io.containerd.runc.v2";

pub fn search_path() -> Vec<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders = std::env::split_paths(&path).filter(|folder| folder.is_absolute());
    folders.chain(VENDOR_FOLDERS.map(PathBuf::from)).collect()
}

/// containerd's table `runtimes`. An earlier folder wins, and within a folder the newer version of a shim.
pub fn installed(folders: &[PathBuf], driver: Driver) -> Map<String, Value> {
    let runc =
        json!({ "runtime_type": RUNC_SHIM, "options": { "SystemdCgroup": driver == Driver::Systemd } });
    let mut handlers = Map::from_iter([("runc".to_owned(), runc.clone())]);
    for folder in folders {
        let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
        let mut programs: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
        programs.retain(|program| handler(program, &runc).is_some() && is_executable(program));
        programs.sort();
        for (name, table) in programs.iter().rev().filter_map(|program| handler(program, &runc)) {
            handlers.entry(name).or_insert(table);
        }
    }
    handlers
}

fn handler<'a>(program: &'a Path, runc: &Value) -> Option<(&'a str, Value)> {
    let (path, file) = (program.to_str()?, program.file_name()?.to_str()?);
    if let Some((_, name)) = OCI_RUNTIMES.iter().find(|(known, _)| *known == file) {
        let mut table = runc.clone();
        table["options"]["BinaryName"] = path.into();
        return Some((name, table));
    }
    let (name, version) = file.strip_prefix("containerd-shim-")?.rsplit_once("-v")?;
    let table = json!({
        "runtime_type": format!("io.containerd.{name}.v{}", version.parse::<u8>().ok()?),
        "runtime_path": path,
        // Otherwise a privileged container would take the host's disks into its virtual machine.
        "privileged_without_host_devices": name.starts_with("kata"),
    });
    Some((name, table))
}

fn is_executable(path: &Path) -> bool {
    path.metadata().is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn installed_programs_become_handlers() {
        let folder = tempfile::tempdir().unwrap();
        for (file, mode) in [
            ("containerd-shim", 0o755),
            ("containerd-shim-runc-v1", 0o755),
            ("containerd-shim-kata-qemu-v2", 0o755),
            ("containerd-shim-runsc-v1", 0o755),
            ("containerd-shim-spin-v2.old", 0o755),
            ("nvidia-container-runtime", 0o755),
            ("crun", 0o644),
        ] {
            std::fs::write(folder.path().join(file), "").unwrap();
            std::fs::set_permissions(folder.path().join(file), PermissionsExt::from_mode(mode)).unwrap();
        }
        let found = installed(&[folder.path().into()], Driver::Systemd);
        let mut kinds: Vec<_> =
            found.iter().map(|(name, it)| format!("{name} {}", it["runtime_type"])).collect();
        kinds.sort();
        let expected = [
            r#"kata-qemu "io.containerd.kata-qemu.v2""#,
            r#"nvidia "io.containerd.runc.v2""#,
            r#"runc "io.containerd.runc.v2""#,
            r#"runsc "io.containerd.runsc.v1""#,
        ];
        assert_eq!(kinds, expected);
        assert_eq!(found["kata-qemu"]["privileged_without_host_devices"], true);
        let program = folder.path().join("nvidia-container-runtime");
        assert_eq!(found["nvidia"]["options"], json!({ "SystemdCgroup": true, "BinaryName": program }));
    }
}

//! The file system that all images of the suite share: programs of Debian packages and of the suite, busybox for the rest.
//!
//! One layer for all is unpacked once on each node. It is made of packages that are unpacked and not installed, so nothing
//! on this machine changes, and no script of theirs runs.

use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use balsa_lab::process::{output, run};
use balsa_lab::upstream::module;

use super::suite::Suite;

/// What specs run in containers beyond busybox, and files that they read.
const PACKAGES: [&str; 17] = [
    "base-files",
    "bash",
    "bind9-dnsutils",
    "busybox-static",
    "conntrack",
    "curl",
    "dnsmasq-base",
    "etcd-server",
    "iperf",
    "iproute2",
    "libc-bin",
    "libsmartcols1",
    "netcat-openbsd",
    "nginx",
    "socat",
    "stress",
    // The wget of Debian's busybox crashes when a spec passes `-T`.
    "wget",
];

/// Come along with the packages above; nothing in a container needs them.
const UNUSED: [&str; 3] = ["usr/share/doc", "usr/share/locale", "usr/share/man"];

/// The suite's programs: where images have them, and which mode they need.
const PROGRAMS: [(&str, &str, u32); 7] = [
    ("csi", "hostpathplugin", 0o755),
    ("regression-issue-74839", "regression-issue-74839", 0o755),
    ("agnhost", "agnhost", 0o755),
    ("resource-consumer", "consumer", 0o755),
    ("consume-cpu", "consume-cpu/consume-cpu", 0o755),
    ("sample-apiserver", "sample-apiserver", 0o755),
    // Tells whether it may become root.
    ("nonewprivs", "usr/local/bin/nnp", 0o4755),
];

/// Links from where images have a program to where Debian does. The shell is bash and not busybox's, which drops
/// variables whose names are no identifiers, and specs look for those.
const LINKS: [(&str, &str); 6] = [
    ("bin/sh", "bash"),
    ("bin/nc", "nc.openbsd"),
    ("usr/local/bin/etcd", "/usr/bin/etcd"),
    ("agnhost-2", "agnhost"),
    ("etc/nginx/sites-enabled/default", "../sites-available/default"),
    ("var/www/html", "/usr/share/nginx/html"),
];

/// What the packages' scripts would have written.
const FILES: [(&str, &str); 4] = [
    (
        "etc/passwd",
        "root:x:0:0:root:/root:/bin/sh\nwww-data:x:33:33:www-data:/var/www:/bin/false\n\
         nobody:x:65534:65534:nobody:/:/bin/false\n",
    ),
    ("etc/group", "root:x:0:\nwww-data:x:33:\nnogroup:x:65534:\n"),
    // As the wget of busybox. Specs wait for it to fail.
    ("etc/wgetrc", "tries = 1\n"),
    ("etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n"),
];

/// Specs use CoreDNS only to serve the `hosts` entries of a Corefile.
const COREDNS: &str = "#!/bin/sh\ngrep -E '^\\s*[0-9a-f.:]{3,} ' \"$2\" >/tmp/hosts\nexec dnsmasq -d --user=root --group=root --no-resolv --no-hosts --addn-hosts=/tmp/hosts\n";
const PATH: [&str; 4] = ["bin", "sbin", "usr/bin", "usr/sbin"];

/// Fills the empty folder `root`; `downloads` is for the packages.
pub fn make(suite: &Suite, root: &Path, downloads: &Path) -> Result<()> {
    unpack_packages(root, downloads)?;
    for unused in UNUSED {
        // Not there is as good.
        let _ = std::fs::remove_dir_all(root.join(unused));
    }
    for (program, place, mode) in PROGRAMS {
        let content = std::fs::read(suite.program(program)).with_context(|| format!("read {program}"))?;
        write(&root.join(place), &content, mode)?;
    }
    compile_pause(&root.join("pause"))?;
    // Busybox's nsenter starts its own shell instead of the node's. Whole packages would replace programs whose output specs compare.
    for program in ["usr/bin/nsenter", "usr/sbin/chroot", "usr/sbin/losetup"] {
        std::fs::copy(Path::new("/").join(program), root.join(program))
            .with_context(|| format!("copy /{program}"))?;
    }
    for (place, text) in FILES {
        write(&root.join(place), text.as_bytes(), 0o644)?;
    }
    // Debian's busybox lacks it, and coreutils would replace the programs whose output specs compare.
    write(
        &root.join("bin/printenv"),
        b"#!/bin/bash\n[ $# != 0 ] || exec env\n[ -v \"$1\" ] && echo \"${!1}\"\n",
        0o755,
    )?;
    write(&root.join("coredns"), COREDNS.as_bytes(), 0o755)?;
    let sources = module("Dir", "k8s.io/kubernetes")?;
    for name in ["localhost.crt", "localhost.key"] {
        let path = Path::new(&sources).join("test/images/agnhost/porter").join(name);
        let content = std::fs::read(&path).with_context(|| format!("read {}", path.display()))?;
        write(&root.join(name), &content, 0o644)?;
    }
    for (folder, mode) in [("tmp", 0o1777), ("uploads", 0o777)] {
        std::fs::create_dir_all(root.join(folder)).with_context(|| format!("create {folder}"))?;
        set_mode(&root.join(folder), mode)?;
    }
    for (place, target) in LINKS {
        link(&root.join(place), target)?;
    }
    link_applets(root)
}

/// Compiles the node agent's `pause`, which needs no libc.
fn compile_pause(place: &Path) -> Result<()> {
    let mut rustc = Command::new("rustc");
    rustc.args(["--edition=2024", "-Cpanic=abort", "-Copt-level=s", "-Crelocation-model=static"]);
    rustc.args(["-Ctarget-feature=+crt-static", "-Clink-args=-nostartfiles -nostdlib -static"]);
    run(rustc.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/../nodeagent/pause/pause.rs")).arg("-o").arg(place))?;
    set_mode(place, 0o755)
}

/// Downloads the packages with all that they depend on, as if nothing were installed.
fn unpack_packages(root: &Path, downloads: &Path) -> Result<()> {
    let installed = downloads.join("installed");
    std::fs::create_dir_all(downloads.join("partial")).context("make a folder for packages")?;
    write(&installed, b"", 0o644)?;
    run(Command::new("apt-get").args(["update", "-qq"]))?;
    let mut install = Command::new("apt-get");
    install.args(["install", "-qq", "--yes", "--download-only", "--no-install-recommends"]);
    install.arg(format!("-oDir::State::status={}", installed.display()));
    install.arg(format!("-oDir::Cache::archives={}", downloads.display()));
    output(install.args(PACKAGES))?;
    for entry in std::fs::read_dir(downloads).context("list the packages")? {
        let path = entry.context("list the packages")?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        // Perl is there for scripts that do not run.
        if name.ends_with(".deb") && !name.contains("perl") {
            run(Command::new("dpkg-deb").arg("-x").arg(&path).arg(root))?;
        }
    }
    Ok(())
}

/// A name in `/bin` for each of busybox's programs that no package has brought.
fn link_applets(root: &Path) -> Result<()> {
    let applets = output(Command::new(root.join("bin/busybox")).arg("--list"))?;
    for applet in applets.lines() {
        if PATH.iter().all(|folder| root.join(folder).join(applet).symlink_metadata().is_err()) {
            link(&root.join("bin").join(applet), "busybox")?;
        }
    }
    Ok(())
}

pub(super) fn link(place: &Path, target: &str) -> Result<()> {
    make_parent(place)?;
    symlink(target, place).with_context(|| format!("link {}", place.display()))
}

pub fn write(place: &Path, content: &[u8], mode: u32) -> Result<()> {
    make_parent(place)?;
    std::fs::write(place, content).with_context(|| format!("write {}", place.display()))?;
    set_mode(place, mode)
}

fn make_parent(place: &Path) -> Result<()> {
    let parent = place.parent().context("a place below the root")?;
    std::fs::create_dir_all(parent).with_context(|| format!("create {}", parent.display()))
}

fn set_mode(place: &Path, mode: u32) -> Result<()> {
    let mode = std::fs::Permissions::from_mode(mode);
    std::fs::set_permissions(place, mode).with_context(|| format!("set the mode of {}", place.display()))
}

//! Looks for the programs that a node runs.

use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;

use super::{Check, Findings, Settings};
use crate::host::part::Part;

/// Folders where CNI plugins are installed: Debian's packages, and everyone else.
const CNI_FOLDERS: [&str; 2] = ["/usr/lib/cni", "/opt/cni/bin"];
const CNI_PLUGINS: [&str; 5] = ["bridge", "ptp", "host-local", "portmap", "loopback"];

pub fn check(settings: &Settings, findings: &mut Findings) {
    let mut error = |text: String| findings.error(Check::Programs, text);
    let mut wanted = vec![("nft", "nftables"), ("ip", "iproute2"), ("conntrack", "conntrack")];
    match settings.runtime_socket() {
        None => wanted.extend([("containerd", "containerd"), ("ctr", "containerd"), ("runc", "runc")]),
        Some(socket) => {
            if let Err(cause) = UnixStream::connect(socket) {
                error(format!("no container runtime answers at {socket} ({cause}): start it"));
            }
        }
    }
    for (command, package) in wanted.into_iter().filter(|(command, _)| !on_path(command)) {
        error(format!("the command {command} is missing: install the package {package}"));
    }
    let is_missing =
        |plugin: &&str| !CNI_FOLDERS.iter().any(|folder| Path::new(folder).join(plugin).is_file());
    if let Some(plugin) = CNI_PLUGINS.into_iter().find(is_missing)
        && !settings.args.overrides(Part::NodeAgent, "cni-bin-dir")
    {
        let folders = CNI_FOLDERS.join(" nor ");
        error(format!(
            "the CNI plugin {plugin} is in neither {folders}: install the package containernetworking-plugins"
        ));
    }
    if on_path("nft")
        && let Err(cause) = output("nft", &["list", "chains"])
    {
        error(format!(
            "nftables do not work here ({cause}): put /usr/sbin on the PATH, and use a kernel with nf_tables"
        ));
    }
}

/// Standard output, or the first line of the complaint.
pub fn output(program: &str, arguments: &[&str]) -> Result<String, String> {
    let output = Command::new(program).args(arguments).output().map_err(|error| error.to_string())?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).lines().next().unwrap_or_default().to_owned());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn on_path(command: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    // Debian's sbin is not on everyone's PATH.
    let folders = std::env::split_paths(&path).chain(["/usr/sbin", "/sbin"].map(Into::into));
    folders.map(|folder| folder.join(command)).any(|file| file.is_file())
}

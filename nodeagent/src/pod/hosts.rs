//! The `/etc/hosts` of a pod's containers.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use k8s_openapi::api::core::v1::Pod;

use super::{dns, facts};
use crate::regular_file;

/// The file's content, without the host's entries if those cannot be read. Blocks.
pub fn content(pod: &Pod, pod_ips: &[String], domain: &str) -> String {
    compose(pod, pod_ips, domain, &of_host(pod).unwrap_or_default())
}

/// Fails if the host's entries cannot be read, so that running containers do not lose them. Blocks.
pub(crate) fn try_content(pod: &Pod, pod_ips: &[String], domain: &str) -> io::Result<String> {
    Ok(compose(pod, pod_ips, domain, &of_host(pod)?))
}

/// Pods on the host's network start from the host's file.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn of_host(pod: &Pod) -> io::Result<String> {
    if !facts::uses_host_network(pod) {
        return Ok(String::new());
    }
    match std::fs::read("/etc/hosts") {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        read => Ok(String::from_utf8_lossy(&read?).into_owned()),
    }
}

fn compose(pod: &Pod, pod_ips: &[String], domain: &str, of_host: &str) -> String {
    let mut text = match facts::uses_host_network(pod) {
        true => format!("# Kubernetes-managed hosts file (host network).\n{of_host}"),
        false => own(pod, pod_ips, domain),
    };
    let aliases = facts::spec(pod).host_aliases.as_deref().unwrap_or_default();
    if !aliases.is_empty() {
        text.push_str("\n# Entries added by HostAliases.\n");
        for alias in aliases {
            let names = alias.hostnames.as_deref().unwrap_or_default().join("\t");
            text.push_str(&format!("{}\t{names}\n", alias.ip));
        }
    }
    text
}

fn own(pod: &Pod, pod_ips: &[String], domain: &str) -> String {
    let mut text = String::from("# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost\n");
    text.push_str(
        "::1\tlocalhost ip6-localhost ip6-loopback\nfe00::0\tip6-localnet\nfe00::0\tip6-mcastprefix\n",
    );
    text.push_str("fe00::1\tip6-allnodes\nfe00::2\tip6-allrouters\n");
    let (name, full) = dns::hostname(pod, domain);
    for ip in pod_ips {
        match &full {
            Some(full) => text.push_str(&format!("{ip}\t{full}\t{name}\n")),
            None => text.push_str(&format!("{ip}\t{name}\n")),
        }
    }
    text
}

/// Written in place: containers hold the file by a bind mount, so it must stay the same inode.
pub fn write(path: &Path, content: &str) -> io::Result<()> {
    if regular_file::has_content(path, content.as_bytes()) {
        return Ok(());
    }
    // Under a strict umask, only root could resolve these names.
    regular_file::overwrite(path, content.as_bytes())?.set_permissions(Permissions::from_mode(0o644))
}

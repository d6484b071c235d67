//! Reports a pod network that was installed beside the built-in one, for `balsa status`.

use std::path::Path;

use anyhow::Result;
use balsa_base::blocking::in_place;

use crate::cluster::duty::DutyContext;
use crate::cluster::machines::folder_watch::FolderWatch;
use crate::host::part::Part;
use crate::host::presence::if_found;

const FOLDER: &str = "/etc/cni/net.d";
/// A file with one of these words in its name is ours, or comes with a container engine.
const HARMLESS: [&str; 6] = ["balsa", "containerd", "crio", "loopback", "nerdctl", "podman"];

pub async fn duty(context: DutyContext) -> Result<()> {
    let settings = &context.settings;
    let is_custom =
        ["pod-network", "cni-conf-dir"].iter().any(|flag| settings.args.overrides(Part::NodeAgent, flag));
    if !settings.has(Part::NodeAgent) || !settings.state.cluster.pod_network.is_own() || is_custom {
        return Ok(());
    }
    let mut watch = FolderWatch::new(vec![FOLDER.into()]);
    loop {
        match in_place(|| find(Path::new(FOLDER))) {
            Ok(found) => context.set_problem("foreign-cni", found.as_deref().map(problem)),
            Err(error) => tracing::warn!(%error, "cannot look for another pod network in {FOLDER}"),
        }
        watch.changed().await;
    }
}

fn problem(file: &str) -> String {
    format!(
        "{FOLDER}/{file} configures another pod network, but the built-in one is on. To switch, run balsa down on each \
         machine and start it with --pod-network external; otherwise uninstall that network and remove the file"
    )
}

#[expect(clippy::disallowed_methods, reason = "runs in `in_place`")]
fn find(folder: &Path) -> std::io::Result<Option<String>> {
    let mut names = Vec::new();
    for entry in if_found(std::fs::read_dir(folder))?.into_iter().flatten() {
        names.push(entry?.file_name().to_string_lossy().escape_debug().to_string());
    }
    names.retain(|name| matches!(name.rsplit_once('.'), Some((_, "conf" | "conflist" | "json"))));
    Ok(names.into_iter().filter(|name| !HARMLESS.iter().any(|word| name.contains(word))).min())
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_pod_network_counts() {
        let folder = tempfile::tempdir().unwrap();
        for (name, counts) in [
            ("87-podman-bridge.conflist", false),
            ("10-balsa.conflist", false),
            ("calico-kubeconfig", false),
            ("10-calico.conflist", true),
            ("05-cilium.conf", true),
        ] {
            std::fs::write(folder.path().join(name), "").unwrap();
            assert_eq!(super::find(folder.path()).unwrap().as_deref(), counts.then_some(name));
        }
    }
}

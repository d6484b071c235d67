//! Static pods: a manifest in a folder becomes a pod and a mirror; edits replace it, deletion of the mirror does not.

use anyhow::{Context, Result, ensure};
use balsa_lab::Cluster;

use super::kubectl::{RUNNING, get, get_until, kubectl, shows, until_gone};

const MIRRORS: &str = "pods -l kind=static";
const STATE: &str =
    "{.items[*].status.phase} {.items[*].metadata.ownerReferences[0].kind} {.items[*].spec.nodeName}";

pub fn manifests_become_pods(cluster: &mut Cluster) -> Result<()> {
    let manifest = cluster.data_dir().join("manifests/still.yaml");
    let write = |word: &str| std::fs::write(&manifest, pod(word)).context("write the manifest");
    write("one")?;
    let log = |word: &'static str| {
        let asked = ["logs", "still-node-1", "--ignore-errors"];
        cluster.kubectl_until(&format!("the pod says {word}"), RUNNING, &asked, |log| log.trim() == word)
    };
    shows(cluster, MIRRORS, STATE, "Running Node node-1")?;
    log("one")?;
    let uid = || get(cluster, "pod still-node-1", "{.metadata.uid}");
    let container = || get(cluster, "pod still-node-1", "{.status.containerStatuses[0].containerID}");

    // The mirror only shows the pod.
    let (mirror, before) = (uid()?, container()?);
    kubectl(cluster, "delete pod still-node-1 --wait=false")?;
    get_until(
        cluster,
        "a new mirror",
        MIRRORS,
        "{.items[*].metadata.uid} {.items[*].status.phase}",
        |output| output.split_once(' ').is_some_and(|(uid, phase)| uid != mirror && phase == "Running"),
    )?;
    ensure!(container()? == before, "deleting the mirror touched the container");

    // An edit makes another pod of the same name.
    write("two")?;
    log("two")?;
    shows(cluster, MIRRORS, STATE, "Running Node node-1")?;

    std::fs::remove_file(&manifest).context("remove the manifest")?;
    until_gone(cluster, MIRRORS)
}

fn pod(word: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: still, labels: {{kind: static}}}}, spec: {{terminationGracePeriodSeconds: 0, \
         containers: [{{name: main, image: 'balsa.local/busybox:1', command: [sh, -c, 'echo {word}; sleep 1000']}}]}}}}"
    )
}

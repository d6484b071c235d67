//! Where a pod's files are on the node; the stock layout, so that tools find them.

use std::io;
use std::path::{Path, PathBuf};

use k8s_openapi::api::core::v1::Pod;
use tracing::warn;

use super::facts;
use crate::remove_tree::remove_tree;

const MESSAGES: &str = "containers";

#[derive(Debug, Clone)]
pub struct Paths {
    pub root_dir: PathBuf,
    pub pod_logs_dir: PathBuf,
}

impl Paths {
    pub fn pods(&self) -> PathBuf {
        self.root_dir.join("pods")
    }

    pub fn pod(&self, uid: &str) -> PathBuf {
        self.pods().join(uid)
    }

    pub fn etc_hosts(&self, uid: &str) -> PathBuf {
        self.pod(uid).join("etc-hosts")
    }

    /// `kind` is a plugin's directory name such as `kubernetes.io~empty-dir`.
    pub fn volume(&self, uid: &str, kind: &str, name: &str) -> PathBuf {
        self.volumes(uid).join(kind).join(name)
    }

    pub fn volumes(&self, uid: &str) -> PathBuf {
        self.pod(uid).join("volumes")
    }

    pub fn plugins(&self) -> PathBuf {
        self.root_dir.join("plugins")
    }

    /// CSI drivers stage volumes below it.
    pub fn csi_staging(&self) -> PathBuf {
        self.plugins().join("kubernetes.io/csi")
    }

    /// Bind mounts of subPaths.
    pub fn subpaths(&self, uid: &str) -> PathBuf {
        self.pod(uid).join("volume-subpaths")
    }

    /// One termination message file per attempt.
    pub fn termination_message(&self, uid: &str, container: &str, attempt: u32) -> PathBuf {
        self.pod(uid).join(Self::termination_message_in_pod(container, attempt))
    }

    /// Relative to [`Paths::pod`].
    pub(crate) fn termination_message_in_pod(container: &str, attempt: u32) -> PathBuf {
        Path::new(MESSAGES).join(container).join(format!("{attempt}.message"))
    }

    /// The folder of a container's termination message files.
    pub(crate) fn termination_messages(&self, uid: &str, container: &str) -> PathBuf {
        self.pod(uid).join(MESSAGES).join(container)
    }

    pub fn logs(&self, pod: &Pod) -> PathBuf {
        let (namespace, name) = (facts::namespace(pod), facts::name(pod));
        self.pod_logs_dir.join(format!("{namespace}_{name}_{}", facts::uid(pod)))
    }

    /// Relative to [`Paths::logs`].
    pub fn log(container: &str, attempt: u32) -> String {
        format!("{container}/{attempt}.log")
    }

    pub fn log_file(&self, pod: &Pod, container: &str, attempt: u32) -> PathBuf {
        self.logs(pod).join(Self::log(container, attempt))
    }

    /// Behind the logs that lie there already, so that a container does not write into another one's: a static pod that comes
    /// back is the same pod, and the runtime may have forgotten its containers.
    #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
    pub fn next_log_attempt(&self, pod: &Pod, container: &str) -> u32 {
        let listing = std::fs::read_dir(self.logs(pod).join(container)).into_iter().flatten().flatten();
        // `3.log`, and rotated `3.log.20261121-101500`.
        let attempts =
            listing.filter_map(|entry| entry.file_name().to_str()?.split('.').next()?.parse::<u32>().ok());
        attempts.max().map_or(0, |last| last.saturating_add(1))
    }

    /// Uids of the pods that have a folder here; none if the folders cannot be listed.
    pub fn pod_uids(&self) -> Vec<String> {
        self.try_pod_uids().unwrap_or_default()
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "only the agent writes to `pods`, and no volume is mounted on it or its entries"
    )]
    pub(crate) fn try_pod_uids(&self) -> io::Result<Vec<String>> {
        let mut uids = Vec::new();
        match std::fs::read_dir(self.pods()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            listing => {
                for entry in listing? {
                    uids.extend(entry?.file_name().into_string());
                }
            }
        }
        Ok(uids)
    }

    /// Whether the pod is, or was, one of this node: its folder is the proof. A uid comes from labels that anybody may have
    /// written in a runtime that others use, too; one that is empty or a path has no folder.
    pub fn holds(&self, uid: &str) -> bool {
        self.try_holds(uid).unwrap_or(false)
    }

    /// For callers that take `false` to mean that nothing is left to clean up.
    #[expect(
        clippy::disallowed_methods,
        reason = "only the agent writes to `pods`, and no volume is mounted on it or its entries"
    )]
    pub(crate) fn try_holds(&self, uid: &str) -> io::Result<bool> {
        if !is_name(uid) {
            return Ok(false);
        }
        match std::fs::metadata(self.pod(uid)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            found => Ok(found?.is_dir()),
        }
    }

    /// By the uid alone, which ends the names of log folders, when nothing else is known of the pod any more.
    pub fn remove_logs(&self, uid: &str) {
        super::log_links::remove(self, uid);
        self.logs_by_uid(uid).for_each(|logs| removed(&logs));
    }

    /// Blocks.
    pub(crate) fn logs_by_uid(&self, uid: &str) -> impl Iterator<Item = PathBuf> {
        let suffix = format!("_{uid}");
        entries(&self.pod_logs_dir)
            .filter(move |logs| is_name(uid) && logs.to_string_lossy().ends_with(&suffix))
    }

    pub fn seccomp_profile(&self, name: &str) -> PathBuf {
        self.root_dir.join("seccomp").join(Path::new(name))
    }
}

/// It is empty for a folder that cannot be listed.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
pub(crate) fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

pub(crate) fn is_name(uid: &str) -> bool {
    !matches!(uid, "" | "." | "..") && !uid.contains('/')
}

/// Logs that cannot be removed are only in the way.
pub fn removed(logs: &Path) {
    if let Err(error) = remove_tree(logs) {
        warn!(folder = %logs.display(), %error, "logs of a pod not removed");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_that_are_there_are_not_written_into() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths { root_dir: dir.path().join("kubelet"), pod_logs_dir: dir.path().join("logs") };
        let pod: Pod = serde_json::from_value(serde_json::json!({
            "metadata": { "name": "p", "namespace": "default", "uid": "u1" },
        }))
        .unwrap();
        assert_eq!(paths.next_log_attempt(&pod, "web"), 0);
        let folder = dir.path().join("logs/default_p_u1/web");
        std::fs::create_dir_all(&folder).unwrap();
        assert_eq!(paths.next_log_attempt(&pod, "web"), 0);
        for name in ["0.log", "11.log.20261121-101500", "2.log", "notes"] {
            std::fs::write(folder.join(name), "").unwrap();
        }
        assert_eq!(paths.next_log_attempt(&pod, "web"), 12);
        paths.remove_logs("1");
        assert_eq!(paths.next_log_attempt(&pod, "web"), 12, "of another pod");
        paths.remove_logs("");
        assert_eq!(paths.next_log_attempt(&pod, "web"), 12, "no uid is nobody's");
        paths.remove_logs("u1");
        assert_eq!(paths.next_log_attempt(&pod, "web"), 0);
    }

    #[test]
    fn only_a_plain_name_with_a_folder_is_a_pod_of_ours() {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths { root_dir: dir.path().to_owned(), pod_logs_dir: dir.path().join("logs") };
        std::fs::create_dir_all(paths.pod("u1")).unwrap();
        let held = |uid: &str| paths.holds(uid);
        assert!(held("u1"));
        for uid in ["", ".", "..", "u2", "../pods/u1", "/", &dir.path().display().to_string()] {
            assert!(!held(uid), "{uid:?}");
        }
    }
}

//! The links `/var/log/containers/POD_NAMESPACE_CONTAINER-ID.log`, from whose names log collectors learn the source.
//!
//! A link is ours only if it points into the log folder of one of our pods. Nothing else in the folder is touched.

use std::path::{Path, PathBuf};
use std::{fs, io};

use k8s_openapi::api::core::v1::Pod;
use tracing::warn;

use super::facts;
use super::paths::Paths;
use crate::limits;

/// A file name has 255 bytes, and `.log` takes four.
const STEM_BYTES: usize = 251;

/// Also removes the links of attempts that are no longer kept. A failure does not stop the container.
pub async fn add(paths: &Paths, pod: &Pod, container: &str, attempt: u32, id: &str) {
    let stem = format!("{}_{}_{container}-{id}", facts::name(pod), facts::namespace(pod));
    let (folder, log) = (folder(paths), paths.log_file(pod, container, attempt));
    let link = folder.join(format!("{stem:.STEM_BYTES$}.log"));
    #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
    let made = balsa_base::task::spawn_blocking(move || {
        fs::create_dir_all(&folder)?;
        let is_old = |target: &Path| {
            let number = target.file_stem().and_then(|stem| stem.to_str()?.parse().ok());
            number
                .is_some_and(|number| attempt.saturating_sub(number) as usize > limits::DEAD_CONTAINERS_KEPT)
        };
        if attempt > 0 {
            // A name that was cut may have lost the id, and is then the same for each attempt.
            remove_where(&folder, |other, target| {
                target.parent() == log.parent() && (other == link || is_old(target))
            });
        }
        std::os::unix::fs::symlink(&log, &link)
    });
    if let Err(error) = made.await.unwrap_or_else(|error| Err(io::Error::other(error))) {
        warn!(container, %error, "the link for log collectors was not made");
    }
}

/// Removes the links of a pod of this node. Blocks.
pub fn remove(paths: &Paths, uid: &str) {
    let suffix = format!("_{uid}");
    remove_where(&folder(paths), |_, target| {
        let of_pod = target.strip_prefix(&paths.pod_logs_dir).ok().and_then(|inner| inner.iter().next());
        of_pod.is_some_and(|name| name.to_string_lossy().ends_with(&suffix))
    });
}

fn folder(paths: &Paths) -> PathBuf {
    paths.pod_logs_dir.with_file_name("containers")
}

#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn remove_where(folder: &Path, must_go: impl Fn(&Path, &Path) -> bool) {
    for link in fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
        if fs::read_link(&link).is_ok_and(|target| must_go(&link, &target)) {
            fs::remove_file(link).ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::{from_value, json};

    use super::*;

    #[tokio::test]
    async fn only_links_into_the_pods_own_logs_go() {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths { root_dir: root.path().into(), pod_logs_dir: root.path().join("pods") };
        let pod =
            |uid| from_value(json!({ "metadata": { "name": "p", "namespace": "n", "uid": uid } })).unwrap();
        for (uid, attempt, id) in [("other", 0, "x"), ("u", 0, "a"), ("u", 1, "b"), ("u", 2, "c")] {
            add(&paths, &pod(uid), "web", attempt, id).await;
        }
        let names = || {
            Vec::from_iter(
                fs::read_dir(folder(&paths))
                    .unwrap()
                    .map(|it| it.unwrap().file_name())
                    .collect::<BTreeSet<_>>(),
            )
        };
        assert_eq!(names(), ["p_n_web-b.log", "p_n_web-c.log", "p_n_web-x.log"]);
        fs::write(folder(&paths).join("p_n_web-y.log"), "").unwrap();
        std::os::unix::fs::symlink("/elsewhere/n_p_u/web/0.log", folder(&paths).join("p_n_web-z.log"))
            .unwrap();
        paths.remove_logs("u");
        assert_eq!(names(), ["p_n_web-x.log", "p_n_web-y.log", "p_n_web-z.log"]);
    }
}

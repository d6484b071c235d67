//! Log rotation: a log beyond its size is renamed and the runtime told to open a new one; old ones are compressed, then
//! dropped. Only logs of this node's pods: others may use the runtime, too. The logs of removed containers move to `kept_logs`.
//! The runtime is asked only about a pod with a large log.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use balsa_wire::cri::ContainerState;
use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::Timestamp;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use crate::pod::kept_logs;
use crate::pod::paths::{Paths, entries};
use crate::runtime::Runtime;
use crate::{blocking, limits};

#[derive(Debug, Clone, Copy)]
pub struct Policy {
    pub max_bytes: u64,
    /// With the current one.
    pub max_files: usize,
}

pub async fn run(runtime: Arc<dyn Runtime>, paths: Paths, policy: Policy, shutdown: CancellationToken) {
    let mut tick = tokio::time::interval(limits::LOG_ROTATION);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut looks = 0_u64;
    while shutdown.run_until_cancelled(tick.tick()).await.is_some() {
        if looks.is_multiple_of(limits::KEPT_LOG_TRIM_LOOKS) {
            let paths = paths.clone();
            blocking::run(move || kept_logs::trim(&paths, Timestamp::now())).await;
        }
        looks += 1;
        look(runtime.as_ref(), &paths, policy).await;
    }
}

async fn look(runtime: &dyn Runtime, paths: &Paths, policy: Policy) {
    let paths = paths.clone();
    for (uid, path) in
        balsa_base::task::spawn_blocking(move || sweep(&paths, policy)).await.unwrap_or_default()
    {
        if let Some(id) = writer(runtime, &uid, &path).await
            && let Err(error) = rotate(runtime, &id, &path, policy).await
        {
            warn!(log = %path.display(), error, "log not rotated");
        }
    }
}

/// Removes old attempts, and returns the large logs that still grow, each with its pod's uid.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn sweep(paths: &Paths, policy: Policy) -> Vec<(String, PathBuf)> {
    let is_due = |log: &PathBuf| {
        let large = log.metadata().ok().filter(|file| file.len() > policy.max_bytes);
        large
            .and_then(|file| file.modified().ok())
            .is_some_and(|at| at.elapsed().unwrap_or_default() < limits::RESYNC)
    };
    let mut due = Vec::new();
    for pod in entries(&paths.pod_logs_dir) {
        let uid = pod.to_str().and_then(|name| name.rsplit('_').next());
        let Some(uid) = uid.filter(|uid| paths.holds(uid)) else { continue };
        let logs = entries(&pod).filter_map(|container| remove_old_attempts(paths, &container));
        due.extend(logs.filter(is_due).map(|log| (uid.to_owned(), log)));
    }
    due
}

/// Keeps as many attempts as the pod's worker keeps containers. Returns the log of the newest.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn remove_old_attempts(paths: &Paths, container: &Path) -> Option<PathBuf> {
    let attempt = |file: &Path| file.file_name()?.to_str()?.split_once(".log")?.0.parse::<u32>().ok();
    let files: Vec<_> = entries(container).filter_map(|file| Some((attempt(&file)?, file))).collect();
    let attempts: BTreeSet<u32> = files.iter().map(|(attempt, _)| *attempt).collect();
    let oldest_kept = attempts.iter().nth_back(limits::DEAD_CONTAINERS_KEPT);
    for (_, file) in files.iter().filter(|(attempt, _)| Some(attempt) < oldest_kept) {
        kept_logs::keep_file(paths, file);
    }
    let log = container.join(format!("{}.log", attempts.last()?));
    if !log.exists() {
        // The agent ended in the middle of a rotation, and the container still writes into the renamed file.
        let renamed =
            rotated_files(&log).pop().filter(|file| file.extension().is_some_and(|it| it != "gz"))?;
        std::fs::hard_link(&renamed, &log).and_then(|()| std::fs::remove_file(renamed)).ok()?;
    }
    Some(log)
}

/// The id of the running container that writes this log.
async fn writer(runtime: &dyn Runtime, uid: &str, log: &Path) -> Option<String> {
    for container in runtime.list_containers(Some(uid)).await.ok()? {
        let runs = container.state() == ContainerState::ContainerRunning;
        if runs
            && runtime.container_status(&container.id).await.is_ok_and(|it| Path::new(&it.log_path) == log)
        {
            return Some(container.id);
        }
    }
    None
}

async fn rotate(runtime: &dyn Runtime, id: &str, path: &Path, policy: Policy) -> Result<(), String> {
    let rotated = PathBuf::from(format!("{}.{}", path.display(), stamp()));
    tokio::fs::rename(path, &rotated).await.map_err(|error| error.to_string())?;
    if let Err(error) = runtime.reopen_log(id).await {
        // Without a reopened log the container would write into the renamed file: undo.
        tokio::fs::rename(&rotated, path).await.map_err(|undo| format!("{error}; undo: {undo}"))?;
        return Err(error.to_string());
    }
    info!(log = %path.display(), "log rotated");
    let path = path.to_owned();
    let thinned = balsa_base::task::spawn_blocking(move || thin_out(&path, policy)).await;
    thinned.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}

/// Deletes before it compresses, which fails on a full disk. The newest file stays plain for collectors that still read it.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn thin_out(path: &Path, policy: Policy) -> std::io::Result<()> {
    let files = rotated_files(path);
    let (surplus, kept) = files.split_at(files.len().saturating_sub(policy.max_files.saturating_sub(1)));
    surplus.iter().try_for_each(std::fs::remove_file)?;
    kept.iter()
        .rev()
        .skip(1)
        .filter(|file| file.extension().is_none_or(|it| it != "gz"))
        .try_for_each(|file| compress(file))
}

fn stamp() -> String {
    Timestamp::now().strftime("%Y%m%d-%H%M%S").to_string()
}

/// Oldest first. Stamps in the future are from before the clock was set back.
fn rotated_files(path: &Path) -> Vec<PathBuf> {
    let prefix = format!("{}.", path.file_name().map(|n| n.to_string_lossy()).unwrap_or_default());
    let mut files: Vec<_> = path.parent().into_iter().flat_map(entries).collect();
    files.retain(|file| file.file_name().is_some_and(|name| name.to_string_lossy().starts_with(&prefix)));
    let latest = path.with_file_name(format!("{prefix}{}.gz", stamp()));
    files.sort_by_cached_key(|file| (*file <= latest, file.clone()));
    files
}

#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn compress(path: &Path) -> std::io::Result<()> {
    let target = PathBuf::from(format!("{}.gz", path.display()));
    let mut input = std::fs::File::open(path)?;
    let mut output = GzEncoder::new(std::fs::File::create(&target)?, Compression::fast());
    let written = std::io::copy(&mut input, &mut output).and_then(|_| output.try_finish());
    std::fs::remove_file(if written.is_ok() { path } else { &target }).and(written)
}

#[cfg(test)]
mod tests {
    use balsa_wire::cri::{ContainerConfig, PodSandboxConfig};

    use super::*;
    use crate::pod::label;
    use crate::runtime::fake::Fake;

    #[tokio::test]
    async fn logs_of_others_stay_as_they_are() {
        let folder = tempfile::tempdir().unwrap();
        let paths =
            Paths { root_dir: folder.path().join("kubelet"), pod_logs_dir: folder.path().join("logs") };
        std::fs::create_dir_all(paths.pod("ours")).unwrap();
        let runtime = Fake::default();
        let [ours, theirs] = ["ours", "theirs"]
            .map(|uid| (uid, paths.pod_logs_dir.join(format!("default_p_{uid}/web/10.log"))));
        for (uid, log) in [&ours, &theirs] {
            std::fs::create_dir_all(log.parent().unwrap()).unwrap();
            for name in ["8.log", "8.log.20260101-000000.gz", "9.log", "10.log"] {
                std::fs::write(log.with_file_name(name), "a long line\n").unwrap();
            }
            let config = ContainerConfig {
                labels: [(label::POD_UID.to_owned(), (*uid).to_owned())].into(),
                log_path: log.display().to_string(),
                ..ContainerConfig::default()
            };
            let id = runtime.create_container("s1", config, PodSandboxConfig::default()).await.unwrap();
            runtime.start_container(&id).await.unwrap();
        }
        look(&runtime, &paths, Policy { max_bytes: 1, max_files: 3 }).await;
        assert!(!ours.1.exists() && theirs.1.exists());
        assert_eq!([&ours, &theirs].map(|(_, log)| entries(log.parent().unwrap()).count()), [2, 4]);
        // The fake opens no new log, as if the agent had ended before it asked for one.
        look(&runtime, &paths, Policy { max_bytes: 99, max_files: 3 }).await;
        assert!(ours.1.exists() && ours.1.with_file_name("9.log").exists());
    }

    #[tokio::test]
    async fn old_files_are_compressed_and_few() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("0.log");
        let policy = Policy { max_bytes: 10, max_files: 3 };
        for stamp in ["20260101-000000.gz", "20260102-000000.gz", "20260103-000000", "99990101-000000.gz"] {
            std::fs::write(format!("{}.{stamp}", path.display()), "old\n").unwrap();
        }
        std::fs::write(&path, "a long line\n").unwrap();
        rotate(&Fake::default(), "c1", &path, policy).await.unwrap();
        let files = rotated_files(&path);
        let names: Vec<_> =
            files.iter().map(|f| f.file_name().unwrap().to_string_lossy().into_owned()).collect();
        // With the log itself, which the runtime makes anew, that is three.
        assert_eq!(names.len(), 2, "{names:?}");
        assert_eq!(names[0], "0.log.20260103-000000.gz");
        assert_eq!(std::fs::read_to_string(&files[1]).unwrap(), "a long line\n");
        assert!(!path.exists());
    }

    #[tokio::test]
    async fn a_log_that_is_not_reopened_stays() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("0.log");
        std::fs::write(&path, "a long line\n").unwrap();
        let runtime = Fake::default();
        runtime.fail("ReopenContainerLog", "no");
        let refused = rotate(&runtime, "c1", &path, Policy { max_bytes: 1, max_files: 3 }).await;
        assert!(refused.is_err() && path.exists() && rotated_files(&path).is_empty());
    }
}

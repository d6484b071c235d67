//! Gives each pod with a user namespace its own range of the host's ids. Users and groups have the same range.
//!
//! The files `pods/UID/userns`, in stock's format, are the only state. A range is on disk before the runtime hears of it.

use std::fs;
use std::io::{Error, ErrorKind, Result};
use std::path::{Path, PathBuf};

use balsa_base::atomic_file;
use serde::{Deserialize, Serialize};

use crate::pod::paths::Paths;

/// Ranges are multiples of it, and the first so many ids are the host's.
pub const ID_UNIT: u32 = 1 << 16;
/// Callers of [`take`] hold the lock of this name.
pub const LOCK: &str = "/user-namespaces";

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Range {
    pub host_id: u32,
    pub container_id: u32,
    pub length: u32,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Record {
    uid_mappings: [Range; 1],
    gid_mappings: [Range; 1],
}

/// Returns the pod's range, or records a free one. `etc` is the folder of `subuid` and `subgid`. Blocks.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
pub fn take(paths: &Paths, uid: &str, etc: &Path, length: u32) -> Result<Range> {
    if let Some(own) = read(&file(paths, uid))? {
        return Ok(own);
    }
    let mut taken = Vec::new();
    for pod in fs::read_dir(paths.pods())? {
        taken.extend(read(&file(paths, &pod?.file_name().to_string_lossy()))?);
    }
    let (first, count) = pool(etc)?;
    let overlaps =
        |start: u32, it: &Range| start < it.host_id.saturating_add(it.length) && it.host_id < start + length;
    let free = (0..count / length)
        .map(|at| first + at * length)
        .find(|start| !taken.iter().any(|it| overlaps(*start, it)));
    let host_id = free.ok_or_else(|| {
        Error::other("all are taken: give the user kubelet more in /etc/subuid and /etc/subgid")
    })?;
    let range = Range { host_id, container_id: 0, length };
    write(&file(paths, uid), range).map(|()| range)
}

/// A file that cannot be removed keeps its range until the pod's folder goes.
pub async fn release(paths: &Paths, uid: &str) {
    tokio::fs::remove_file(file(paths, uid)).await.ok();
}

fn file(paths: &Paths, uid: &str) -> PathBuf {
    paths.pod(uid).join("userns")
}

fn read(path: &Path) -> Result<Option<Range>> {
    let record = content(path)?.map(|text| serde_json::from_str::<Record>(&text)).transpose();
    let record = record
        .map_err(|error| Error::other(format!("{} is damaged, delete its pod: {error}", path.display())))?;
    Ok(record.map(|it| it.uid_mappings[0]))
}

fn write(path: &Path, range: Range) -> Result<()> {
    let record = serde_json::to_vec(&Record { uid_mappings: [range], gid_mappings: [range] })?;
    atomic_file::write_via(&path.with_extension("new"), path, &record, atomic_file::PUBLIC)
}

#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn content(path: &Path) -> Result<Option<String>> {
    match fs::read_to_string(path) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        read => read.map(Some),
    }
}

/// The first id for pods, and their count. The highest `u32` is no valid id.
fn pool(etc: &Path) -> Result<(u32, u32)> {
    let lines = |name| -> Result<Vec<String>> {
        let text = content(&etc.join(name))?.unwrap_or_default();
        Ok(text.lines().filter_map(|line| line.trim().strip_prefix("kubelet:")).map(str::to_owned).collect())
    };
    let pool = match (&lines("subuid")?[..], &lines("subgid")?[..]) {
        ([], []) => Some((ID_UNIT, u32::MAX)),
        ([users], [groups]) if users == groups => {
            users.split_once(':').and_then(|(first, count)| first.parse().ok().zip(count.parse().ok()))
        }
        _ => None,
    };
    let (first, count) = pool.filter(|(first, _)| *first >= ID_UNIT).ok_or_else(|| {
        Error::other("/etc/subuid and /etc/subgid need the same single line kubelet:FIRST:COUNT, with FIRST at least 65536")
    })?;
    Ok((first, count.min(u32::MAX - first)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn ranges_are_kept_disjoint_and_given_again() {
        let folder = tempfile::tempdir().unwrap();
        let etc = folder.path();
        let paths = Paths { root_dir: etc.into(), pod_logs_dir: etc.into() };
        let unit = |uid, units| {
            fs::create_dir_all(paths.pod(uid)).unwrap();
            take(&paths, uid, etc, units * ID_UNIT)
                .map(|it| it.host_id / ID_UNIT)
                .map_err(|it| it.to_string())
        };
        assert_eq!([unit("a", 2), unit("b", 1), unit("a", 1)], [Ok(1), Ok(3), Ok(1)]);
        fs::write(etc.join("subuid"), "me:100000:65536\nkubelet:196608:65536\n").unwrap();
        assert!(unit("c", 1).unwrap_err().contains("the same single line"));
        fs::copy(etc.join("subuid"), etc.join("subgid")).unwrap();
        assert!(unit("c", 1).unwrap_err().contains("all are taken"));
        release(&paths, "b").await;
        assert_eq!(unit("c", 1), Ok(3));
        fs::write(file(&paths, "c"), "{").unwrap();
        assert!(unit("d", 1).unwrap_err().contains("damaged"));
    }
}

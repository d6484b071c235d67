//! `vol_data.json`: everything that is needed to undo one pod's use of one CSI volume.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use balsa_base::atomic_file;
use serde::{Deserialize, Serialize};

use super::KIND;
use crate::blocking;
use crate::host::mounts;
use crate::volume::{Held, Reason, Volumes, entries, io};

const FILE: &str = "vol_data.json";
const DRAFT: &str = "vol_data.new";

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    #[serde(skip)]
    pub folder: PathBuf,
    pub driver_name: String,
    pub volume_handle: String,
    pub target_path: PathBuf,
    pub staging_path: Option<PathBuf>,
    pub needs_attachment: bool,
    /// The driver may have heard of this use. False while the pod waits for the attachment.
    pub is_called: bool,
    /// The value of the mount option `context`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub selinux_label: Option<String>,
}

impl Record {
    /// The volume's name in a node's status, and the name of its lock.
    pub fn unique_name(&self) -> String {
        format!("kubernetes.io/csi/{}^{}", self.driver_name, self.volume_handle)
    }

    pub async fn load(folder: &Path) -> Result<Option<Self>, Reason> {
        let folder = folder.to_owned();
        blocking::run(move || Self::read(&folder)).await
    }

    #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
    fn read(folder: &Path) -> Result<Option<Self>, Reason> {
        let path = folder.join(FILE);
        match fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)) {
            Ok(record) => Ok(Some(Self { folder: folder.to_owned(), ..record })),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(io("read", &path)(error)),
        }
    }

    /// The records of all pods. One that cannot be read is an error, because its volume may be in use.
    pub async fn all(volumes: &Volumes, held: &Held) -> Result<Vec<Self>, Reason> {
        let pods = volumes.paths.pods();
        let read = move || {
            let mut records = Vec::new();
            for pod in entries(&pods).map_err(io("list", &pods))? {
                for folder in entries(&pod.join("volumes").join(KIND)).map_err(io("list", &pod))? {
                    records.extend(Self::read(&folder)?);
                }
            }
            Ok(records)
        };
        held.blocking(read).await
    }

    pub async fn save(&self, held: &Held) -> Result<(), Reason> {
        let record = self.clone();
        held.blocking(move || record.write()).await.map_err(io("write the record in", &self.folder))
    }

    /// Removes the record and its folder, which must hold nothing else.
    pub async fn remove(folder: &Path, held: &Held) -> Result<(), Reason> {
        let folder = folder.to_owned();
        held.blocking(move || Self::remove_files(&folder)).await
    }

    #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
    fn remove_files(folder: &Path) -> Result<(), Reason> {
        // A file that stays makes the next step fail.
        for name in [DRAFT, FILE] {
            fs::remove_file(folder.join(name)).ok();
        }
        mounts::remove_mount_point(folder).map_err(io("remove", folder))
    }

    #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
    fn write(&self) -> std::io::Result<()> {
        fs::create_dir_all(&self.folder)?;
        let (draft, path) = (self.folder.join(DRAFT), self.folder.join(FILE));
        atomic_file::write_via(&draft, &path, &serde_json::to_vec(self)?, atomic_file::PUBLIC)
    }
}

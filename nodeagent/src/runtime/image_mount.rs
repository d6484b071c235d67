//! Mounts an image on the host through containerd's `ctr`. CRI has no call for it, and containerd before 2.1 no image volumes.

use std::path::Path;

use balsa_wire::cri::FilesystemUsage;
use tonic::Code;

use super::{Error, Result, ctr};
use crate::command;

const VERB: &str = "MountImage";

pub struct ImageMounts<'a> {
    socket: &'a Path,
    snapshotter: String,
}

impl<'a> ImageMounts<'a> {
    pub fn new(socket: &'a Path, image_filesystems: &[FilesystemUsage]) -> Result<Self> {
        Ok(Self { socket, snapshotter: snapshotter(image_filesystems).ok_or_else(unsupported)? })
    }

    pub async fn mount(&self, image_id: &str, target: &Path) -> Result<()> {
        self.ctr(["mount", "--snapshotter", &self.snapshotter, image_id], target).await
    }

    pub async fn unmount(&self, target: &Path) -> Result<()> {
        self.ctr(["unmount", "--snapshotter", &self.snapshotter, "--rm"], target).await
    }

    async fn ctr(&self, arguments: [&str; 4], target: &Path) -> Result<()> {
        let mut ctr = ctr::images(self.socket);
        ctr.args(arguments).arg(target);
        command::run(&mut ctr).await.map_err(|error| {
            let is_missing = error.kind() == std::io::ErrorKind::NotFound;
            Error::new(VERB, if is_missing { Code::Unimplemented } else { Code::Unknown }, error.to_string())
        })
    }
}

/// containerd names the folder of its images after the snapshotter that CRI uses.
pub fn snapshotter(image_filesystems: &[FilesystemUsage]) -> Option<String> {
    let mut folders = image_filesystems.iter().filter_map(|usage| usage.fs_id.as_ref());
    folders.find_map(|id| Some(id.mountpoint.rsplit_once("io.containerd.snapshotter.v1.")?.1.to_owned()))
}

pub fn unsupported() -> Error {
    let sentence =
        "this node mounts image volumes only with containerd: use it, or copy the files in an init container";
    Error::new(VERB, Code::Unimplemented, sentence)
}

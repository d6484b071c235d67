//! Images that come with us, so that no registry is needed for them: the sandbox image, embedded in the program, and
//! archives that an operator puts into a folder.
//!
//! One reader, [`contents`], takes every archive apart, and [`feed`] hands the chosen images to containerd's own `ctr`.
//! CRI's image store learns of an import by an event, so an import is done only when CRI shows the image.
//!
//! Promised: a tag that the node has moves only after its new image is checked and unpacked.

mod build;
mod compression;
mod contents;
#[cfg(test)]
mod contents_test;
mod docker_format;
mod feed;
pub(crate) mod folder;
mod members;
mod oci_format;

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;
use tokio::time::Instant;
use tracing::warn;

use super::archive::{self, Archive, Entry, ImageSource};
use super::cri::{Cri, is_version_1};
use super::{Runtime, ctr};
pub use crate::error::runtime::ImportError as Error;
use crate::{blocking, command, limits};
use contents::Contents;

/// The name under which containerd's configuration knows the sandbox image.
pub const PAUSE_IMAGE: &str = "balsa.local/pause:1";

/// It waits, and reaps what a pod's containers leave it.
pub static PAUSE_PROGRAM: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/pause"));

/// The sandbox image: one static program that waits.
pub fn pause_archive() -> Result<Archive, Error> {
    let source = ImageSource {
        names: vec![PAUSE_IMAGE.to_owned()],
        entries: vec![Entry::File { path: "pause".to_owned(), mode: 0o755, content: PAUSE_PROGRAM.to_vec() }],
        entrypoint: vec!["/pause".to_owned()],
        command: Vec::new(),
    };
    archive::build(&source).map_err(|source| Error::Pack { name: PAUSE_IMAGE.to_owned(), source })
}

#[doc(hidden)]
pub struct Imported {
    pub names: Vec<String>,
    /// Each names an image of the archive, and says why it was left out.
    pub skipped: Vec<String>,
}

/// Writes an archive to `ctr`. It blocks.
type Feed = Box<dyn FnOnce(&mut dyn Write) -> io::Result<()> + Send>;

/// Imports into the containerd behind `socket`.
pub struct Importer {
    socket: PathBuf,
    snapshotter: String,
    cri: Cri,
}

impl Importer {
    pub fn new(socket: &Path, snapshotter: &'static str) -> Self {
        Self { socket: socket.to_path_buf(), snapshotter: snapshotter.to_owned(), cri: Cri::new(socket) }
    }

    /// Asks a running runtime for its snapshotter. `None` if it is not containerd.
    pub async fn connect(socket: &Path) -> super::Result<Option<Self>> {
        let cri = Cri::new(socket);
        let snapshotter = super::image_mount::snapshotter(&cri.image_filesystems().await?);
        Ok(snapshotter.map(|snapshotter| Self { socket: socket.to_path_buf(), snapshotter, cri }))
    }

    /// `input` is a file or a pipe, plain or compressed. `path` is only for messages, and `scratch` is a folder for a
    /// temporary copy. It fails if the archive has no image for this node.
    #[doc(hidden)]
    pub async fn import(&self, input: File, path: &Path, scratch: &Path) -> Result<Imported, Error> {
        let scratch = scratch.to_owned();
        let contents = blocking::run(move || Contents::read(input, &scratch)).await;
        let contents = contents.map_err(|source| Error::Read { path: path.to_owned(), source })?;
        let names = contents.images.iter().map(|image| image.name.clone()).collect();
        let skipped = contents.skipped.clone();
        self.load(contents, path).await?;
        Ok(Imported { names, skipped })
    }

    /// Does nothing when the runtime holds exactly this sandbox image.
    pub async fn ensure_pause(&self) -> Result<(), Error> {
        let Archive { image_id, tar } = pause_archive()?;
        if self.shows(PAUSE_IMAGE, Some(&image_id)).await {
            return Ok(());
        }
        self.run_ctr(Box::new(move |output| output.write_all(&tar)), Path::new(PAUSE_IMAGE)).await?;
        self.wait_visible(PAUSE_IMAGE, Some(&image_id)).await
    }

    /// The supervised containerd has its socket on the disk of its images.
    pub(crate) fn scratch(&self) -> &Path {
        self.socket.parent().unwrap_or(&self.socket)
    }

    /// `ctr` sets the names before it unpacks the layers. So the tags that are in use wait for a second call.
    async fn load(&self, contents: Contents, path: &Path) -> Result<(), Error> {
        let Contents { members, images, .. } = contents;
        let mut first = feed::Names::new();
        let mut moved = feed::Names::new();
        let mut added = Vec::new();
        for image in &images {
            first.extend(image.digest_names.iter().map(|name| (name.clone(), image.build.clone())));
            for name in image.digest_names.iter().chain([&image.name, &image.build.id]) {
                if matches!(self.cri.image_status(name).await, Ok(None)) {
                    added.push(name);
                }
            }
            let call = if added.contains(&&image.name) { &mut first } else { &mut moved };
            call.insert(image.name.clone(), image.build.clone());
        }
        let unpack = Box::new(move |output: &mut dyn Write| feed::write(output, &first, Some(&members)));
        if let Err(error) = self.run_ctr(unpack, path).await {
            if !added.is_empty()
                && let Err(error) = command::run(ctr::images(&self.socket).arg("remove").args(added)).await
            {
                warn!(%error, "the failed import may have left names: remove them with balsa image remove");
            }
            return Err(error);
        }
        if !moved.is_empty() {
            self.run_ctr(Box::new(move |output| feed::write(output, &moved, None)), path).await?;
        }
        for image in &images {
            for name in image.digest_names.iter().chain([&image.name]) {
                self.wait_visible(name, Some(&image.build.id)).await?;
            }
        }
        Ok(())
    }

    async fn run_ctr(&self, feed: Feed, path: &Path) -> Result<(), Error> {
        let (reader, mut writer) = io::pipe().map_err(Error::StartCtr)?;
        let mut ctr = ctr::images(&self.socket);
        ctr.arg("import").args(imports_by_transfer().await.then_some("--local"));
        ctr.args(["--snapshotter", &self.snapshotter, "-"]);
        ctr.stdin(reader).stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true);
        let child = ctr.spawn().map_err(Error::StartCtr)?;
        // It holds the pipe's reading end, so the feed would block for ever if `ctr` ended early.
        drop(ctr);
        let (written, output) =
            tokio::join!(blocking::run(move || feed(&mut writer)), child.wait_with_output());
        let output = output.map_err(Error::StartCtr)?;
        match written {
            Ok(()) if output.status.success() => Ok(()),
            Err(source) if source.kind() != io::ErrorKind::BrokenPipe => {
                Err(Error::Read { path: path.to_owned(), source })
            }
            _ => {
                let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
                Err(Error::Import { status: output.status, stderr })
            }
        }
    }

    async fn shows(&self, name: &str, image_id: Option<&str>) -> bool {
        let found = self.cri.image_status(name).await.ok().flatten();
        found.is_some_and(|image| image_id.is_none_or(|id| image.id == id))
    }

    /// There is no event to wait for in CRI, so this asks; an import is visible after some 10 ms.
    async fn wait_visible(&self, name: &str, image_id: Option<&str>) -> Result<(), Error> {
        let deadline = Instant::now() + limits::IMPORT_VISIBLE;
        while !self.shows(name, image_id).await {
            if Instant::now() > deadline {
                return Err(Error::Invisible { name: name.to_owned() });
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Ok(())
    }
}

/// From 2.0 on `ctr` leaves an import to the transfer service, which unpacks only for overlayfs. 1.6 has no flag against it.
async fn imports_by_transfer() -> bool {
    let said = command::output(Command::new("ctr").arg("--version")).await;
    said.is_ok_and(|said| !String::from_utf8_lossy(&said.stdout).split_whitespace().any(is_version_1))
}

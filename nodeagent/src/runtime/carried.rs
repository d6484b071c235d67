//! Images that come with us, so that no registry is needed for them: the sandbox image, embedded in the program, and
//! archives that an operator puts into a folder.
//!
//! Imports go through containerd's own `ctr`, which Debian ships with it. CRI's image store learns of an import by an
//! event, so an import is done only when CRI shows the image.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::time::Instant;
use tracing::{info, warn};

use super::Runtime;
use super::archive::{self, Archive, Entry, ImageSource};
use super::cri::{Cri, is_version_1};
pub use crate::error::runtime::ImportError as Error;
use crate::{blocking, command, limits, regular_file};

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

    /// Imports a plain tar, and returns the names of its images. `path` is only for messages.
    pub async fn import_archive(&self, tar: File, path: &Path) -> Result<Vec<String>, Error> {
        let unreadable = |source| Error::Read { path: path.to_owned(), source };
        let ArchiveFile { file, names, .. } =
            blocking::run(move || ArchiveFile::read(tar)).await.map_err(unreadable)?;
        if names.is_empty() {
            return Err(unreadable(io::Error::other(
                "it names no image: create it with docker save NAME:TAG",
            )));
        }
        self.import_named(file, &names).await?;
        Ok(names)
    }

    /// Does nothing when the runtime holds exactly this sandbox image.
    pub async fn ensure_pause(&self) -> Result<(), Error> {
        let archive = pause_archive()?;
        if self.shows(PAUSE_IMAGE, Some(&archive.image_id)).await {
            return Ok(());
        }
        self.import(Stdio::piped(), &archive.tar).await?;
        self.wait_visible(PAUSE_IMAGE, Some(&archive.image_id)).await
    }

    /// Imports every `*.tar` of `folder` whose image ids the runtime lacks. A folder that is not there is empty. An archive
    /// that cannot be imported is skipped with a warning: it must not keep the node, or the other archives, from working.
    pub async fn import_folder(&self, folder: &Path) -> Result<usize, Error> {
        let listed = folder.to_owned();
        let paths = blocking::run(move || archives(&listed)).await.unwrap_or_else(|error| {
            warn!(folder = %folder.display(), %error, "image archives cannot be listed, so none is imported");
            Vec::new()
        });
        let mut imported = 0;
        for path in paths {
            match self.import_file(&path).await {
                Ok(is_imported) => imported += usize::from(is_imported),
                Err(error) => warn!(
                    archive = %path.display(),
                    error = &error as &dyn std::error::Error,
                    "image archive skipped; replace it and restart the node agent"
                ),
            }
        }
        Ok(imported)
    }

    async fn import_file(&self, path: &Path) -> Result<bool, Error> {
        let opened = path.to_owned();
        let opened = blocking::run(move || ArchiveFile::open(&opened)).await;
        let ArchiveFile { file, names, stamp } =
            opened.map_err(|source| Error::Read { path: path.to_owned(), source })?;
        let mut missing = false;
        for name in &names {
            missing |= !self.shows(name, None).await;
        }
        // Newer content under an old name is told by the marker beside the archive.
        let marker = path.with_extension("imported");
        let is_known = tokio::fs::read_to_string(&marker).await.is_ok_and(|text| text == stamp);
        if is_known && !missing {
            return Ok(false);
        }
        self.import_named(file, &names).await?;
        if let Err(error) = tokio::fs::write(&marker, stamp).await {
            warn!(marker = %marker.display(), %error, "the archive will be imported again at the next start");
        }
        info!(archive = %path.display(), images = ?names, "image archive imported");
        Ok(true)
    }

    async fn import_named(&self, tar: File, names: &[String]) -> Result<(), Error> {
        self.import(tar.into(), &[]).await?;
        for name in names {
            self.wait_visible(name, None).await?;
        }
        Ok(())
    }

    /// `ctr` reads the archive from `input`: a file, or a pipe into which `piped` is written.
    async fn import(&self, input: Stdio, piped: &[u8]) -> Result<(), Error> {
        let mut ctr = Command::new("ctr");
        ctr.arg("--address").arg(&self.socket).args(["--namespace", "k8s.io", "images", "import"]);
        ctr.args(imports_by_transfer().await.then_some("--local"));
        ctr.args(["--snapshotter", &self.snapshotter, "-"]);
        ctr.stdin(input).stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true);
        let mut child = ctr.spawn().map_err(Error::StartCtr)?;
        let written = match child.stdin.take() {
            Some(mut pipe) => pipe.write_all(piped).await,
            None => Ok(()),
        };
        let output = child.wait_with_output().await.map_err(Error::StartCtr)?;
        if !output.status.success() || written.is_err() {
            let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
            return Err(Error::Import { status: output.status, stderr });
        }
        Ok(())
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

#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn archives(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths: Vec<_> = match std::fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        listing => listing?.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>()?,
    };
    paths.retain(|path| path.extension().is_some_and(|ext| ext == "tar"));
    paths.sort();
    Ok(paths)
}

/// An archive of which only the headers and the index were read.
struct ArchiveFile {
    /// Positioned at its start.
    file: File,
    names: Vec<String>,
    /// Changes with the content.
    stamp: String,
}

impl ArchiveFile {
    #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
    fn open(path: &Path) -> io::Result<Self> {
        // The operator may link to an archive on another disk.
        Self::read(regular_file::open(&path.canonicalize()?)?)
    }

    fn read(mut file: File) -> io::Result<Self> {
        file.rewind()?;
        let metadata = file.metadata()?;
        let names = image_names(&file, metadata.len())?;
        file.rewind()?;
        Ok(Self { file, names, stamp: format!("{} bytes, {:?}", metadata.len(), metadata.modified().ok()) })
    }
}

/// Names in an OCI layout's index, or in a docker archive's manifest.
fn image_names(tar: &File, length: u64) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in tar::Archive::new(tar).entries_with_seek()? {
        // The library's own message quotes the bytes that it could not parse.
        let entry = entry.map_err(|error| match error.kind() {
            io::ErrorKind::Other => io::Error::other("it is not a complete tar archive"),
            _ => error,
        })?;
        let path = entry.path()?.to_string_lossy().trim_start_matches("./").to_owned();
        if entry.raw_file_position().saturating_add(entry.header().entry_size()?) > length {
            return Err(io::Error::other(format!("the file is truncated within {path}")));
        }
        if path != "index.json" && path != "manifest.json" {
            continue;
        }
        let index = BufReader::new(entry.take(limits::IMAGE_INDEX_BYTES));
        let document: serde_json::Value = serde_json::from_reader(index)?;
        let manifests = document["manifests"].as_array().into_iter().flatten();
        let annotated = manifests.filter_map(|manifest| {
            let annotation = |key: &str| manifest["annotations"][key].as_str();
            // Podman writes the full name here, and other tools only the tag.
            let reference = annotation("org.opencontainers.image.ref.name").filter(|name| name.contains('/'));
            annotation("io.containerd.image.name").or(reference)
        });
        names.extend(annotated.map(str::to_owned));
        let images = document.as_array().into_iter().flatten();
        let tags = images.flat_map(|image| image["RepoTags"].as_array().into_iter().flatten());
        names.extend(tags.filter_map(|tag| tag.as_str()).map(str::to_owned));
    }
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn damaged_archives_are_skipped() {
        let folder = tempfile::tempdir().unwrap();
        let (path, whole) = (|name: &str| folder.path().join(name), pause_archive().unwrap().tar);
        std::fs::write(path("in-a-blob.tar"), &whole[..3000]).unwrap();
        std::fs::write(path("in-a-header.tar"), &whole[..100]).unwrap();
        std::fs::write(path("text.tar"), "no archive\n".repeat(100)).unwrap();
        std::fs::create_dir(path("folder.tar")).unwrap();
        nix::unistd::mkfifo(&path("fifo.tar"), nix::sys::stat::Mode::S_IRWXU).unwrap();
        for archive in archives(folder.path()).unwrap() {
            assert!(ArchiveFile::open(&archive).is_err(), "{}", archive.display());
        }
        let importer = Importer::new(&path("no.sock"), "native");
        assert_eq!(importer.import_folder(folder.path()).await.unwrap(), 0);
    }

    #[test]
    fn an_archive_is_not_read_into_memory() {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        let mut header = tar::Header::new_gnu();
        header.set_path("blobs/sha256/huge").unwrap();
        header.set_size(1 << 40);
        header.set_cksum();
        io::Write::write_all(&mut file, header.as_bytes()).unwrap();
        file.seek(io::SeekFrom::Current(1 << 40)).unwrap();
        io::Write::write_all(&mut file, &pause_archive().unwrap().tar).unwrap();
        assert_eq!(ArchiveFile::open(file.path()).unwrap().names, [PAUSE_IMAGE]);
    }
}

//! Imports the archives of the images folder when the node starts. No file in it keeps the node or another archive from working.
//!
//! A marker beside each archive holds its stamp and then its names, one a line. An unchanged archive is not read again
//! while the runtime has those names.

use std::path::{Path, PathBuf};

use balsa_base::causes::with_causes;
use tracing::{info, warn};

use super::contents::Contents;
use super::{Error, Importer};
use crate::blocking;
use crate::runtime::operator_file;
use crate::runtime::rejection::Rejection;

/// Those of k3s, and `.tar.xz`. The reader explains which of them it cannot decompress.
const SUFFIXES: [&str; 9] =
    [".tar", ".tar.gz", ".tgz", ".tar.zst", ".tzst", ".tar.bz2", ".tbz", ".tar.lz4", ".tar.xz"];
const MARKER: &str = "imported";

#[derive(Default)]
pub struct Outcome {
    pub imported: usize,
    pub rejections: Vec<Rejection>,
}

/// A folder that is not there is empty.
pub async fn import(importer: &Importer, folder: &Path) -> Outcome {
    let listed = folder.to_owned();
    let paths = blocking::run(move || operator_file::list(&listed)).await.unwrap_or_else(|error| {
        warn!(folder = %folder.display(), %error, "image archives cannot be listed, so none is imported");
        Vec::new()
    });
    let mut outcome = Outcome::default();
    for path in paths.into_iter().filter(|path| path.extension().is_none_or(|it| it != MARKER)) {
        let name = path.to_string_lossy().to_lowercase();
        if !SUFFIXES.iter().any(|suffix| name.ends_with(suffix)) {
            warn!(file = %path.display(), "skipped: name an image archive *.tar, *.tar.gz or *.tar.zst");
            continue;
        }
        match import_file(importer, &path).await {
            Ok(is_imported) => outcome.imported += usize::from(is_imported),
            Err(error) => {
                let message = format!(
                    "an image archive is not imported; remove {}, or replace it and restart Balsa: {}",
                    path.display(),
                    cause(&error)
                );
                warn!("{message}");
                outcome.rejections.push(blocking::run(move || Rejection::of(&[path], message)).await);
            }
        }
    }
    outcome
}

/// False if the runtime has its images already.
async fn import_file(importer: &Importer, path: &Path) -> Result<bool, Error> {
    let marker = marker_of(path);
    let noted = tokio::fs::read_to_string(&marker).await.unwrap_or_default();
    let stamped = path.to_owned();
    let stamp = blocking::run(move || operator_file::stamp(&stamped)).await;
    let is_unchanged = stamp.is_some() && noted.lines().next() == stamp.as_deref();
    // The marker of an earlier release has no names.
    let mut is_complete = is_unchanged && noted.lines().count() > 1;
    for name in noted.lines().skip(1) {
        is_complete = is_complete && importer.shows(name, None).await;
    }
    if is_complete {
        return Ok(false);
    }

    let opened = path.to_owned();
    let scratch = importer.scratch().to_owned();
    let contents = blocking::run(move || Contents::read(operator_file::open(&opened)?, &scratch)).await;
    let mut contents = contents.map_err(|source| Error::Read { path: path.to_owned(), source })?;
    for reason in &contents.skipped {
        warn!(archive = %path.display(), "an image is skipped: {reason}");
    }
    let names: Vec<_> = contents.images.iter().map(|image| image.name.clone()).collect();
    if is_unchanged {
        // A name that is there may belong to a newer image, from `balsa image import` or a pull.
        for image in std::mem::take(&mut contents.images) {
            if !importer.shows(&image.name, None).await {
                contents.images.push(image);
            }
        }
    }
    let is_needed = !contents.images.is_empty();
    if is_needed {
        importer.load(contents, path).await?;
        info!(archive = %path.display(), images = ?names, "image archive imported");
    }
    let text = format!("{}\n{}\n", stamp.unwrap_or_default(), names.join("\n"));
    if let Err(error) = tokio::fs::write(&marker, text).await {
        warn!(marker = %marker.display(), %error, "the archive will be imported again at the next start");
    }
    Ok(is_needed)
}

fn marker_of(archive: &Path) -> PathBuf {
    if archive.extension().is_some_and(|it| it == "tar") {
        archive.with_extension(MARKER)
    } else {
        archive.with_added_extension(MARKER)
    }
}

/// Without the archive's path, which the message has already.
fn cause(error: &Error) -> String {
    if let Error::Read { source, .. } = error { source.to_string() } else { with_causes(error) }
}

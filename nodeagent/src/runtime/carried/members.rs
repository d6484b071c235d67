//! Finds the files in a tar archive by their headers, and reads them in any order. It blocks.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Component, Path, PathBuf};

use crate::limits;

pub struct Members {
    file: File,
    by_path: BTreeMap<PathBuf, Member>,
}

/// The place of a file's content in the archive.
#[derive(Clone, Copy)]
pub struct Member {
    offset: u64,
    pub size: u64,
}

impl Members {
    pub fn scan(mut file: File) -> io::Result<Self> {
        file.rewind()?;
        let length = file.metadata()?.len();
        let mut by_path = BTreeMap::new();
        let mut links = Vec::new();
        for (count, entry) in tar::Archive::new(&file).entries_with_seek()?.enumerate() {
            if count == limits::IMAGE_ARCHIVE_FILES {
                return Err(io::Error::other(format!("it has more than {count} files")));
            }
            // The library's own message quotes the bytes that it could not parse.
            let entry = entry.map_err(|error| match error.kind() {
                io::ErrorKind::Other => io::Error::other("it is not a complete tar archive"),
                _ => error,
            })?;
            let path = clean(&entry.path()?);
            let member = Member { offset: entry.raw_file_position(), size: entry.size() };
            if member.offset.saturating_add(member.size) > length {
                return Err(io::Error::other(format!("the file is truncated within {}", path.display())));
            }
            let kind = entry.header().entry_type();
            match entry.link_name()? {
                // Docker stores a layer that two images share as a link.
                Some(target) if kind.is_symlink() => {
                    links.push((clean(&path.with_file_name(target.as_os_str())), path))
                }
                Some(target) if kind.is_hard_link() => links.push((clean(&target), path)),
                _ if kind.is_file() => drop(by_path.insert(path, member)),
                _ => {}
            }
        }
        for (target, path) in links {
            if let Some(member) = by_path.get(&target).copied() {
                by_path.insert(path, member);
            }
        }
        Ok(Self { file, by_path })
    }

    pub fn find(&self, path: &str) -> Option<Member> {
        self.by_path.get(&clean(Path::new(path))).copied()
    }

    /// All readers share one position, so only the newest may be used.
    pub fn reader(&self, member: Member) -> io::Result<impl Read> {
        (&self.file).seek(SeekFrom::Start(member.offset))?;
        Ok((&self.file).take(member.size))
    }

    /// For an index, a manifest or a config.
    pub fn document(&self, member: Member) -> io::Result<Vec<u8>> {
        if member.size > limits::IMAGE_INDEX_BYTES {
            return Err(io::Error::other(format!(
                "it has a manifest of {} bytes, which is too large",
                member.size
            )));
        }
        let mut bytes = Vec::new();
        self.reader(member)?.read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

/// Resolves `.` and `..`. The result is only a key, and never a path on the host.
fn clean(path: &Path) -> PathBuf {
    let mut cleaned = PathBuf::new();
    for component in path.components() {
        match component {
            Component::Normal(name) => cleaned.push(name),
            Component::ParentDir => drop(cleaned.pop()),
            Component::CurDir | Component::RootDir | Component::Prefix(_) => {}
        }
    }
    cleaned
}

//! A disk behind a page cache: what was not synced is seen by the next process, and gone after a power cut.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use balsa_store::consensus::wal::{Disk, LogFile};
use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;

/// Small, so that a few entries go through several.
const SEGMENT_BYTES: u64 = 2048;

/// Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct PageCache(Arc<Mutex<Inner>>);

#[derive(Debug, Default)]
struct Inner {
    /// As processes see them, and as they are after a power cut. Folders have an empty file.
    seen: Names,
    stable: Names,
    /// How many syncs the process lives to see; `None`: all.
    syncs_left: Option<usize>,
}

type Names = BTreeMap<PathBuf, Arc<Content>>;

#[derive(Debug, Default)]
struct Content {
    seen: Mutex<Vec<u8>>,
    stable: Mutex<Vec<u8>>,
}

#[derive(Debug)]
struct Open {
    disk: PageCache,
    content: Arc<Content>,
}

impl PageCache {
    /// The process is killed right before the sync after so many.
    pub fn kill_after(&self, syncs: usize) {
        self.0.lock().syncs_left = Some(syncs);
    }

    /// Another process; whether the one before was killed.
    pub fn restart(&self) -> bool {
        self.0.lock().syncs_left.take() == Some(0)
    }

    pub fn cut_power(&self) {
        let mut inner = self.0.lock();
        let is_reachable =
            |path: &Path| path.ancestors().skip(1).all(|dir| is_root(dir) || inner.stable.contains_key(dir));
        inner.seen = inner
            .stable
            .iter()
            .filter(|(path, _)| is_reachable(path))
            .map(|(p, c)| (p.clone(), c.clone()))
            .collect();
        for content in inner.seen.values() {
            content.seen.lock().clone_from(&content.stable.lock());
        }
    }

    fn sync(&self, work: impl FnOnce(&mut Inner)) -> io::Result<()> {
        let mut inner = self.0.lock();
        match &mut inner.syncs_left {
            Some(0) => return Err(io::Error::other("the process is killed")),
            Some(left) => *left -= 1,
            None => {}
        }
        work(&mut inner);
        Ok(())
    }
}

fn is_root(dir: &Path) -> bool {
    dir.parent().is_none()
}

impl Disk for PageCache {
    fn make_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.lock().seen.entry(dir.to_owned()).or_default();
        Ok(())
    }

    fn lock(&self, _: &Path) -> io::Result<Box<dyn Debug + Send + Sync>> {
        Ok(Box::new(()))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        Ok(self.0.lock().seen.keys().filter(|path| path.parent() == Some(dir)).cloned().collect())
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn LogFile>> {
        let content = self.0.lock().seen.get(path).cloned().ok_or(io::ErrorKind::NotFound)?;
        Ok(Arc::new(Open { disk: self.clone(), content }))
    }

    fn create(&self, path: &Path, bytes: u64) -> io::Result<Arc<dyn LogFile>> {
        let content = Arc::new(Content::default());
        content.seen.lock().resize(bytes as usize, 0);
        content.stable.lock().resize(bytes as usize, 0);
        self.0.lock().seen.insert(path.to_owned(), content.clone());
        Ok(Arc::new(Open { disk: self.clone(), content }))
    }

    fn reuse(&self, path: &Path) -> io::Result<Option<Arc<dyn LogFile>>> {
        let file = self.open(path)?;
        Ok((file.read_all()?.len() as u64 == SEGMENT_BYTES).then_some(file))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut inner = self.0.lock();
        let content = inner.seen.remove(from).ok_or(io::ErrorKind::NotFound)?;
        inner.seen.insert(to.to_owned(), content);
        Ok(())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.0.lock().seen.remove(path).map(drop).ok_or(io::ErrorKind::NotFound.into())
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.sync(|inner| {
            inner.stable.retain(|path, _| path.parent() != Some(dir));
            let names = inner.seen.iter().filter(|(path, _)| path.parent() == Some(dir));
            inner.stable.extend(names.map(|(path, content)| (path.clone(), content.clone())));
        })
    }

    fn segment_bytes(&self) -> u64 {
        SEGMENT_BYTES
    }

    fn wants_spares(&self) -> bool {
        false
    }

    fn syncing(&self) -> Option<BoxFuture<'static, io::Result<()>>> {
        None
    }
}

impl LogFile for Open {
    fn read_all(&self) -> io::Result<Bytes> {
        Ok(self.content.seen.lock().clone().into())
    }

    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        let from = offset as usize;
        let content = self.content.seen.lock();
        bytes.copy_from_slice(content.get(from..from + bytes.len()).ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let from = offset as usize;
        self.content.seen.lock()[from..from + bytes.len()].copy_from_slice(bytes);
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        self.disk.sync(|_| self.content.stable.lock().clone_from(&self.content.seen.lock()))
    }
}

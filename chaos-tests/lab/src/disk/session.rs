//! Answers the kernel's FUSE requests for one mount.
//!
//! One thread serves them on purpose: a slow disk delays every caller.

use std::ffi::OsStr;
use std::fs::File;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use fuser::{
    BsdFileFlags, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, LockOwner,
    OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry,
    ReplyStatfs, ReplyWrite, Request, Session, SessionACL, TimeOrNow, WriteFlags,
};
use nix::errno::Errno;
use nix::libc::FALLOC_FL_KEEP_SIZE;

use super::content::PAGE_BYTES;
use super::state::{Disk, Kind, Trouble};

/// The size that `statfs` reports.
const SIZE_BYTES: u64 = 8 << 30;
/// Only this kernel changes the files, so its cache stays true.
const VALID: Duration = Duration::from_secs(3600);

/// Serves until the file system is unmounted or the connection aborted.
pub fn serve(device: File, disk: &Arc<Mutex<Disk>>) {
    let session =
        Session::from_fd(Mounted(disk.clone()), device.into(), SessionACL::All, fuser::Config::default());
    // A power cut aborts the connection, which ends the session with an error.
    drop(session.and_then(Session::run));
}

struct Mounted(Arc<Mutex<Disk>>);

impl Mounted {
    fn disk(&self) -> MutexGuard<'_, Disk> {
        // A panic elsewhere does not damage the state: each method leaves it whole.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits without the lock, so that a fault can be changed meanwhile.
    fn disk_after(&self, delay: impl FnOnce(Trouble) -> Duration) -> MutexGuard<'_, Disk> {
        let trouble = self.disk().trouble;
        std::thread::sleep(delay(trouble));
        self.disk()
    }

    /// Finds or makes an inode by its name, and counts that the kernel knows it.
    fn named(
        &self,
        name: &OsStr,
        find: impl FnOnce(&mut Disk, &str) -> Result<u64, Errno>,
    ) -> Result<FileAttr, Errno> {
        let mut disk = self.disk();
        let number = find(&mut disk, text(name)?)?;
        disk.remember(number);
        attributes(&disk, number)
    }
}

impl Filesystem for Mounted {
    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        entry(self.named(name, |disk, name| disk.lookup(parent.0, name)), reply);
    }

    fn forget(&self, _: &Request, inode: INodeNo, count: u64) {
        self.disk().forget(inode.0, count);
    }

    fn getattr(&self, _: &Request, inode: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        attr(attributes(&self.disk(), inode.0), reply);
    }

    fn setattr(
        &self,
        _: &Request,
        inode: INodeNo,
        mode: Option<u32>,
        _uid: Option<u32>,
        _gid: Option<u32>,
        size: Option<u64>,
        _: Option<TimeOrNow>,
        _: Option<TimeOrNow>,
        _: Option<SystemTime>,
        _: Option<FileHandle>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<BsdFileFlags>,
        _: bool,
        reply: ReplyAttr,
    ) {
        let set = |disk: &mut Disk| {
            size.map_or(Ok(()), |size| disk.truncate(inode.0, size))?;
            mode.map_or(Ok(()), |mode| disk.set_mode(inode.0, mode))?;
            attributes(disk, inode.0)
        };
        attr(set(&mut self.disk()), reply);
    }

    fn mknod(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: u32,
        _: u32,
        _: u32,
        _: Owner,
        reply: ReplyEntry,
    ) {
        entry(self.named(name, |disk, name| disk.create(parent.0, name, mode)), reply);
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: u32,
        _: u32,
        _: Owner,
        reply: ReplyEntry,
    ) {
        entry(self.named(name, |disk, name| disk.make_folder(parent.0, name, mode)), reply);
    }

    fn create(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: u32,
        _: u32,
        _: i32,
        _: bool,
        _: Owner,
        reply: ReplyCreate,
    ) {
        match self.named(name, |disk, name| disk.create(parent.0, name, mode)) {
            Ok(made) => reply.created(&VALID, &made, Generation(0), FileHandle(0), FopenFlags::empty()),
            Err(errno) => reply.error(code(errno)),
        }
    }

    fn link(&self, _: &Request, inode: INodeNo, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        entry(self.named(name, |disk, name| disk.link(inode.0, parent.0, name).map(|()| inode.0)), reply);
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        done(text(name).and_then(|name| self.disk().unlink(parent.0, name)), reply);
    }

    fn rmdir(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        done(text(name).and_then(|name| self.disk().remove_folder(parent.0, name)), reply);
    }

    fn rename(
        &self,
        _: &Request,
        from: INodeNo,
        name: &OsStr,
        to: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        let rename = |disk: &mut Disk| {
            let (name, new_name) = (text(name)?, text(new_name)?);
            if !RenameFlags::RENAME_NOREPLACE.contains(flags) {
                return Err(Errno::EINVAL);
            }
            if !flags.is_empty() && disk.lookup(to.0, new_name).is_ok() {
                return Err(Errno::EEXIST);
            }
            disk.rename((from.0, name), (to.0, new_name))
        };
        done(rename(&mut self.disk()), reply);
    }

    fn read(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        match self.disk().file(inode.0) {
            Ok(file) => reply.data(&file.live.read(offset, size.into())),
            Err(errno) => reply.error(code(errno)),
        }
    }

    fn write(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        offset: u64,
        data: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        match self.disk_after(|trouble| trouble.write_delay).write(inode.0, offset, data) {
            Ok(()) => reply.written(data.len() as u32),
            Err(errno) => reply.error(code(errno)),
        }
    }

    fn fallocate(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        offset: u64,
        length: u64,
        mode: i32,
        reply: ReplyEmpty,
    ) {
        let allocated = match mode {
            0 | FALLOC_FL_KEEP_SIZE if length > SIZE_BYTES => Err(Errno::EFBIG),
            0 | FALLOC_FL_KEEP_SIZE => self.disk().allocate(inode.0, offset, length, mode != 0),
            _ => Err(Errno::EOPNOTSUPP),
        };
        done(allocated, reply);
    }

    fn fsync(&self, _: &Request, inode: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        done(self.disk_after(|trouble| trouble.sync_delay).sync_file(inode.0), reply);
    }

    fn fsyncdir(&self, _: &Request, inode: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        done(self.disk_after(|trouble| trouble.sync_delay).sync_folder(inode.0), reply);
    }

    /// The offset counts entries.
    fn readdir(&self, _: &Request, inode: INodeNo, _: FileHandle, offset: u64, mut reply: ReplyDirectory) {
        let disk = self.disk();
        let folder = match disk.folder(inode.0) {
            Ok(folder) => folder,
            Err(errno) => return reply.error(code(errno)),
        };
        for (next, (name, number)) in (1..).zip(&folder.live).skip(offset as usize) {
            let kind = attributes(&disk, *number).map_or(FileType::RegularFile, |found| found.kind);
            let is_full = reply.add(INodeNo(*number), next, kind, name);
            if is_full {
                break;
            }
        }
        reply.ok();
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let disk = self.disk();
        let free =
            if disk.trouble.full { 0 } else { SIZE_BYTES.saturating_sub(disk.used_bytes()) / PAGE_BYTES };
        let page = PAGE_BYTES as u32;
        reply.statfs(SIZE_BYTES / PAGE_BYTES, free, free, 1 << 20, 1 << 20, page, 255, page);
    }
}

fn attributes(disk: &Disk, number: u64) -> Result<FileAttr, Errno> {
    let inode = disk.inode(number)?;
    let (kind, size, pages) = match &inode.kind {
        Kind::Folder(_) => (FileType::Directory, 0, 0),
        Kind::File(file) => (FileType::RegularFile, file.live.size, file.live.page_count()),
    };
    Ok(FileAttr {
        ino: INodeNo(number),
        size,
        blocks: pages * (PAGE_BYTES / 512),
        atime: inode.modified,
        mtime: inode.modified,
        ctime: inode.modified,
        crtime: inode.modified,
        kind,
        perm: (inode.mode & 0o7777) as u16,
        nlink: 1,
        uid: 0,
        gid: 0,
        rdev: 0,
        blksize: PAGE_BYTES as u32,
        flags: 0,
    })
}

fn text(name: &OsStr) -> Result<&str, Errno> {
    name.to_str().ok_or(Errno::EINVAL)
}

fn code(errno: Errno) -> fuser::Errno {
    fuser::Errno::from_i32(errno as i32)
}

fn entry(result: Result<FileAttr, Errno>, reply: ReplyEntry) {
    match result {
        Ok(found) => reply.entry(&VALID, &found, Generation(0)),
        Err(errno) => reply.error(code(errno)),
    }
}

fn attr(result: Result<FileAttr, Errno>, reply: ReplyAttr) {
    match result {
        Ok(found) => reply.attr(&VALID, &found),
        Err(errno) => reply.error(code(errno)),
    }
}

fn done(result: Result<(), Errno>, reply: ReplyEmpty) {
    match result {
        Ok(()) => reply.ok(),
        Err(errno) => reply.error(code(errno)),
    }
}

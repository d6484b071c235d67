//! Measures the signals that eviction thresholds refer to. It reads files, so it blocks.

use std::path::Path;

use nix::sys::statvfs::statvfs;
use procfs::{Current, LoadAverage, Meminfo};

use super::thresholds::{Threshold, Thresholds};

/// The signals that settings can name.
pub const NAMED: [(&str, Signal); 6] = [
    ("memory.available", Signal::Memory),
    ("nodefs.available", Signal::Bytes(Disk::Node)),
    ("nodefs.inodesFree", Signal::Inodes(Disk::Node)),
    ("imagefs.available", Signal::Bytes(Disk::Image)),
    ("imagefs.inodesFree", Signal::Inodes(Disk::Image)),
    ("pid.available", Signal::Pids),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Signal {
    Memory,
    /// The room below the limit of `/kubepods`. It has the hard threshold of `Memory`.
    AllocatableMemory,
    Bytes(Disk),
    Inodes(Disk),
    Pids,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Disk {
    /// Holds volumes and logs.
    Node,
    /// Holds images, and with most runtimes the writable layers of containers.
    Image,
}

#[derive(Clone, Copy, Debug)]
pub struct Reading {
    pub signal: Signal,
    pub available: u64,
    pub total: u64,
}

/// Leaves out a signal that cannot be measured; btrfs reports no inodes at all.
pub fn read(node_fs: &Path, image_fs: Option<&Path>) -> Vec<Reading> {
    let all = [
        (Signal::Memory, memory()),
        (Signal::Bytes(Disk::Node), bytes(node_fs)),
        (Signal::Inodes(Disk::Node), inodes(node_fs)),
        (Signal::Bytes(Disk::Image), image_fs.and_then(bytes)),
        (Signal::Inodes(Disk::Image), image_fs.and_then(inodes)),
        (Signal::Pids, pids()),
    ];
    let readings = all
        .into_iter()
        .filter_map(|(signal, it)| it.map(|(available, total)| Reading { signal, available, total }));
    readings.filter(|reading| reading.total > 0).collect()
}

impl Signal {
    pub fn threshold(self, thresholds: &Thresholds) -> Option<Threshold> {
        match self {
            Self::Memory | Self::AllocatableMemory => thresholds.memory_available,
            Self::Bytes(Disk::Node) => thresholds.storage_available,
            Self::Inodes(Disk::Node) => thresholds.storage_inodes_free,
            Self::Bytes(Disk::Image) => thresholds.images_available,
            Self::Inodes(Disk::Image) => thresholds.images_inodes_free,
            Self::Pids => thresholds.pids_available,
        }
    }

    /// As in `evictionHard`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Memory => "memory.available",
            Self::AllocatableMemory => "allocatableMemory.available",
            Self::Bytes(Disk::Node) => "nodefs.available",
            Self::Inodes(Disk::Node) => "nodefs.inodesFree",
            Self::Bytes(Disk::Image) => "imagefs.available",
            Self::Inodes(Disk::Image) => "imagefs.inodesFree",
            Self::Pids => "pid.available",
        }
    }

    pub fn resource(self) -> &'static str {
        match self {
            Self::Memory | Self::AllocatableMemory => "memory",
            Self::Bytes(_) => "ephemeral-storage",
            Self::Inodes(_) => "inodes",
            Self::Pids => "pids",
        }
    }

    pub fn is_of_disk(self) -> bool {
        matches!(self, Self::Bytes(_) | Self::Inodes(_))
    }
}

impl Reading {
    pub fn is_below(&self, thresholds: &Thresholds) -> bool {
        self.signal
            .threshold(thresholds)
            .is_some_and(|threshold| threshold.is_above(self.available, self.total))
    }
}

/// The available amount and the total.
type Amounts = Option<(u64, u64)>;

fn memory() -> Amounts {
    let info = Meminfo::current().ok()?;
    Some((info.mem_available?, info.mem_total))
}

pub fn bytes(path: &Path) -> Amounts {
    let fs = statvfs(path).ok()?;
    Some((
        fs.blocks_available().saturating_mul(fs.fragment_size()),
        fs.blocks().saturating_mul(fs.fragment_size()),
    ))
}

fn inodes(path: &Path) -> Amounts {
    statvfs(path).ok().map(|fs| (fs.files_available(), fs.files()))
}

pub fn pids() -> Amounts {
    let most = u64::try_from(procfs::sys::kernel::pid_max().ok()?).ok()?;
    Some((most.saturating_sub(LoadAverage::current().ok()?.max.into()), most))
}

//! Measures the machine against the eviction thresholds.

use std::path::Path;

use balsa_proto::meta::Quantity;
use nix::sys::statvfs::statvfs;
use procfs::{Current, LoadAverage, Meminfo};

use crate::node::thresholds::Thresholds;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Signal {
    Memory,
    Bytes(Disk),
    Inodes(Disk),
    Pids,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Disk {
    /// Holds volumes and logs.
    Node,
    /// Holds images and the writable layers of containers.
    Image,
}

/// A signal that is below its threshold.
#[derive(Clone, Copy, Debug)]
pub struct Shortage {
    pub signal: Signal,
    threshold: u64,
    available: u64,
}

/// Memory comes first, because it is reclaimed first. A signal that cannot be measured is not short.
pub fn shortages(thresholds: &Thresholds, node_fs: &Path, image_fs: Option<&Path>) -> Vec<Shortage> {
    let readings = [
        (Signal::Memory, thresholds.memory_available, memory()),
        (Signal::Bytes(Disk::Node), thresholds.storage_available, bytes(node_fs)),
        (Signal::Inodes(Disk::Node), thresholds.storage_inodes_free, inodes(node_fs)),
        (Signal::Bytes(Disk::Image), thresholds.images_available, image_fs.and_then(bytes)),
        (Signal::Inodes(Disk::Image), thresholds.images_inodes_free, image_fs.and_then(inodes)),
        (Signal::Pids, thresholds.pids_available, pids()),
    ];
    let short = readings.into_iter().filter_map(|(signal, threshold, reading)| {
        let (threshold, (available, total)) = threshold.zip(reading)?;
        // btrfs reports no inodes at all.
        let is_short = total > 0 && threshold.is_above(available, total);
        is_short.then(|| Shortage { signal, threshold: threshold.of(total), available })
    });
    short.collect()
}

impl Signal {
    pub fn resource(self) -> &'static str {
        match self {
            Self::Memory => "memory",
            Self::Bytes(_) => "ephemeral-storage",
            Self::Inodes(_) => "inodes",
            Self::Pids => "pids",
        }
    }

    pub fn is_of_disk(self) -> bool {
        matches!(self, Self::Bytes(_) | Self::Inodes(_))
    }
}

impl Shortage {
    /// For the status of the victim, in the form that alerts match on.
    pub fn message(&self) -> String {
        let [threshold, available] =
            [self.threshold, self.available].map(|it| Quantity::from_bytes(it.cast_signed()));
        let resource = self.signal.resource();
        format!(
            "The node was low on resource: {resource}. Threshold quantity: {threshold}, available: {available}. "
        )
    }
}

/// The available amount and the total.
type Reading = Option<(u64, u64)>;

fn memory() -> Reading {
    let info = Meminfo::current().ok()?;
    Some((info.mem_available?, info.mem_total))
}

fn bytes(path: &Path) -> Reading {
    let fs = statvfs(path).ok()?;
    Some((
        fs.blocks_available().saturating_mul(fs.fragment_size()),
        fs.blocks().saturating_mul(fs.fragment_size()),
    ))
}

fn inodes(path: &Path) -> Reading {
    statvfs(path).ok().map(|fs| (fs.files_available(), fs.files()))
}

fn pids() -> Reading {
    let most = u64::try_from(procfs::sys::kernel::pid_max().ok()?).ok()?;
    Some((most.saturating_sub(LoadAverage::current().ok()?.max.into()), most))
}

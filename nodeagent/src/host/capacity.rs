//! What the node has, and what of it pods may use.

use std::collections::BTreeMap;
use std::path::Path;

use balsa_machinery::Quantity;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity as RawQuantity;
use nix::sys::statvfs::statvfs;
use procfs::{CpuInfo, Current, Meminfo};

use super::huge_pages;
use super::thresholds::{Threshold, Thresholds};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Capacity {
    pub cpu_millis: i64,
    pub memory_bytes: i64,
    pub ephemeral_storage_bytes: i64,
    pub pods: i64,
    /// The part of the memory that the pools of huge pages take.
    pub huge_page_bytes: i64,
}

/// Taken away from pods by configuration (kubeReserved plus systemReserved).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Reserved {
    pub cpu_millis: i64,
    pub memory_bytes: i64,
    pub ephemeral_storage_bytes: i64,
}

pub type ResourceList = BTreeMap<String, RawQuantity>;

impl Capacity {
    pub fn read(root_dir: &Path, max_pods: u32) -> Self {
        let cores = CpuInfo::current().map(|info| info.num_cores()).unwrap_or(1);
        let memory = Meminfo::current().map(|info| info.mem_total).unwrap_or_default();
        let storage = statvfs(root_dir).map(|fs| u128::from(fs.blocks()) * u128::from(fs.fragment_size()));
        Self {
            cpu_millis: i64::try_from(cores).unwrap_or(1) * 1000,
            memory_bytes: i64::try_from(memory).unwrap_or(i64::MAX),
            ephemeral_storage_bytes: i64::try_from(storage.unwrap_or_default()).unwrap_or(i64::MAX),
            pods: i64::from(max_pods),
            huge_page_bytes: huge_pages::pools().iter().map(|(_, bytes)| bytes).sum(),
        }
    }

    /// With the default eviction thresholds.
    pub fn allocatable(self, reserved: Reserved) -> Self {
        self.allocatable_above(reserved, &Thresholds::default())
    }

    /// Pods may request neither the reserved amounts nor the eviction thresholds.
    pub fn allocatable_above(self, reserved: Reserved, thresholds: &Thresholds) -> Self {
        let left = |total: i64, reserved: i64, threshold: Option<Threshold>| {
            let kept = threshold.map_or(0, |threshold| threshold.of(total.cast_unsigned()));
            (total - reserved).saturating_sub_unsigned(kept).max(0)
        };
        Self {
            cpu_millis: left(self.cpu_millis, reserved.cpu_millis, None),
            memory_bytes: left(
                self.memory_bytes,
                reserved.memory_bytes + self.huge_page_bytes,
                thresholds.memory_available,
            ),
            ephemeral_storage_bytes: left(
                self.ephemeral_storage_bytes,
                reserved.ephemeral_storage_bytes,
                thresholds.storage_available,
            ),
            ..self
        }
    }

    pub fn to_list(self) -> ResourceList {
        let raw = |quantity: Quantity| RawQuantity(quantity.to_string());
        // Whole KiB in canonical form: what the API server gives back is then equal to what was sent.
        let kibibytes = |bytes: i64| raw(Quantity::from_bytes(bytes / 1024 * 1024));
        let mut list = BTreeMap::from([
            ("cpu".to_owned(), raw(Quantity::from_millis(self.cpu_millis))),
            ("memory".to_owned(), kibibytes(self.memory_bytes)),
            ("ephemeral-storage".to_owned(), kibibytes(self.ephemeral_storage_bytes)),
            ("pods".to_owned(), raw(Quantity::from_units(self.pods))),
        ]);
        list.extend(huge_pages::pools().into_iter().map(|(size, bytes)| (size.resource(), kibibytes(bytes))));
        list
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allocatable_leaves_what_is_reserved_and_the_eviction_threshold() {
        let capacity = Capacity {
            cpu_millis: 2000,
            memory_bytes: 1 << 30,
            ephemeral_storage_bytes: 1000 << 20,
            pods: 110,
            huge_page_bytes: 4 << 20,
        };
        let reserved = Reserved { cpu_millis: 250, memory_bytes: 20 << 20, ephemeral_storage_bytes: 0 };
        let list = capacity.allocatable(reserved).to_list();
        let text = |name: &str| list[name].0.clone();
        assert_eq!(
            (text("cpu"), text("memory"), text("pods")),
            ("1750m".into(), "900Mi".into(), "110".into())
        );
    }
}

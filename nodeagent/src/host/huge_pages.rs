//! The machine's pools of huge pages, and the names of their sizes in the API and in the kernel.

use balsa_machinery::Quantity;

/// In bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PageSize(pub u64);

impl PageSize {
    /// Reads a name such as `hugepages-2Mi`.
    pub fn of_resource(name: &str) -> Option<Self> {
        u64::try_from(Quantity::parse(name.strip_prefix("hugepages-")?).ok()?.value()).ok().map(Self)
    }

    pub fn resource(self) -> String {
        format!("hugepages-{}", Quantity::from_bytes(self.0.cast_signed()))
    }

    /// As in `hugetlb.2MB.max`.
    pub fn kernel_name(self) -> String {
        let (shift, unit) =
            [(30, "GB"), (20, "MB")].into_iter().find(|(shift, _)| self.0 >> shift > 0).unwrap_or((10, "KB"));
        format!("{}{unit}", self.0 >> shift)
    }
}

/// Each size that the kernel knows, with the bytes that are set aside for it.
#[expect(clippy::disallowed_methods, reason = "it uses files of the kernel, which are in memory")]
pub fn pools() -> Vec<(PageSize, i64)> {
    let folders = std::fs::read_dir("/sys/kernel/mm/hugepages").into_iter().flatten().flatten();
    let pools = folders.filter_map(|folder| {
        let size = PageSize::of_resource(&folder.file_name().to_str()?.replace("kB", "Ki"))?;
        let pages: i64 =
            std::fs::read_to_string(folder.path().join("nr_hugepages")).ok()?.trim().parse().ok()?;
        Some((size, pages.saturating_mul(size.0.cast_signed())))
    });
    pools.collect()
}

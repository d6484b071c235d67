//! The memory that this process may use.

use std::fs::read_to_string;

/// The machine's memory, or the limit of the container's cgroup if that is lower. None if neither can be read.
#[expect(clippy::disallowed_methods, reason = "two files of the kernel, read once at the start")]
pub(super) fn usable_bytes() -> Option<usize> {
    let machine = read_to_string("/proc/meminfo").ok().and_then(|text| total_bytes(&text));
    let container =
        read_to_string("/sys/fs/cgroup/memory.max").ok().and_then(|text| text.trim().parse().ok());
    machine.into_iter().chain(container).min()
}

fn total_bytes(meminfo: &str) -> Option<usize> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    line.trim().strip_suffix(" kB")?.parse::<usize>().ok()?.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_total_is_given_in_kibibytes() {
        assert_eq!(super::total_bytes("MemTotal:        2048 kB\nMemFree: 1 kB\n"), Some(2 << 20));
    }
}

//! Lets a program that embeds the store turn on two flags which `Config` has no fields for. Balsa's binaries do not use it.

use std::sync::atomic::{AtomicBool, Ordering};

static IS_ADOPTED: AtomicBool = AtomicBool::new(false);

/// Members that start afterwards behave as with `--hash-compactions --reconfig-settle-time=5s`.
pub fn adopt() {
    IS_ADOPTED.store(true, Ordering::Relaxed);
}

pub(crate) fn is_adopted() -> bool {
    IS_ADOPTED.load(Ordering::Relaxed)
}

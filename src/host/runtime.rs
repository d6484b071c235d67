//! Configures the async runtimes on which the components run.

use tokio::runtime::Builder;

/// Parsers limit their depth to what fits into tokio's default of 2 MiB when optimized. The quick build's frames are several times as large.
const STACK_BYTES: usize = if cfg!(balsa_package) { 2 << 20 } else { 16 << 20 };

pub fn builder() -> Builder {
    let mut builder = Builder::new_multi_thread();
    builder.enable_all().thread_stack_size(STACK_BYTES);
    builder
}

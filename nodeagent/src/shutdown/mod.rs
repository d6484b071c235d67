//! Delays a poweroff or reboot through logind while the pods stop, the lowest priority first.
//!
//! ```text
//! holds logind's delay lock ──PrepareForShutdown(true)──► not ready, admits no pod, ends pods ──► drops the lock
//!        ▲──────────────────────────────PrepareForShutdown(false)───────────────────────────────────┘
//! ```
//! Nothing runs unless a grace period is set. A cancelled shutdown spares the stages that have not begun.
//! Source: KEP-2000, KEP-2712.

mod bus;
mod delay;
mod logind;
pub mod message;
mod run;
mod stages;

#[cfg(test)]
mod shutdown_test;

pub use delay::DelayFile;
pub use run::Inhibitor;
pub use stages::Settings;

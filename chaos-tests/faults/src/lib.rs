//! Injects a fault into a network namespace, a cgroup or a process, counts what it strikes, and undoes it. [`client`] has the faults of API clients.
//!
//! A [`Job`] is written to disk, and a process of its own then holds the fault ([`holder`]). All calls block.
//!
//! | what dies | what ends the fault |
//! |---|---|
//! | nothing | the holder, at the deadline on the monotonic clock |
//! | the holder's parent | the holder, at once |
//! | the holder | the parent, with [`holder::recover`]; or a guard process, if the fault has stopped the parent |
//! | both | the kernel, except for a pause; the next [`holder::recover`] ends that and removes the idle rules |

mod cgroup;
mod compat;
mod dns;
mod fill;
pub mod holder;
mod job;
#[doc(hidden)]
pub mod link_shape;
pub mod namespace;
mod netem;
mod network;
mod pause;
mod pressure;
mod process;
mod queue;
mod rules;
mod suspend;
pub mod unattended;

pub use balsa_base::client_faults as client;
pub use compat::shape;
pub use job::{Action, Effect, Evidence, Job, Process, SPARED_CLIENT_PORTS, Traffic, percent};

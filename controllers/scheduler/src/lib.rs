//! The scheduler: gives each waiting pod a node.
//!
//! ```text
//! feed ──► state: queue ──► decide: filters, scores ──► assumed on a node ──► claims ready  ──► act: pods/binding
//!                   ▲          │ no node passes              │ a write fails
//!                   └──────────┴── preempt, tell why ◄───────┘
//! ```
//! One task owns queue and snapshot, so a decision never sees a half-applied change; writes run beside it. A pod counts on its
//! node from the decision on, so the next decision sees it. Source: the Kubernetes documentation, "Scheduling Framework".

pub(crate) mod args;
mod config;
mod limits;
mod profile;
mod run;

mod act;
mod digest;
mod feed;
pub(crate) mod metrics;
mod queue;
pub(crate) mod snapshot;
mod state;

mod cycle;
mod decide;
mod devices;
mod diagnosis;
mod extender;
mod gang;
mod plugin;
mod plugins;
mod preempt;

pub mod bench;
mod index;
mod interner;
mod node_selector;
mod resources;
mod selector;

#[cfg(test)]
mod run_test;
#[cfg(test)]
mod script_test;

/// The filters by which the daemon set controller judges nodes.
pub(crate) mod filter {
    pub use super::plugins::{node_affinity, taint_toleration};
}

pub use args::ArgsError;
pub use config::Policy;
pub use run::run_scheduler;
#[cfg(test)]
pub(crate) use run::run_with;

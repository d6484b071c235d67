//! Assigns a node to each pending pod.
//!
//! ```text
//! feed ──► state: queue ──► decide: filters, scores ──► assumed on a node ──► claims ready  ──► act: pods/binding
//!                   ▲          │ no node passes              │ a write fails
//!                   └──────────┴── preempt, tell why ◄───────┘
//! ```
//! One task owns queue and snapshot, so a decision never sees a half-applied change; writes run beside it. A pod counts on its
//! node from the decision on, so the next decision sees it. Source: the Kubernetes documentation, "Scheduling Framework".

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod args;
mod config;
mod limits;
mod profile;
mod run;

mod act;
mod digest;
mod feed;
mod metrics;
mod queue;
mod snapshot;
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
mod facts;
mod index;
mod interner;
mod node_selector;
mod parse;
mod resources;
mod selector;
mod table;

#[cfg(test)]
mod run_test;
#[cfg(test)]
mod script_test;

pub use args::{ArgsError, SchedulerArgs, SchedulerConfig};
pub use config::Policy;
pub use limits::WRITES_IN_FLIGHT;
pub use run::{run_scheduler, run_with};

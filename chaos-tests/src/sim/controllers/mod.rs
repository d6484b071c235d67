//! The simulator's second mode: two controller processes on one store, with stale caches, two leaders, crashes and lost answers.
//!
//! Real: the client with its reflectors, the feeds, the driver, the plans and the actor; the store's transactions, versions and
//! watch hub; the API server's defaults, validation and merge patch. Modelled: the API server's verbs (`api.rs`), since the real
//! ones read the machine's clock and entropy; leader election (`faults.rs`); scheduler and kubelets (`nodes.rs`).
//! There is no raft, admission or authorization. A seed decides everything. Read [`run`] first.

mod api;
mod cluster;
mod faults;
mod history;
mod link;
mod nodes;
mod process;
pub mod properties;
pub mod report;
pub mod run;
pub mod sabotage;
mod store;
mod user;
mod watch;

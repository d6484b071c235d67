//! Sends the same requests to Balsa and to kube-apiserver, and compares the responses.
//!
//! See `docs/how-to/differ.md`.
//!
//! `generate` makes a script from a seed, `session` plays it on each server, and `compare` names the cause of each
//! difference between the answers. `shrink` cuts a script down to what one cause needs. With upstream's answers
//! recorded in it, that script is a test which [`replay_recorded`] runs against Balsa alone.

mod accepted;
mod catalog;
mod client;
mod compare;
mod data;
mod edit;
mod expressions;
mod generate;
mod limits;
mod manifests;
mod mask;
mod mutate;
mod options;
mod pair;
mod policy;
mod protobuf;
mod replay;
mod report;
mod run;
mod script;
mod server;
mod session;
mod shrink;
mod upstream;
mod watch;
mod yaml;

pub use options::Options;
pub use replay::replay_recorded;
pub use run::run;

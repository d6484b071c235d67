//! The control plane for tests, as a user without root meets it.

mod dev_up;
mod envtest;
mod history;
mod init;
mod nesting;
mod nodes;
mod private;
mod user;
mod watch_example;

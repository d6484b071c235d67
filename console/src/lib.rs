//! Serves `balsa console`: a web page on loopback that acts as the user of a kubeconfig (ADR 0046).
//!
//! A page is a function from its URL to HTML. `live` calls it again and sends the result as server-sent events.

mod actions;
mod address;
mod command;
mod frame;
mod limits;
mod live;
mod pages;
mod server;
mod session;
mod view;
mod widgets;

pub use command::{Args, run};

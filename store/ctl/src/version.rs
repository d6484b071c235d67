//! `version` prints the versions of the binary and its API.

use std::path::Path;

use balsa_store::context::SERVER_VERSION;

use super::failure::Failure;
use super::say;

pub fn run() -> Result<(), Failure> {
    let is_etcdctl = std::env::args_os().next().is_some_and(|path| Path::new(&path).ends_with("etcdctl"));
    let (name, version) =
        if is_etcdctl { ("etcdctl", SERVER_VERSION) } else { ("balsactl", env!("CARGO_PKG_VERSION")) };
    say(format!("{name} version: {version}\nAPI version: 3.7\n"))
}

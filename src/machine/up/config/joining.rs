//! Turns the first `balsa up` of a machine into `balsa join` if its configuration names a cluster.
//!
//! An enrolled machine never joins by itself: an old token must not stop its start, nor a valid one undo its removal.

use std::ffi::OsString;

use anyhow::{Result, ensure};
use balsa_nodeagent::config_file::{Document, kind};

use super::{line, plain};
use crate::cluster::machines::{State, restore_stage};
use crate::host::layout::Layout;
use crate::host::presence::exists;

pub fn is_wanted(words: &[OsString], documents: &[Document], layout: &Layout) -> Result<bool> {
    let keys = plain(documents);
    let has = |name: &str| keys.iter().any(|(key, value)| key == name && !value.is_null());
    let has_kind = |name: &str| documents.iter().any(|document| kind(document) == name);
    let is_kubeadm_join = has_kind("JoinConfiguration") && !has_kind("InitConfiguration");
    if !(has("server") || has("token") || is_kubeadm_join)
        || !line::values(words, "print-flags").is_empty()
        || exists(&restore_stage::marker(layout))?
    {
        return Ok(false);
    }
    if let Some(state) = State::find(layout)? {
        if has("server") && state.is_sole() {
            eprintln!(
                "balsa: warning: the key server has no effect, because this machine has a cluster of its own: to join another, first run balsa down --wipe"
            );
        }
        return Ok(false);
    }
    ensure!(
        has("server") && (has("token") || std::env::var_os("BALSA_TOKEN").is_some()),
        "to join a cluster, set both server and token, as balsa token create prints them; to create one, remove them and any JoinConfiguration"
    );
    Ok(true)
}

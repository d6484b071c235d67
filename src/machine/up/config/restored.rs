//! Handles the keys that name another store than the one that `balsa restore` and `balsa recover` write.
//!
//! Both leave the cluster's only store member on this machine. The file stays as it is, and the next start reads it.

use anyhow::{Result, ensure};
use clap::{ArgMatches, Command};
use serde_json::Value;

use super::{Layer, flag, given_values};
use crate::cluster::machines::State;
use crate::host::layout::Layout;

const EXTERNAL_STORE: &str = "external-store";
const ETCD_SERVERS: &str = "etcd-servers";

/// Takes out the keys that do not apply to `verb`, and refuses one that would undo its work.
pub fn adapt(layer: &mut Layer, verb: &Command, given: &ArgMatches, layout: Option<&Layout>) -> Result<()> {
    if !matches!(verb.get_name(), "restore" | "recover") {
        let is_wanted = layer.iter().any(|(key, value)| key == EXTERNAL_STORE && is_set(value));
        if is_wanted && matches!(verb.get_name(), "up" | "check") && layout.is_some_and(has_the_only_member) {
            eprintln!(
                "balsa: warning: the key {EXTERNAL_STORE} has no effect yet, because this restored machine has the only store member: join store machines, and restart it"
            );
            layer.retain(|(key, _)| key != EXTERNAL_STORE);
        }
        return Ok(());
    }
    let on_line = |name: &str| flag(verb, name).is_some_and(|arg| !given_values(given, arg).is_empty());
    let in_file = |name: &str| layer.iter().any(|(key, value)| key == name && is_set(value));
    // If it were ignored here, the next start would return to the former etcd.
    ensure!(
        !in_file(ETCD_SERVERS) || on_line(ETCD_SERVERS) || on_line("rehearse") || in_file("rehearse"),
        "balsa {} writes a store on this machine, and the file names an external etcd: remove the etcd-* keys or etcd.external first",
        verb.get_name()
    );
    let reads_backup = verb.get_name() == "restore" || on_line("keys-from") || in_file("keys-from");
    layer.retain(|(key, _)| match key.as_str() {
        EXTERNAL_STORE | "print-flags" => false,
        "identity" => reads_backup,
        _ => true,
    });
    Ok(())
}

/// The start itself reports a state that cannot be read.
fn has_the_only_member(layout: &Layout) -> bool {
    State::find(layout).ok().flatten().is_some_and(|state| {
        state.cluster.epoch > 0
            && state.identity.role.has_member()
            && state.token_id.is_none()
            && state.view.store_endpoints.len() <= 1
    })
}

fn is_set(value: &Value) -> bool {
    !balsa_nodeagent::config_file::is_default(value) && value != "false"
}

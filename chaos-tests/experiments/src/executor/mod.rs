//! Carries out the Strikes of one node, machine or API server, and reports what they did. It opens no port.

mod client;
mod hold;
mod machine;
mod probe;
mod requests;
mod resolver;
mod sandbox;
mod store;
mod strike;

use std::collections::HashMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use balsa_base::client_faults::ClientFaults;
use balsa_client::{Client, Event, Reflector, Scope};
use balsa_faults::holder;
use futures::future::BoxFuture;
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;

use crate::api::Strike;
use crate::api::strike::api_server;
use crate::limits::STRIKES_PER_NODE;
use crate::store_check;
pub use hold::recover;
pub use machine::{Component, Machine};

pub struct Config {
    pub client: Client,
    /// The name of the node, or of the machine.
    pub name: String,
    pub arena: Arena,
}

pub enum Arena {
    Pods(Pods),
    Machine(Machine),
    Clients(ClientFaults),
}

pub struct Pods {
    pub runtime_socket: PathBuf,
    /// Has a file for each fault that may be in force.
    pub jobs_dir: PathBuf,
    pub cluster_dns: IpAddr,
    pub cluster_domain: String,
}

/// Runs until it is dropped, which ends all faults.
pub fn run(config: Config) -> BoxFuture<'static, ()> {
    let name = match &config.arena {
        Arena::Machine(machine) => crate::api::strike::machine(&config.name, &machine.uid),
        Arena::Pods(_) => config.name.clone(),
        Arena::Clients(_) => api_server(&config.name),
    };
    let scope = Scope { field_selector: format!("spec.nodeName={name}"), ..Scope::default() };
    let mut reflector = Reflector::<Strike>::new(config.client.clone(), scope);
    let (mut events, config, slots) =
        (reflector.subscribe(), Arc::new(config), Arc::new(Semaphore::new(STRIKES_PER_NODE)));
    let dispatch = async move {
        let mut known = HashMap::<String, watch::Sender<Arc<Strike>>>::new();
        while let Some(event) = events.recv().await {
            match event {
                Event::Applied { new, .. } => {
                    let start = || {
                        let (sender, versions) = watch::channel(new.clone());
                        balsa_base::task::spawn(strike::run(config.clone(), slots.clone(), versions));
                        sender
                    };
                    known.entry(new.uid().to_owned()).or_insert_with(start).send_replace(new);
                }
                Event::Deleted(old) => drop(known.remove(old.uid())),
                Event::Restarted | Event::Synced(_) => {}
            }
        }
    };
    Box::pin(async { tokio::join!(reflector.run(CancellationToken::new()), dispatch).1 })
}

/// Runs a process that an executor has started. Returns `None` for any other subcommand.
pub fn run_child(subcommand: &str, path: &Path) -> Option<anyhow::Result<()>> {
    match subcommand {
        holder::SUBCOMMAND => Some(holder::run(path)),
        holder::GUARD_SUBCOMMAND => Some(holder::guard(path)),
        store_check::SUBCOMMAND => Some(store_check::run(path)),
        _ => None,
    }
}

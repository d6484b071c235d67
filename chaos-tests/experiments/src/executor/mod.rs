//! Carries out the Strikes of one node or API server, and reports what they did. It opens no port.

mod client;
mod hold;
mod probe;
mod requests;
mod resolver;
mod sandbox;
mod strike;

use std::collections::HashMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;

use balsa_client::{Client, Event, Reflector, Scope};
use balsa_faults::client::ClientFaults;
use futures::future::BoxFuture;
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;

use crate::api::Strike;
use crate::api::strike::api_server;
use crate::limits::STRIKES_PER_NODE;
pub use hold::{HOLDER_SUBCOMMAND, recover};

pub struct Config {
    pub client: Client,
    /// The name of the node, or of the API server's machine.
    pub name: String,
    pub arena: Arena,
}

pub enum Arena {
    Pods(Pods),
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
    let name = match config.arena {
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
                        tokio::spawn(strike::run(config.clone(), slots.clone(), versions));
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

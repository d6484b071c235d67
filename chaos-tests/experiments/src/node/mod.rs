//! Carries out the Strikes of one node, and reports what they did. It opens no port.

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
use futures::future::BoxFuture;
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;

use crate::api::Strike;
use crate::limits::STRIKES_PER_NODE;
pub use hold::{HOLDER_SUBCOMMAND, recover};

pub struct Config {
    /// It has the node's identity.
    pub client: Client,
    pub node_name: String,
    pub runtime_socket: PathBuf,
    /// Has a file for each fault that may be in force.
    pub jobs_dir: PathBuf,
    pub cluster_dns: IpAddr,
    pub cluster_domain: String,
}

/// Runs until it is dropped, which ends all faults.
pub fn run(config: Config) -> BoxFuture<'static, ()> {
    let scope = Scope { field_selector: format!("spec.nodeName={}", config.node_name), ..Scope::default() };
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

//! The task that follows Node objects and the kernel's links: it plans, applies, and publishes this node's offer.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use balsa_base::causes::with_causes;
use balsa_client::{Client, Event, ObjectRef, Patch, Reflector, Store};
use k8s_openapi::api::core::v1::Node;
use serde_json::json;
use tokio::sync::mpsc::Receiver;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::warn;

use super::changes::Changes;
use super::cni::{conflist, wiring};
use super::host::Host;
use super::peer::{ANNOTATION, Peer};
use super::plan::plan;
use super::{Error, Mode, NetworkConfig, limits, sysctl};
use crate::firewall::{Opener, Openings};

pub struct Network {
    host: Host,
    /// Without a client no offer is published, and all routes are direct.
    client: Option<Client>,
    nodes: Store<Node>,
    events: Receiver<Event<Node>>,
    changes: Changes,
    /// True once pods can get addresses.
    ready: watch::Sender<bool>,
    openings: watch::Sender<Openings>,
}

/// Starts what `--pod-network` asks for. The caller runs `nodes`.
pub(crate) async fn start(
    config: NetworkConfig,
    client: &Client,
    nodes: &mut Reflector<Node>,
    tasks: &TaskTracker,
    shutdown: &CancellationToken,
) -> Result<(), Error> {
    if config.mode == Mode::External {
        // Flannel and others expect the installer of the machine to set these.
        sysctl::ensure()?;
        if config.cluster_ranges.iter().any(|range| range.addr().is_ipv6()) {
            sysctl::forward_ipv6()?;
        }
    }
    if config.mode.is_own() {
        wiring::prepare(&config.cni_config_directory.join(conflist::FILE_NAME)).await?;
        let mut network = Network { client: Some(client.clone()), ..Network::open(config, nodes)? };
        network.host.prepare_encryption().await?;
        tasks.spawn(network.run(shutdown.clone()));
    }
    Ok(())
}

impl Network {
    /// Sets the kernel switches.
    pub fn open(config: NetworkConfig, nodes: &mut Reflector<Node>) -> Result<Self, Error> {
        Ok(Self {
            host: Host::open(config)?,
            client: None,
            nodes: nodes.store(),
            events: nodes.subscribe(),
            changes: Changes::open()?,
            ready: watch::Sender::new(false),
            openings: watch::Sender::default(),
        })
    }

    /// Turns true when the CNI configuration is written: the node's network condition.
    pub fn ready(&self) -> watch::Receiver<bool> {
        self.ready.subscribe()
    }

    /// Leaves everything in place at shutdown: running pods need it.
    pub async fn run(mut self, shutdown: CancellationToken) {
        let firewalls = Opener::default().run(self.openings.subscribe());
        shutdown.run_until_cancelled(futures::future::join(self.follow(), firewalls)).await;
    }

    async fn follow(&mut self) {
        let (mut told, mut troubled_since) = (BTreeSet::new(), None);
        loop {
            let mut problems = BTreeSet::new();
            let outcome = self.sync(&mut problems).await;
            if let Err(error) = &outcome {
                problems.insert(with_causes(error));
            }
            // A node that joins has no offer for a moment, so only problems that last are logged, each once.
            told.retain(|problem| problems.contains(problem));
            troubled_since = (problems != told).then(|| troubled_since.unwrap_or_else(Instant::now));
            if troubled_since.take_if(|since| since.elapsed() >= limits::RETRY).is_some() {
                problems
                    .difference(&told)
                    .for_each(|problem| warn!("the pod network is not complete: {problem}"));
                told = problems;
            }
            let retry = (outcome.is_err() || troubled_since.is_some()).then_some(limits::RETRY);
            self.wait(retry.or(self.host.revisit())).await;
        }
    }

    /// Returns shortly after a change, so that a burst is one sync, or after `longest`.
    async fn wait(&mut self, longest: Option<Duration>) {
        timeout(longest.unwrap_or(Duration::MAX), self.change()).await.ok();
        let mut pause = std::pin::pin!(sleep(limits::SYNC_PAUSE));
        loop {
            tokio::select! {
                () = &mut pause => return,
                () = self.change() => {}
            }
        }
    }

    async fn change(&mut self) {
        let watched = self.host.watched_links();
        let mut rules_lost = std::pin::pin!(self.host.rules_lost());
        loop {
            tokio::select! {
                () = self.changes.next(&watched) => return,
                () = &mut rules_lost => return,
                Some(event) = self.events.recv() => if matters(&event) { return },
            }
        }
    }

    async fn sync(&mut self, complaints: &mut BTreeSet<String>) -> Result<(), Error> {
        let Some((mut own, others)) = self.peers() else { return Ok(()) };
        let offer = self.host.offer(&own).await?;
        let offer = Some(offer).filter(|offer| self.client.is_some() || offer.wireguard.is_some());
        let is_published = own.offer == offer;
        own.offer = offer;
        let mut applied = Ok(());
        // A Node that was deleted and registered again has no range for a moment, while its pods still need the rules.
        if !own.ranges.is_empty() {
            let plan = plan(&own, &others);
            *complaints = plan.complaints();
            applied = self.host.apply(&plan).await;
            let openings = self.host.openings(&plan);
            if *self.openings.borrow() != openings {
                self.openings.send_replace(openings);
            }
            self.ready.send_replace(self.host.is_configured());
        }
        match &self.client {
            Some(client) if !is_published => applied.and(publish(client, &own).await.map_err(Error::Publish)),
            Some(_) | None => applied,
        }
    }

    /// This node, and the others with the oldest first.
    fn peers(&self) -> Option<(Peer, Vec<Peer>)> {
        // Before the first listing is complete, a missing node means nothing.
        let mut nodes = self.nodes.is_synced().then(|| self.nodes.list())?;
        nodes.sort_by_cached_key(|node| {
            (node.metadata.creation_timestamp.clone(), node.metadata.name.clone())
        });
        let mut peers: Vec<Peer> = nodes.iter().map(|node| Peer::of(node)).collect();
        let position = peers.iter().position(|peer| peer.name == self.host.config.node_name)?;
        Some((peers.remove(position), peers))
    }
}

fn matters(event: &Event<Node>) -> bool {
    match event {
        Event::Applied { old, new } => old.as_deref().map(Peer::of) != Some(Peer::of(new)),
        Event::Deleted(_) | Event::Synced(_) => true,
        Event::Restarted => false,
    }
}

async fn publish(client: &Client, own: &Peer) -> io::Result<()> {
    let patch =
        Patch::Merge(json!({ "metadata": { "annotations": { ANNOTATION: json!(own.offer).to_string() } } }));
    let written = timeout(limits::CALL, client.patch::<Node>(&ObjectRef::new("", &own.name), &patch)).await?;
    written.map(drop).map_err(io::Error::other)
}

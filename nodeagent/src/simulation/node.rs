//! One simulated node, as one task.

use std::collections::{HashMap, VecDeque};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use balsa_client::{Client, Event};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use serde_json::json;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use super::pod::{Host, SimulatedPod};
use super::{Fleet, object, serve, volumes};
use crate::api_link::{self, ApiLink, References};
use crate::event::{Level, recorder};
use crate::limits;
use crate::node::heartbeat;
use crate::pod::status::{NodeSide, is_overruled};
use crate::pod::{facts, references};
use crate::worker::status_writer::{StatusWriter, Target, status_writer};

struct Pods<'a> {
    host: Host<'a>,
    link: Arc<dyn ApiLink>,
    statuses: StatusWriter,
    /// By uid.
    all: HashMap<String, Box<SimulatedPod>>,
    mounts: JoinSet<(Arc<Pod>, anyhow::Result<()>)>,
    /// No address is given out before those of all running pods are known.
    is_synced: bool,
    meter: serve::Meter,
}

/// Ends when its Node is deleted. During an outage, nothing of it is polled.
pub async fn run(
    fleet: Arc<Fleet>,
    name: String,
    free_addresses: VecDeque<Ipv4Addr>,
    client: Client,
    listener: TcpListener,
) {
    let (link, tasks, mut changed_references) = api_link::connect(client, &name);
    let (link, profile, never): (Arc<dyn ApiLink>, _, _) =
        (Arc::new(link), &fleet.simulation.profile, CancellationToken::new);
    let mut reflector = tasks.into_pods();
    let ((statuses, writer), (events, poster), (asks, asked)) =
        (status_writer(link.clone()), recorder(link.clone(), &name), mpsc::channel(1));
    let side = NodeSide {
        host_ips: vec![fleet.simulation.address.to_string()],
        runtime_name: "simulated".to_owned(),
    };
    let pods = Pods {
        host: Host { profile, side, events, free_addresses },
        link: link.clone(),
        statuses,
        all: HashMap::new(),
        mounts: JoinSet::new(),
        is_synced: false,
        meter: Default::default(),
    };
    let mut life = Box::pin(async {
        tokio::select! {
            () = pods.run(reflector.subscribe(), asked) => {}
            () = reflector.run(never()) => {}
            () = writer.run(never()) => {}
            () = poster.run(never()) => {}
            () = heartbeat::run(link.clone(), name.clone(), never()) => {}
            () = keep_ready(&*link, &name) => {}
            () = fleet.server.serve(listener, &link, &name, asks) => {}
            () = async { while changed_references.recv().await.is_some() {} } => {}
        }
    });
    let Some(every) = profile.node_fails_every else { return life.await };
    while timeout(every.draw().mul_f64((1.0 - rand::random::<f64>()).ln().abs()), &mut life).await.is_err() {
        sleep(profile.node_outage.draw()).await;
    }
}

/// Reports at intervals, and when the control plane has marked the node as silent. Returns when the Node is gone.
async fn keep_ready(link: &dyn ApiLink, name: &str) {
    let (mut changes, mut due) =
        (link.node_changes(), Instant::now() + limits::NODE_STATUS_REPORT.mul_f64(rand::random()));
    loop {
        let node = link.followed_node(name).await;
        let told =
            node.as_ref().and_then(|node| node.status.as_ref()?.conditions.as_deref()).unwrap_or_default();
        if due <= Instant::now() || !told.iter().any(|one| one.type_ == "Ready" && one.status == "True") {
            due = Instant::now()
                + match link
                    .patch_node_status(name, json!({ "status": { "conditions": object::healthy(told) } }))
                    .await
                {
                    Ok(_) => heartbeat::status_pause(),
                    Err(error) if error.is_not_found() => return,
                    Err(_) => limits::NODE_STATUS,
                };
        }
        timeout_at(due, changes.changed()).await.ok();
    }
}

impl Pods<'_> {
    async fn run(mut self, mut changes: mpsc::Receiver<Event<Pod>>, mut asked: mpsc::Receiver<serve::Ask>) {
        loop {
            let next = self.all.values().filter_map(|pod| pod.wake_at).min().filter(|_| self.is_synced);
            let pause = next.map_or(Duration::MAX, |at| {
                at.duration_since(Timestamp::now()).try_into().unwrap_or_default()
            });
            tokio::select! {
                Some(change) = changes.recv() => self.take(change).await,
                Some(Ok((pod, outcome))) = self.mounts.join_next() => {
                    if let Some(known) = self.all.get_mut(uid(&pod)) {
                        let outcome = outcome.inspect_err(|error| self.host.events.pod(&pod, Level::Warning, "FailedMount", error.to_string()));
                        known.mounted(outcome.is_ok(), Timestamp::now());
                    }
                }
                Some(ask) = asked.recv() => drop(ask.send(self.meter.page(self.all.values().map(Box::as_ref)))),
                () = sleep(pause) => {}
            }
            self.advance().await;
        }
    }

    async fn take(&mut self, change: Event<Pod>) {
        match change {
            Event::Applied { old, new } => {
                if let Some(old) = old.filter(|old| uid(old) != uid(&new)) {
                    self.remove(&old).await;
                }
                let now = Timestamp::now();
                let known = self
                    .all
                    .entry(uid(&new).to_owned())
                    .or_insert_with(|| Box::new(SimulatedPod::new(new.clone(), &mut self.host, now)));
                (known.pod, known.wake_at) = (new, Some(now));
            }
            Event::Deleted(old) => self.remove(&old).await,
            Event::Synced(_) => self.is_synced = true,
            Event::Restarted => {}
        }
    }

    async fn remove(&mut self, old: &Pod) {
        if let Some(mut gone) = self.all.remove(uid(old)) {
            gone.release(&mut self.host);
        }
        self.statuses.forget(uid(old)).await;
        let mut named = References::default();
        self.all.values().for_each(|known| references::collect(&known.pod, &mut named));
        self.link.retain(&named);
    }

    async fn advance(&mut self) {
        let now = Timestamp::now();
        for (uid, known) in self
            .all
            .iter_mut()
            .filter(|(_, known)| self.is_synced && known.wake_at.is_some_and(|at| at <= now))
        {
            let outcome = known.advance(&mut self.host, now);
            let (pod, statuses) = (known.pod.clone(), self.statuses.acting_on(&known.pod));
            let target = Target { key: facts::key(&pod), uid: uid.clone() };
            if outcome.is_finished {
                statuses.finish(target, &known.status).await;
            } else if outcome.has_new_status || is_overruled(&known.status, pod.status.as_ref()) {
                statuses.repeat(uid).await;
                statuses.set(target, &known.status).await;
            }
            if outcome.needs_volumes {
                let link = self.link.clone();
                self.mounts.spawn(async move { (pod.clone(), volumes::fetch(link, &pod).await) });
            }
        }
    }
}

fn uid(pod: &Pod) -> &str {
    pod.metadata.uid.as_deref().unwrap_or_default()
}

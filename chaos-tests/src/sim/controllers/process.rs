//! One controller process: it starts, leads, stands by and crashes as the schedule says.
//!
//! Each controller has a driver and a client of its own on the shared World, so that the history names the author of each write.

use std::collections::BTreeSet;
use std::sync::Arc;

use balsa_client::Client;
use balsa_controller_runtime::local_provider::Local;
use balsa_controller_runtime::reconcile::act::Actor;
use balsa_controller_runtime::reconcile::driver::Driver;
use balsa_controller_runtime::reconcile::world::provider::Cloud;
use balsa_controller_runtime::reconcile::world::settings::Settings;
use balsa_controller_runtime::reconcile::world::{Change, Source, World};
use balsa_controller_runtime::recorder::Recorder;
use balsa_controllers::limits::CHANGES_QUEUED;
use balsa_controllers::{manager, registry};
use tokio::sync::mpsc;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::cluster::{Shared, now, sleep_ms};
use super::faults::Fault;
use super::link::Link;

const CONTROLLERS: &[&str] = &[
    "deployment",
    "replicaset",
    "statefulset",
    "daemonset",
    "job",
    "cronjob",
    "garbagecollector",
    "podgc",
    "nodeipam",
    "nodelifecycle",
    "taint-eviction-controller",
    "persistentvolume-binder",
    "pvc-protection",
    "endpointslice",
    "service-lb-controller",
];
/// There are fewer addresses than Services, so addresses change hands.
pub const BALANCER_ADDRESSES: usize = 2;

struct Process {
    controllers: Vec<(Arc<Driver>, Actor)>,
    leading: Option<DropGuard>,
    _running: DropGuard,
}

/// The kinds that the API serves.
pub fn kinds() -> BTreeSet<&'static str> {
    sources()
        .into_iter()
        .filter(|source| *source != Source::Graph)
        .map(Source::kind)
        .chain(["ConfigMap"])
        .collect()
}

pub async fn supervise(cluster: Shared, number: usize) {
    let mut process = None;
    loop {
        if cluster.lock().schedule.has(Fault::Crash(number)) {
            process = None;
        } else if process.is_none() {
            process = Some(Process::start(&cluster, number).await);
        }
        if let Some(process) = &mut process {
            if !cluster.lock().schedule.leads(number) {
                process.leading = None;
            } else if process.leading.is_none() {
                process.lead();
            }
        }
        let next = cluster.lock().schedule.next_change_in_ms();
        match next {
            Some(ms) => sleep_ms(ms).await,
            None => std::future::pending().await,
        }
    }
}

impl Process {
    async fn start(cluster: &Shared, process: usize) -> Self {
        let client = |name: &str| {
            let link = Link { cluster: cluster.clone(), process, author: format!("m{process}/{name}") };
            Client::over(Arc::new(link), name)
        };
        let world = Arc::new(World { clock: now, ..World::new(settings()) });
        // No property looks at events, so the recorder has stopped before the first one comes.
        let stopped = CancellationToken::new();
        stopped.cancel();
        let recorder = Recorder::start(client("events"), "simulator", stopped);
        let (mut controllers, mut inboxes) = (Vec::new(), Vec::new());
        for name in CONTROLLERS {
            let entry = registry::find(name).expect("a controller of the registry");
            let controller =
                cluster.lock().sabotage.map_or(entry.controller, |bug| bug.plant(entry.controller));
            let driver = Arc::new(Driver::new(world.clone(), vec![controller]));
            controllers
                .push((driver.clone(), Actor::new(client(controller.name), world.clone(), recorder.clone())));
            let (inbox, changes) = mpsc::channel(CHANGES_QUEUED);
            inboxes.push((entry.sources, inbox));
            tokio::spawn(async move { driver.dispatch(changes).await });
        }
        let (feeds, changes) = mpsc::channel(CHANGES_QUEUED);
        tokio::spawn(distribute(changes, inboxes));
        let running = CancellationToken::new();
        manager::feed(&client("feeds"), &world, &sources(), feeds, &running).await;
        Self { controllers, leading: None, _running: running.drop_guard() }
    }

    fn lead(&mut self) {
        let leading = CancellationToken::new();
        for (driver, actor) in self.controllers.iter().cloned() {
            let leading = leading.clone();
            tokio::spawn(async move { driver.work(actor, leading).await });
        }
        self.leading = Some(leading.drop_guard());
    }
}

async fn distribute(
    mut changes: mpsc::Receiver<Change>,
    inboxes: Vec<(&'static [Source], mpsc::Sender<Change>)>,
) {
    while let Some(change) = changes.recv().await {
        for (sources, inbox) in &inboxes {
            if sources.contains(&change.source()) {
                inbox.send(change.clone()).await.expect("a driver dispatches until its inbox closes");
            }
        }
    }
}

fn sources() -> Vec<Source> {
    CONTROLLERS.iter().flat_map(|name| registry::sources(name)).copied().collect()
}

fn settings() -> Settings {
    let range = format!("192.0.2.1-192.0.2.{BALANCER_ADDRESSES}").parse().expect("a range");
    Settings {
        cluster_cidrs: vec!["10.244.0.0/21".parse().expect("a network")],
        // Finished pods vanish soon, also before their Job has counted them.
        terminated_pod_gc_threshold: 3,
        cloud: Cloud::of(Local { ranges: vec![range], ..Local::default() }),
        ..Settings::default()
    }
}

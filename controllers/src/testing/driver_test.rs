//! No key is lost and none spins: the driver over a server in memory.

use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::act::Actor;
use balsa_controller_runtime::reconcile::driver::{Controller, Driver};
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::settings::Settings;
use balsa_controller_runtime::reconcile::world::{Change, Delta, Tabled, World};
use balsa_controller_runtime::target::Target;
use balsa_controller_testing::server::Server;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Namespace;
use parking_lot::Mutex;
use serde_json::json;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber};

use crate::identity::serviceaccount;

struct Bench {
    server: Server,
    driver: Driver,
    actor: Actor,
}

/// One controller whose queue holds one key: the namespace `default`.
async fn bench(controller: Controller) -> Bench {
    let server = Server::default();
    let namespace = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "default" } });
    let namespace = server.as_user(|cluster| cluster.create(namespace));
    let namespace: Arc<Namespace> = Arc::new(serde_json::from_value(namespace).expect("a namespace"));
    let world = Arc::new(World::new(Settings::default()));
    Namespace::table(&world).apply(namespace.clone(), Timestamp::now());
    let driver = Driver::new(world.clone(), vec![controller]);
    let (changes, inbox) = mpsc::channel(1);
    changes.send(Change::Namespace(Delta { old: None, new: Some(namespace) })).await.expect("there is room");
    drop(changes);
    driver.dispatch(inbox).await;
    Bench { actor: server.actor_on(world), server, driver }
}

impl Bench {
    /// Leads until `end`.
    async fn lead_until(&self, end: impl Future<Output = ()>) {
        let leading = CancellationToken::new();
        let work = self.driver.work(self.actor.clone(), leading.clone());
        let loss = async {
            end.await;
            leading.cancel();
        };
        tokio::join!(work, loss);
    }

    async fn has_service_account(&self) {
        self.server
            .wait_until("the service account", |cluster| !cluster.keys("ServiceAccount").is_empty())
            .await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_long_queue_leaves_time_for_the_lease() {
    static PLANS: Mutex<usize> = Mutex::new(0);
    fn plan(_: &World, _: &ObjectKey, _: Timestamp) -> Vec<Action> {
        *PLANS.lock() += 1;
        Vec::new()
    }
    fn keys(_: &World, _: &Change) -> Vec<ObjectKey> {
        (0..1000).map(|name| ObjectKey::new("", name.to_string())).collect()
    }
    let first_plan = async {
        while *PLANS.lock() == 0 {
            tokio::task::yield_now().await;
        }
    };
    bench(Controller { name: "many", workers: 1, keys: &keys, plan: &plan })
        .await
        .lead_until(first_plan)
        .await;
    assert!(*PLANS.lock() < 10);
}

#[tokio::test(start_paused = true)]
async fn the_key_in_hand_when_leadership_is_lost_is_looked_at_again() {
    let bench = bench(serviceaccount::CONTROLLER).await;
    let gate = bench.server.close_gate().await;
    let create_is_on_its_way = async {
        while bench.server.waiting() == 0 {
            tokio::task::yield_now().await;
        }
    };
    bench.lead_until(create_is_on_its_way).await;
    drop(gate);
    assert!(bench.server.as_user(|cluster| cluster.keys("ServiceAccount").is_empty()));
    bench.lead_until(bench.has_service_account()).await;
}

#[tokio::test(start_paused = true)]
async fn a_panic_is_logged_with_its_key_which_is_looked_at_again() {
    static PANICKED: AtomicBool = AtomicBool::new(false);
    fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
        assert!(PANICKED.swap(true, Ordering::Relaxed), "the first plan panics, as this test wants it");
        serviceaccount::plan(world, key, now)
    }
    let lines = Lines::default();
    let _listening = tracing::subscriber::set_default(lines.clone());
    let bench = bench(Controller { plan: &plan, ..serviceaccount::CONTROLLER }).await;
    bench.lead_until(bench.has_service_account()).await;
    let lines = lines.0.lock().clone();
    // The line itself has the key, for log formats that leave out the fields of spans.
    let wanted = ["a panic", "controller=serviceaccount-controller", "key=default"];
    assert!(lines.iter().any(|line| wanted.iter().all(|part| line.contains(part))), "{lines:#?}");
}

#[tokio::test(start_paused = true)]
async fn a_key_that_always_writes_slows_down() {
    fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
        let namespace = world.namespaces.find(key).expect("the namespace");
        let patch = json!({ "metadata": { "labels": { "mine": "again" } } });
        let write = Action::Patch { target: Target::of(&*namespace), subresource: "", patch };
        vec![write, Action::LookAgain { after: Duration::ZERO }]
    }
    let bench = bench(Controller { plan: &plan, ..serviceaccount::CONTROLLER }).await;
    bench.lead_until(tokio::time::sleep(Duration::from_secs(600))).await;
    let writes = bench.server.writes();
    assert!((200..2000).contains(&writes), "{writes} writes in ten minutes");
}

#[tokio::test(start_paused = true)]
async fn without_controllers_the_lease_is_held_quietly() {
    let mut bench = bench(serviceaccount::CONTROLLER).await;
    bench.driver = Driver::new(Arc::new(World::new(Settings::default())), Vec::new());
    let start = tokio::time::Instant::now();
    bench.lead_until(tokio::time::sleep(Duration::from_secs(60))).await;
    assert_eq!(start.elapsed().as_secs(), 60);
}

/// Log lines, without quotes and without the fields of their spans.
#[derive(Clone, Default)]
struct Lines(Arc<Mutex<Vec<String>>>);

impl Subscriber for Lines {
    fn enabled(&self, _: &Metadata<'_>) -> bool {
        true
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, event: &Event<'_>) {
        let mut line = String::new();
        event.record(&mut |field: &Field, value: &dyn Debug| line += &format!(" {field}={value:?}"));
        self.0.lock().push(line.replace('"', ""));
    }

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

//! A failed write stops only the writes that depend on it.
//! Own writes are waited for, also when the store was restored from a snapshot: its revisions are lower then, and what was
//! written since is gone.

use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::limits::OWN_WRITE_WAIT;
use balsa_controller_runtime::reconcile::act::Actor;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::feed::Feeds;
use balsa_controller_runtime::reconcile::world::settings::Settings;
use balsa_controller_runtime::reconcile::world::{Change, OwnerFinding, Source, World};
use balsa_controller_runtime::target::OwnerId;
use balsa_controller_testing::server::Server;
use k8s_openapi::api::core::v1::ServiceAccount;
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

struct Bench {
    server: Server,
    world: Arc<World>,
    actor: Actor,
    feeds: Feeds,
    changes: mpsc::Receiver<Change>,
}

fn bench() -> Bench {
    let server = Server::default();
    let world = Arc::new(World::new(Settings::default()));
    let (sender, changes) = mpsc::channel(100);
    let feeds = Feeds::new(server.client(), world.clone(), sender, CancellationToken::new());
    Bench { actor: server.actor_on(world.clone()), server, world, feeds, changes }
}

impl Bench {
    async fn feed_graph(&mut self, kind: &str) {
        let types = self.server.client().discover().await.expect("the types");
        self.feeds.graph(types.iter().find(|ty| ty.kind == kind).expect(kind), CancellationToken::new());
    }

    fn knows(&self, name: &str) -> bool {
        self.world.service_accounts.get("default", name).is_some()
    }

    async fn create(&self, name: &str) {
        self.actor.act(vec![Action::create(account(name))]).await.expect("the server takes it");
    }

    async fn until_forgotten(&self, name: &str) {
        let mut changes = self.world.service_accounts.changes();
        while self.knows(name) {
            changes.changed().await.expect("the table lives as long as the test");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_restore_an_own_write_is_waited_for_although_its_revision_is_low() {
    let mut bench = bench();
    let empty = bench.server.as_user(|cluster| cluster.snapshot());
    bench.feeds.tables_of(&[Source::ServiceAccount], &bench.server.client().discover().await.unwrap());
    assert!(bench.feeds.synced().await);
    for name in ["a", "b", "c"] {
        bench.create(name).await;
        assert!(bench.knows(name));
    }
    bench.server.restore(empty);
    bench.until_forgotten("c").await;
    bench.create("d").await;
    assert!(bench.knows("d"));
}

#[tokio::test(start_paused = true)]
async fn a_write_that_a_restore_undid_is_not_waited_for() {
    let mut bench = bench();
    let empty = bench.server.as_user(|cluster| cluster.snapshot());
    bench.feeds.tables_of(&[Source::ServiceAccount], &bench.server.client().discover().await.unwrap());
    assert!(bench.feeds.synced().await);
    bench.server.mute();
    let start = Instant::now();
    let restore = async {
        bench.server.wait_until("the write", |cluster| !cluster.keys("ServiceAccount").is_empty()).await;
        bench.server.restore(empty);
    };
    tokio::join!(bench.create("a"), restore);
    assert!(start.elapsed() < OWN_WRITE_WAIT / 10, "waited {:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_watch_that_hangs_delays_a_plan_once_and_not_for_each_write() {
    let mut bench = bench();
    bench.feeds.tables_of(&[Source::ServiceAccount], &bench.server.client().discover().await.unwrap());
    assert!(bench.feeds.synced().await);
    bench.server.mute();
    let start = Instant::now();
    bench.actor.act(["a", "b", "c"].map(account).map(Action::create).into()).await.unwrap();
    assert_eq!(start.elapsed().as_secs(), OWN_WRITE_WAIT.as_secs());
}

/// The owner was deleted, and its absence noted; then a restore brings both objects back.
#[tokio::test(start_paused = true)]
async fn no_owner_counts_as_absent_when_a_restored_store_is_told() {
    let mut bench = bench();
    let meta = json!({ "name": "child", "namespace": "default" });
    let child = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": meta });
    bench.server.as_user(|cluster| cluster.put(child));
    let before = bench.server.as_user(|cluster| cluster.snapshot());
    bench.feed_graph("ConfigMap").await;
    assert!(bench.feeds.synced().await);
    let owner = OwnerId {
        api_version: "v1".to_owned(),
        kind: "Secret".to_owned(),
        key: ObjectKey::new("default", "owner"),
        uid: "o".to_owned(),
    };
    bench.world.findings.set_owner(&owner, OwnerFinding::Absent);
    assert!(matches!(bench.changes.recv().await, Some(Change::Graph(_))));
    bench.server.restore(before);
    assert!(matches!(bench.changes.recv().await, Some(Change::Graph(_))), "the child is told anew");
    assert_eq!(bench.world.findings.owner(&owner), None);
}

fn account(name: impl ToString) -> ServiceAccount {
    let metadata = balsa_controller_runtime::object::meta_of(&ObjectKey::new("default", name.to_string()));
    ServiceAccount { metadata, ..ServiceAccount::default() }
}

#[tokio::test(start_paused = true)]
async fn a_failed_write_stops_the_next_step_but_not_its_own() {
    let verbs: [fn(ServiceAccount) -> Action; 4] = [
        Action::update,
        Action::update_status,
        |account| Action::patch(&account, json!({})),
        |account| Action::delete_exactly(&account),
    ];
    for verb in verbs {
        let bench = bench();
        let stored = |name| bench.server.as_user(|cluster| cluster.create(json!(account(name))));
        let mut accounts: Vec<ServiceAccount> =
            (0..100).map(|name| serde_json::from_value(stored(name)).unwrap()).collect();
        accounts[0].metadata.resource_version = Some("999".to_owned());
        let plan = accounts.into_iter().map(verb).chain([Action::create(account("later"))]).collect();
        assert!(bench.actor.act(plan).await.unwrap_err().is_expected());
        assert_eq!(bench.server.as_user(|cluster| cluster.revision()), 100 + 99);
        assert_eq!(bench.server.created("ServiceAccount"), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn lanes_run_at_the_same_time_and_each_starts_its_creates_slowly() {
    let bench = bench();
    bench.server.as_user(|cluster| cluster.put(json!(account(3))));
    let lanes = [0..20, 20..40].map(|names| names.map(account).map(Action::create).collect());
    let gate = bench.server.close_gate().await;
    let mut act = std::pin::pin!(bench.actor.act(vec![Action::apart(lanes)]));
    assert!(futures::poll!(&mut act).is_pending());
    assert_eq!(bench.server.waiting(), 2);
    drop(gate);
    act.await.unwrap_err();
    assert_eq!(bench.server.created("ServiceAccount"), (1 + 2 + 3) + 20);
}

#[tokio::test(start_paused = true)]
async fn an_owner_that_orphans_stays_while_a_dependent_still_names_it() {
    let bench = bench();
    let plan = bench.server.as_user(|cluster| {
        let uid = cluster.create(json!(account("owner")))["metadata"]["uid"].take();
        let mut child = json!(account("child"));
        child["metadata"]["ownerReferences"] =
            json!([{ "apiVersion": "v1", "kind": "ServiceAccount", "name": "owner", "uid": uid }]);
        cluster.put(child.clone());
        let orphan =
            balsa_controller_runtime::target::Deletion { grace_seconds: None, propagation: Some("Orphan") };
        cluster.delete("ServiceAccount", &ObjectKey::new("default", "owner"), &orphan);
        let plan = crate::cleanup::garbage::plan(
            &cluster.world,
            &ObjectKey::new("", uid.as_str().unwrap()),
            cluster.now,
        );
        // This write makes the patch of the child conflict.
        cluster.put(child);
        plan
    });
    bench.actor.act(plan).await.unwrap_err();
    assert_eq!(bench.server.as_user(|cluster| cluster.keys("ServiceAccount").len()), 2);
}

#[tokio::test(start_paused = true)]
async fn an_owner_that_was_replaced_while_its_watch_was_down_leaves_the_graph() {
    let mut bench = bench();
    bench.server.as_user(|cluster| cluster.put(json!(account("owner"))));
    bench.feed_graph("ServiceAccount").await;
    bench.changes.recv().await;
    bench.server.mute();
    let replaced = bench.server.as_user(|cluster| {
        cluster.vanish("ServiceAccount", ObjectKey::new("default", "owner"));
        cluster.put(json!(account("owner")));
        cluster.snapshot()
    });
    bench.server.restore(replaced);
    assert!(matches!(bench.changes.recv().await, Some(Change::Graph(change)) if change.removed));
}

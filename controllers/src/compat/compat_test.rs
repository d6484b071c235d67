//! Programs that were written against the released World still work.

use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::questions::IfUnchanged;
use balsa_controller_testing::cluster::Cluster;
use balsa_controller_testing::server::Server;
use k8s_openapi::api::resource::v1::DeviceClass;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::action::{Action, Target};
use super::driver::{Controller, Driver};
use super::world::{Change, Source, Tabled, World};
use super::{catalog, resourcequota, run, serviceaccount};

fn namespace() -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}})
}

#[tokio::test]
async fn a_controller_of_the_user_runs_beside_one_of_the_catalog() {
    let labeller = Controller {
        name: "labeller",
        workers: 1,
        keys: |_, change| {
            if let Change::ServiceAccount(delta) = change { vec![delta.key()] } else { Vec::new() }
        },
        plan: |world, key, _| {
            let account =
                world.service_accounts.find(key).filter(|account| account.metadata.labels.is_none());
            Vec::from_iter(account.map(|account| {
                let then = vec![Action::patch(&*account, json!({"metadata": {"labels": {"seen": "yes"}}}))];
                Action::ask(IfUnchanged { target: Target::exactly(&*account), then })
            }))
        },
    };
    let entry = catalog::find("serviceaccount").unwrap();
    let server = Server::default();
    server.with(|cluster| cluster.put(namespace()));
    let world = Arc::new(World::new(Default::default()));
    let (changes, inbox) = tokio::sync::mpsc::channel(100);
    let shutdown = CancellationToken::new();
    assert!(run::feed(&server.client(), &world, entry.sources, changes, &shutdown).await);
    assert_eq!(inbox.len(), 1);

    let driver = Driver::new(world.clone(), vec![entry.controller, labeller]);
    let actor = server.actor(world);
    tokio::spawn(async move { tokio::join!(driver.dispatch(inbox), driver.work(actor, shutdown)) });

    let is_labelled = |object: &Value| object["metadata"]["labels"]["seen"] == "yes";
    server.until("the account is labelled", |cluster| cluster.all().any(is_labelled)).await;
}

#[test]
fn a_plan_reads_what_the_fake_cluster_has_done() {
    let mut cluster = Cluster::default();
    cluster.put(namespace());
    let change =
        cluster.take_changes().into_iter().find(|change| change.source() == Source::Namespace).unwrap();
    let key = (serviceaccount::CONTROLLER.keys)(&cluster.world, &change).remove(0);
    let plan = |cluster: &Cluster| serviceaccount::plan(&cluster.world, &key, cluster.now);

    let [create] = &plan(&cluster)[..] else { panic!("one account is missing") };
    assert!(create.writes() && create.to_string().starts_with("create ServiceAccount"), "{create}");
    cluster.act(create);

    assert!(plan(&cluster).is_empty());
}

#[test]
fn a_device_class_arrives_as_a_change_of_the_graph() {
    let mut cluster = Cluster::default();
    cluster.put(
        json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"namespace": "a", "name": "q"}}),
    );
    let class = json!({"apiVersion": "resource.k8s.io/v1", "kind": "DeviceClass", "metadata": {"name": "c"}, "spec": {}});

    let change = cluster.world.show("DeviceClass", class.to_string().as_bytes(), false, cluster.now).unwrap();

    assert_eq!(change.source(), Source::Graph);
    assert!(DeviceClass::table(&cluster.world).get("", "c").is_some());
    assert_eq!((resourcequota::CONTROLLER.keys)(&cluster.world, &change), [ObjectKey::new("a", "q")]);
}

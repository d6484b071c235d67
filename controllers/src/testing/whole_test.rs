//! Feeds, driver, actor, leader election and scheduler, all real, over a server in memory.

use balsa_client::{ClientConfig, Credential, ObjectKey};
use balsa_controller_runtime::election::LeaderElection;
use balsa_controller_runtime::health::HealthConfig;
use balsa_controller_runtime::reconcile::world::settings::Settings;
use balsa_controller_runtime::target::Deletion;
use balsa_controller_testing::fake::Cluster;
use balsa_controller_testing::server::Server;
use balsa_scheduler::SchedulerConfig;
use serde_json::{Value, json};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use crate::manager;
use crate::manager::ManagerConfig;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deployment_of_thirty_comes_rolls_and_goes() {
    let server = Server::default();
    server.as_user(|cluster| {
        cluster.put(json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "default" } }));
        cluster.put(node("n1"));
        cluster.put(node("n2"));
    });
    let shutdown = CancellationToken::new();
    let parts = start(&server, &shutdown).await;

    server.as_user(|cluster| {
        cluster.put(deployment("web:1"));
        cluster.put(service());
    });
    server.wait_until("30 pods serve", serves_thirty).await;
    server.wait_until("the deployment is available", |cluster| available(cluster) == 30).await;
    assert_eq!(server.created("Pod"), 30, "no pod was created twice");
    assert_eq!(pods_on(&server, "n1"), 15, "both nodes carry the same");
    server.wait_until("the service account", |cluster| cluster.keys("ServiceAccount").len() == 1).await;

    server.as_user(|cluster| cluster.put(deployment("web:2")));
    let web_2 = |pod: &Value| pod["spec"]["containers"][0]["image"] == "web:2";
    server
        .wait_until("all pods are of the new template", |cluster| {
            let pods: Vec<_> = of_kind(cluster, "Pod").collect();
            pods.len() == 30 && pods.iter().all(|pod| web_2(pod))
        })
        .await;
    server
        .wait_until("the rollout is told as complete", |cluster| {
            let deployment = cluster.get("Deployment", &web()).expect("still there");
            let conditions = deployment["status"]["conditions"].as_array().cloned().unwrap_or_default();
            available(cluster) == 30 && conditions.iter().any(|one| one["reason"] == "NewReplicaSetAvailable")
        })
        .await;
    assert_eq!(server.created("Pod"), 60, "no pod was created twice");

    server.as_user(|cluster| cluster.delete("Deployment", &web(), &Deletion::default()));
    server
        .wait_until("its sets and pods are gone", |cluster| {
            cluster.keys("ReplicaSet").is_empty() && cluster.keys("Pod").is_empty()
        })
        .await;
    shutdown.cancel();
    for part in parts {
        part.await.expect("a clean stop");
    }
}

async fn start(server: &Server, shutdown: &CancellationToken) -> [tokio::task::JoinHandle<()>; 2] {
    let client = server.client();
    let unused = ClientConfig::new("", Vec::new(), Credential::Token(String::new()), "test");
    let election = |name: &str| Some(LeaderElection::new("kube-system".to_owned(), name.to_owned()));
    let controllers = ManagerConfig {
        client: unused.clone(),
        cluster_name: "test".to_owned(),
        uses_service_accounts: false,
        settings: Settings::default(),
        controllers: crate::testing::all_controllers(),
        health: HealthConfig::Off,
        leader_election: election("controllers"),
    };
    let scheduler = SchedulerConfig {
        client: unused,
        policy: balsa_scheduler::Policy::default(),
        health: HealthConfig::Off,
        leader_election: election("scheduler"),
    };
    let (ready, controllers_ready) = oneshot::channel();
    let controllers = tokio::spawn(manager::run_with(client.clone(), controllers, ready, shutdown.clone()));
    let (ready, scheduler_ready) = oneshot::channel();
    let scheduler = tokio::spawn(balsa_scheduler::run_with(client, scheduler, ready, shutdown.clone()));
    controllers_ready.await.expect("the controllers become ready");
    scheduler_ready.await.expect("the scheduler becomes ready");
    [controllers, scheduler]
}

fn web() -> ObjectKey {
    ObjectKey::new("default", "web")
}

fn node(name: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Node", "metadata": { "name": name },
        "status": {
            "allocatable": { "cpu": "8", "memory": "16Gi", "pods": "110" },
            "conditions": [{ "type": "Ready", "status": "True" }],
        },
    })
}

fn deployment(image: &str) -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "web", "namespace": "default" },
        "spec": {
            "replicas": 30, "progressDeadlineSeconds": 600,
            "selector": { "matchLabels": { "app": "web" } },
            "template": {
                "metadata": { "labels": { "app": "web" } },
                "spec": { "containers": [{ "name": "c", "image": image }] },
            },
        },
    })
}

fn service() -> Value {
    json!({
        "apiVersion": "v1", "kind": "Service", "metadata": { "name": "web", "namespace": "default" },
        "spec": { "selector": { "app": "web" }, "ports": [{ "port": 80, "protocol": "TCP" }] },
    })
}

fn serves_thirty(cluster: &Cluster) -> bool {
    let slices = of_kind(cluster, "EndpointSlice");
    let endpoints = slices.flat_map(|slice| slice["endpoints"].as_array().into_iter().flatten());
    endpoints.filter(|endpoint| endpoint["conditions"]["ready"] == true).count() == 30
}

fn available(cluster: &Cluster) -> i64 {
    let deployment = cluster.get("Deployment", &web());
    deployment.and_then(|deployment| deployment["status"]["availableReplicas"].as_i64()).unwrap_or(0)
}

fn pods_on(server: &Server, node: &str) -> usize {
    server.as_user(|cluster| of_kind(cluster, "Pod").filter(|pod| pod["spec"]["nodeName"] == node).count())
}

fn of_kind<'a>(cluster: &'a Cluster, kind: &str) -> impl Iterator<Item = &'a Value> {
    cluster.all().filter(move |object| object["kind"] == kind)
}

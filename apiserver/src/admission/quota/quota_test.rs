//! In which words a quota refuses, what it says of what it lets through, and that no number of servers and requests gets beyond
//! it. What counts is tested beside `balsa_machinery::quota`.

use balsa_kinds::kinds::lookup_resource;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::admission::admission_test::{FakeReader, object};
use crate::cache::Reflector;
use crate::storage::fake::FakeEtcd;
use crate::storage::{Claims, Guard, StoreError};

fn quota(hard: Value) -> Value {
    object("ResourceQuota", "q", json!({"spec": {"hard": hard}}))
}

fn pod(name: &str, requests: Value) -> Value {
    object("Pod", name, json!({"spec": {"containers": [{"name": "a", "resources": {"requests": requests}}]}}))
}

fn write_of<'a>(resource: (&str, &str, &'a str), new: &'a Value, old: Option<&'a Value>) -> Write<'a> {
    let (group, plural, subresource) = resource;
    let kind = lookup_resource(group, plural).unwrap();
    let name = new["metadata"]["name"].as_str().unwrap();
    Write { kind, subresource, namespace: "team", name, new, old, dry_run: false }
}

/// The refusal, or what the quota says then.
fn answer(cluster: &[Value], resource: (&str, &str, &str), new: &Value, old: Option<&Value>) -> String {
    let reader = FakeReader(cluster.to_vec());
    let write = write_of(resource, new, old);
    if !may_grow(&write) {
        return "no matter".into();
    }
    let cluster =
        Cluster { reader: &reader, namespace: "team", now: "2026-01-01T00:00:00Z".parse().unwrap() };
    match plan(&cluster, &quotas(&cluster).unwrap(), &mut Memory::default(), &write) {
        Ok(renewed) => {
            let used = renewed.iter().map(|quota| quota.object["status"]["used"].to_string());
            used.collect::<Vec<_>>().join(" ").replace('"', "")
        }
        Err(error) => {
            assert_eq!(error.code(), 403);
            error.to_string().split_once(" is forbidden: ").unwrap().1.to_owned()
        }
    }
}

#[test]
fn pods_are_held_to_what_they_ask_for() {
    let pods = ("", "pods", "");
    let ended = object("Pod", "done", json!({"spec": {}, "status": {"phase": "Succeeded"}}));
    let lost = object(
        "Pod",
        "lost",
        json!({"metadata": {
            "name": "lost", "namespace": "team",
            "deletionTimestamp": "2025-12-31T00:00:00Z", "deletionGracePeriodSeconds": 30,
        }}),
    );
    let hard = json!({"pods": "2", "count/pods": "10", "requests.cpu": "1", "requests.nvidia.com/gpu": "1"});
    let cluster = [quota(hard), pod("one", json!({"cpu": "600m"})), ended, lost];
    let cases = [
        (
            pod("two", json!({"cpu": "400m"})),
            "{count/pods:4,pods:2,requests.cpu:1,requests.nvidia.com/gpu:0}",
        ),
        (
            pod("two", json!({"cpu": "500m"})),
            "exceeded quota: q, requested: requests.cpu=500m, used: requests.cpu=600m, limited: requests.cpu=1",
        ),
        (
            pod("two", json!({"cpu": "1", "nvidia.com/gpu": "2"})),
            "exceeded quota: q, requested: requests.cpu=1,requests.nvidia.com/gpu=2, used: \
             requests.cpu=600m,requests.nvidia.com/gpu=0, limited: requests.cpu=1,requests.nvidia.com/gpu=1",
        ),
        (pod("two", json!({})), "failed quota: q: must specify requests.cpu for: a"),
    ];
    for (new, expected) in cases {
        assert_eq!(answer(&cluster, pods, &new, None), expected);
    }
    // A resize counts by its difference, other updates do not count.
    let (small, large) = (pod("one", json!({"cpu": "600m"})), pod("one", json!({"cpu": "1100m"})));
    assert_eq!(answer(&cluster, pods, &large, Some(&small)), "no matter");
    assert_eq!(
        answer(&cluster, ("", "pods", "resize"), &large, Some(&small)),
        "exceeded quota: q, requested: requests.cpu=500m, used: requests.cpu=600m, limited: requests.cpu=1"
    );
}

#[test]
fn everything_with_a_namespace_can_be_counted() {
    let service = |name: &str, kind: &str| {
        object("Service", name, json!({"spec": {"type": kind, "ports": [{"port": 1}, {"port": 2}]}}))
    };
    let claim = |name: &str, size: &str| {
        let spec = json!({"storageClassName": "gold", "resources": {"requests": {"storage": size}}});
        object("PersistentVolumeClaim", name, json!({"spec": spec}))
    };
    let mut deployment = object("Deployment", "d", json!({}));
    deployment["apiVersion"] = json!("apps/v1");
    let gold = "gold.storageclass.storage.k8s.io/requests.storage";
    let cases = [
        (
            json!({"configmaps": "1"}),
            ("", "configmaps"),
            object("ConfigMap", "new", json!({})),
            None,
            "{configmaps:1}",
        ),
        (
            json!({"count/deployments.apps": "1"}),
            ("apps", "deployments"),
            object("Deployment", "new", json!({})),
            None,
            "exceeded quota: q, requested: count/deployments.apps=1, used: count/deployments.apps=1, limited: \
             count/deployments.apps=1",
        ),
        (
            json!({"services.nodeports": "2", "services.loadbalancers": "0"}),
            ("", "services"),
            service("s", "NodePort"),
            Some(service("s", "ClusterIP")),
            "{services.loadbalancers:0,services.nodeports:2}",
        ),
        (
            json!({"services.nodeports": "2", "services.loadbalancers": "0"}),
            ("", "services"),
            service("s", "LoadBalancer"),
            None,
            "exceeded quota: q, requested: services.loadbalancers=1, used: services.loadbalancers=0, limited: \
             services.loadbalancers=0",
        ),
        (
            json!({gold: "3Gi", "requests.storage": "10Gi"}),
            ("", "persistentvolumeclaims"),
            claim("c", "2Gi"),
            Some(claim("c", "1Gi")),
            "{gold.storageclass.storage.k8s.io/requests.storage:3Gi,requests.storage:3Gi}",
        ),
        (
            json!({gold: "2Gi"}),
            ("", "persistentvolumeclaims"),
            claim("new", "1Gi"),
            None,
            "exceeded quota: q, requested: gold.storageclass.storage.k8s.io/requests.storage=1Gi, used: \
             gold.storageclass.storage.k8s.io/requests.storage=2Gi, limited: \
             gold.storageclass.storage.k8s.io/requests.storage=2Gi",
        ),
        (json!({"pods": "1"}), ("", "configmaps"), object("ConfigMap", "new", json!({})), None, ""),
    ];
    for (hard, (group, plural), new, old, expected) in cases {
        let cluster = [quota(hard), deployment.clone(), claim("c", "1Gi"), claim("d", "1Gi")];
        assert_eq!(answer(&cluster, (group, plural, ""), &new, old.as_ref()), expected);
    }
}

#[test]
fn pods_and_claims_share_the_devices_of_a_class() {
    let class = json!({"kind": "DeviceClass", "metadata": {"name": "gpu"}, "spec": {"extendedResourceName": "a.io/gpu"}});
    let claim = |name: &str, count: i64| {
        let request = json!({"name": "r", "exactly": {"deviceClassName": "gpu", "count": count}});
        let rest = json!({"apiVersion": "resource.k8s.io/v1", "spec": {"devices": {"requests": [request]}}});
        object("ResourceClaim", name, rest)
    };
    let (claims, pods) = (("resource.k8s.io", "resourceclaims", ""), ("", "pods", ""));
    let gpus = |name: &str, count: &str| pod(name, json!({"a.io/gpu": count}));
    let (devices, extended) = ("gpu.deviceclass.resource.k8s.io/devices", "requests.a.io/gpu");
    for (name, resource, new, outcome) in [
        (devices, claims, claim("new", 3), Ok(4)),
        (devices, claims, claim("new", 4), Err((4, 1))),
        (extended, claims, claim("new", 2), Ok(4)),
        (extended, claims, claim("new", 3), Err((3, 2))),
        (extended, pods, gpus("new", "2"), Ok(4)),
        (extended, pods, gpus("new", "3"), Err((3, 2))),
    ] {
        let cluster = [quota(json!({name: "4"})), class.clone(), claim("c", 1), gpus("p", "1")];
        let expected = match outcome {
            Ok(used) => format!("{{{name}:{used}}}"),
            Err((more, used)) => {
                format!("exceeded quota: q, requested: {name}={more}, used: {name}={used}, limited: {name}=4")
            }
        };
        assert_eq!(answer(&cluster, resource, &new, None), expected);
    }
}

/// One apiserver's share in it.
struct Server {
    store: Store,
    quotas: Quotas,
}

impl Server {
    async fn start(store: Store, shutdown: &CancellationToken) -> Server {
        let cache = Cache::new(kinds::all());
        tokio::spawn(Reflector::new(cache.clone(), store.clone()).run(shutdown.clone()));
        cache.wait_filled().await;
        Server { quotas: Quotas::new(store.clone(), cache), store }
    }

    /// As the verb does it.
    async fn create(&self, name: &str) -> Result<u64, String> {
        let new = pod(name, json!({"cpu": "1"}));
        loop {
            let write = write_of(("", "pods", ""), &new, None);
            let charge = self.quotas.charge(&write).await.map_err(|error| error.to_string())?;
            let claims = Claims { renew: charge.renewals.clone(), ..Claims::default() };
            let key = self.store.key("pods", "team", name);
            match self.store.create(&key, encode::stored(&new), false, &claims).await {
                Ok(revision) => {
                    charge.settle(revision);
                    return Ok(revision);
                }
                Err(StoreError::Outdated { revision }) => charge.settle(revision),
                Err(error) => return Err(error.to_string()),
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn requests_in_parallel_never_exceed_it() {
    let connect = FakeEtcd::start().await;
    let shutdown = CancellationToken::new();
    let _stops = shutdown.clone().drop_guard();
    let limit = quota(json!({"pods": "7", "requests.cpu": "100"}));
    let store = connect();
    let key = store.key("resourcequotas", "team", "q");
    store.create(&key, encode::stored(&limit), false, &Claims::default()).await.unwrap();
    let servers =
        [Server::start(connect(), &shutdown).await, Server::start(connect(), &shutdown).await].map(Arc::new);
    let requests = (0..40).map(|number| {
        let server = servers[number % 2].clone();
        tokio::spawn(async move { (format!("p{number}"), server.create(&format!("p{number}")).await) })
    });
    let mut made = Vec::new();
    for outcome in futures::future::join_all(requests).await {
        match outcome.unwrap() {
            (name, Ok(revision)) => made.push((name, revision)),
            (_, Err(why)) => assert!(
                why.ends_with("exceeded quota: q, requested: pods=1, used: pods=7, limited: pods=7"),
                "{why}"
            ),
        }
    }
    assert_eq!(made.len(), 7);
    let stored = store.get(&key).await.unwrap().unwrap();
    let said: Value = serde_json::from_slice(&stored.bytes).unwrap();
    assert_eq!(said["status"]["used"], json!({"pods": "7", "requests.cpu": "7"}));

    // What is gone makes room at once, for one more and no other.
    let (name, revision) = &made[0];
    let guard = Guard { key: &store.key("pods", "team", name), revision: *revision };
    store.delete(&guard, &Claims::default()).await.unwrap();
    let (one, other) = tokio::join!(servers[0].create("x"), servers[1].create("y"));
    assert_eq!(usize::from(one.is_ok()) + usize::from(other.is_ok()), 1);
}

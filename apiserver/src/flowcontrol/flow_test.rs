//! Levels under load, on a paused clock: who waits for whom, and that no seat is ever lost.

use std::sync::Arc;
use std::time::Duration;

use balsa_kinds::flow::objects;
use k8s_openapi::api::flowcontrol::v1::{FlowSchema, PriorityLevelConfiguration};
use prometheus_client::registry::Registry;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::level::{Refusal, Seats};
use super::levels::{Configuration, Levels};
use super::queues::Work;
use super::{Class, FlowMetrics};
use crate::request::{RequestInfo, User};

fn parsed<T: serde::de::DeserializeOwned>(plural: &str) -> Vec<T> {
    let objects = objects::all().into_iter().filter(|bootstrap| bootstrap.plural == plural);
    objects.map(|bootstrap| serde_json::from_value(bootstrap.object).expect("an object")).collect()
}

fn levels(seats: u32) -> Levels {
    Levels::new(seats, FlowMetrics::new(&mut Registry::default()))
}

fn stock() -> Configuration {
    levels(600).configure(parsed(objects::LEVELS), parsed(objects::SCHEMAS))
}

/// A level of four seats, with queues for all users.
fn small_level() -> (Arc<Class>, Levels) {
    let queuing = json!({ "queues": 16, "handSize": 2, "queueLengthLimit": 20 });
    let level: PriorityLevelConfiguration = serde_json::from_value(json!({
        "metadata": { "name": "small" },
        "spec": { "type": "Limited", "limited": {
            "nominalConcurrencyShares": 40, "borrowingLimitPercent": 0,
            "limitResponse": { "type": "Queue", "queuing": queuing },
        } },
    }))
    .expect("a level");
    let anybody = json!({
        "subjects": [{ "kind": "User", "user": { "name": "*" } }],
        "nonResourceRules": [{ "verbs": ["*"], "nonResourceURLs": ["*"] }],
    });
    let schema: FlowSchema = serde_json::from_value(json!({
        "metadata": { "name": "small" },
        "spec": {
            "priorityLevelConfiguration": { "name": "small" }, "matchingPrecedence": 2,
            "distinguisherMethod": { "type": "ByUser" }, "rules": [anybody],
        },
    }))
    .expect("a schema");
    let mut levels = levels(4);
    let configuration = levels.configure(vec![level], vec![schema]);
    let class = configuration.class_of(&user("a"), &path()).clone();
    assert_eq!((class.name.as_str(), class.level.room.limit()), ("small", 4));
    (class, levels)
}

fn user(name: &str) -> User {
    User { name: name.to_owned(), ..User::default() }
}

fn path() -> RequestInfo {
    RequestInfo::parse("GET", "/version", "")
}

async fn enter(class: &Arc<Class>, name: &str, work: Work) -> Result<Seats, Refusal> {
    class.enter(&user(name), &path(), work, Instant::now() + Duration::from_secs(15)).await
}

#[test]
fn requests_are_sorted_as_by_a_stock_server() {
    let configuration = stock();
    let rows = [
        ("admin", &["system:masters"][..], "GET /api/v1/pods", "exempt exempt"),
        ("system:anonymous", &["system:unauthenticated"], "GET /livez/etcd", "probes exempt"),
        ("system:node:a", &["system:nodes"], "PATCH /api/v1/nodes/a/status", "system-node-high node-high"),
        ("system:node:a", &["system:nodes"], "GET /api/v1/namespaces/a/pods/b", "system-nodes system"),
        (
            "system:kube-scheduler",
            &["system:authenticated"],
            "PUT /apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler",
            "system-leader-election leader-election",
        ),
        (
            "system:kube-scheduler",
            &["system:authenticated"],
            "GET /api/v1/pods",
            "kube-scheduler workload-high",
        ),
        (
            "system:serviceaccount:kube-system:a",
            &["system:serviceaccounts"],
            "GET /api/v1/pods",
            "kube-system-service-accounts workload-high",
        ),
        (
            "system:serviceaccount:default:a",
            &["system:serviceaccounts"],
            "GET /version",
            "service-accounts workload-low",
        ),
        ("jane", &["system:authenticated"], "GET /version", "global-default global-default"),
        ("nobody", &[], "GET /version", "catch-all catch-all"),
    ];
    for (name, groups, request, expect) in rows {
        let groups = groups.iter().map(|group| (*group).to_owned()).collect();
        let user = User { groups, ..user(name) };
        let (method, path) = request.split_once(' ').expect("a method");
        let class = configuration.class_of(&user, &RequestInfo::parse(method, path, ""));
        assert_eq!(format!("{} {}", class.name, class.level.name), expect, "{name} {request}");
    }
    let seats =
        configuration.levels.iter().map(|listed| (listed.level.name.as_str(), listed.level.room.limit()));
    let seats: Vec<_> =
        seats.filter(|(name, _)| matches!(*name, "workload-low" | "leader-election")).collect();
    assert!(seats.iter().all(|(_, seats)| *seats >= 25), "{seats:?}");
}

/// A hundred requests of one user stand before four seats; those of another one hardly wait.
#[tokio::test(start_paused = true)]
async fn a_flood_does_not_hold_up_a_trickle() {
    let (class, _levels) = small_level();
    let mut flood = JoinSet::new();
    for _ in 0..40 {
        let class = class.clone();
        flood.spawn(async move {
            while let Ok(_seats) = enter(&class, "flood", Work::ONE_SEAT).await {
                sleep(Duration::from_millis(10)).await;
            }
        });
    }
    sleep(Duration::from_secs(1)).await;
    let mut longest = Duration::ZERO;
    for _ in 0..50 {
        let began = Instant::now();
        let seats = enter(&class, "trickle", Work::ONE_SEAT).await.expect("its turn");
        longest = longest.max(began.elapsed());
        sleep(Duration::from_millis(10)).await;
        drop(seats);
        sleep(Duration::from_millis(40)).await;
    }
    assert!(longest <= Duration::from_millis(20), "{longest:?}");
}

/// Clients come, wait, give up at any moment and finish; in the end every seat is there again.
#[tokio::test(start_paused = true)]
async fn no_seat_is_lost_when_clients_vanish() {
    for seed in 0..100 {
        let (class, mut levels) = small_level();
        let mut random = SmallRng::seed_from_u64(seed);
        let mut clients = JoinSet::new();
        for _ in 0..200 {
            let class = class.clone();
            let name = format!("user{}", random.random_range(0..5));
            let millis =
                |most: u64, random: &mut SmallRng| Duration::from_millis(random.random_range(0..most));
            let (comes, serves) = (millis(300, &mut random), millis(30, &mut random));
            let patience = millis(200, &mut random);
            let lingers = if random.random_bool(0.2) { millis(20, &mut random) } else { Duration::ZERO };
            let final_seats = if lingers.is_zero() { 0 } else { random.random_range(1..4) };
            // Wider than the level, now and then.
            let work = Work { final_seats, lingers, ..Work::seats(random.random_range(1..6)) };
            clients.spawn(async move {
                sleep(comes).await;
                let served = async {
                    let _seats = enter(&class, &name, work).await;
                    sleep(serves).await;
                };
                let _ = tokio::time::timeout(patience, served).await;
            });
        }
        for _ in 0..20 {
            sleep(Duration::from_millis(17)).await;
            levels.rebalance();
            let used = class.level.room.taken().seats;
            assert!(used <= 5, "seed {seed}: {used} seats are in use");
        }
        clients.join_all().await;
        sleep(Duration::from_secs(1)).await;
        let taken = class.level.room.taken();
        assert_eq!((taken.seats, taken.waiting), (0, 0), "seed {seed}");
        assert!(class.level.look(|queues| queues.active().is_empty()), "seed {seed}");
        enter(&class, "last", Work::seats(4)).await.expect("all seats are free");
    }
}

#[tokio::test(start_paused = true)]
async fn requests_are_refused_where_queues_are_full_or_the_wait_is_long() {
    let (class, _levels) = small_level();
    let _held = enter(&class, "a", Work::seats(4)).await.expect("room");
    let mut waiting = JoinSet::new();
    for _ in 0..41 {
        let class = class.clone();
        waiting.spawn(async move { enter(&class, "a", Work::ONE_SEAT).await.map(drop) });
    }
    let outcomes = waiting.join_all().await;
    let refused = |refusal| outcomes.iter().filter(|outcome| **outcome == Err(refusal)).count();
    // A hand of two queues with twenty places each.
    assert_eq!((refused(Refusal::QueueFull), refused(Refusal::TimeOut)), (1, 40));
}

#[tokio::test(start_paused = true)]
async fn idle_levels_lend_their_seats() {
    let mut levels = levels(600);
    let configuration = levels.configure(parsed(objects::LEVELS), parsed(objects::SCHEMAS));
    let low =
        configuration.levels.iter().find(|listed| listed.level.name == "workload-low").expect("a level");
    let class =
        configuration.classes.iter().find(|class| class.level.name == "workload-low").expect("a class");
    let before = low.level.room.limit();
    let mut held = Vec::new();
    for _ in 0..40 {
        while class.level.takes_at_once(&Work::ONE_SEAT) {
            held.push(Seats::begin(class.clone(), Work::ONE_SEAT, None, Duration::ZERO));
        }
        levels.sample();
        levels.rebalance();
    }
    let now = low.level.room.limit();
    assert!(now > before && now > 300 && now < 600, "{before} {now}");
}

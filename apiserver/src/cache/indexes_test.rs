//! Changes pods at random. The indexes must agree with a scan, and must not look at other pods.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;

use super::topics::{Topic, node_of};
use super::track::{Change, Tracker};
use super::*;

fn pods() -> (Cache, Arc<ResourceCache>) {
    let kind = balsa_kinds::kinds::lookup("", "v1", "pods").unwrap();
    let cache = Cache::of_objects(kind, std::iter::empty(), 1);
    (cache.clone(), cache.resource(kind).unwrap())
}

/// `None` deletes the pod if it exists. Returns the revision.
fn place(pods: &ResourceCache, name: &str, node: Option<&str>) -> u64 {
    let mut snapshot = ResourceSnapshot::clone(&pods.current());
    snapshot.last_change += 1;
    let value = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "namespace": "n", "name": name }, "spec": { "nodeName": node } });
    let pod = Arc::new(
        ApiObject::with_value(&pods.kind, &value, encode::stored(&value), snapshot.last_change).unwrap(),
    );
    let event = match (snapshot.objects.insert(pod.key(), pod.clone()), node) {
        (Some(old), None) => {
            snapshot.objects.remove(&pod.key());
            ObjectEvent::new(EventKind::Deleted, Arc::new(old.deleted_at(pod.revision)), Some(old))
        }
        (old, _) => {
            ObjectEvent::new(if old.is_some() { EventKind::Modified } else { EventKind::Added }, pod, old)
        }
    };
    pods.publish(vec![Arc::new(event)], snapshot);
    pods.last_change()
}

fn read(pods: &ResourceCache, topic: &Topic, position: &mut Position) -> Option<Vec<u64>> {
    let mut events = Vec::new();
    loop {
        let before = events.len();
        pods.read_about(Some(topic), position, &mut events).ok()?;
        if events.len() - before < limits::WINDOW_BATCH {
            return Some(events.iter().map(|event| event.revision()).collect());
        }
    }
}

#[test]
fn watches_lists_and_trackers_agree_with_a_scan() {
    let ((cache, pods), topic, mut random) = (pods(), Topic::Node("a".into()), StdRng::seed_from_u64(1));
    let (mut news, mut position) = (pods.follow(topic.clone()), pods.position_after(1).unwrap());
    let (mut tracker, mut tracked) = (Tracker::new("", "pods"), BTreeMap::new());
    for round in 0..300 {
        let mut expected = Vec::new();
        for _ in 0..if round % 50 == 7 { 2000 } else { random.random_range(0..4) } {
            let (name, node) = (
                random.random_range(0..9).to_string(),
                [Some("a"), Some("b"), Some(""), None][random.random_range(0..4)],
            );
            let was_there = pods.current().get("n", &name).is_some_and(|pod| node_of(&pod) == Some("a"));
            expected.extend(Some(place(&pods, &name, node)).filter(|_| was_there || node == Some("a")));
        }
        assert_eq!(news.borrow_and_update().has_changed(), !expected.is_empty(), "round {round}");
        assert_eq!(read(&pods, &topic, &mut position), Some(expected), "round {round}");

        let all = pods.current();
        let scanned = all.iter("", None).filter(|pod| node_of(pod) == Some("a")).map(|pod| pod.revision);
        assert!(
            pods.snapshot_about(Some(&topic)).iter("", None).map(|pod| pod.revision).eq(scanned),
            "round {round}"
        );
        for change in tracker.changes(&cache) {
            match change {
                Change::Put(pod) => tracked.insert(pod.name.clone(), pod.revision),
                Change::Removed { name, .. } => tracked.remove(&name),
            };
        }
        assert!(tracked.values().eq(all.iter("", None).map(|pod| &pod.revision)), "round {round}");
    }
}

#[test]
fn a_watcher_is_lost_only_with_an_event_of_its_own() {
    let (_, pods) = pods();
    let [quiet, busy] =
        ["quiet", "busy"].map(|name| Topic::Object { namespace: "n".into(), name: name.into() });
    let (mut position, early) = (pods.position_after(1).unwrap(), place(&pods, "quiet", Some("a")));
    let (news, _) = (pods.follow(quiet.clone()), pods.follow(busy.clone()));
    assert_eq!(read(&pods, &quiet, &mut position), Some(vec![early]));
    for _ in 0..=limits::WINDOW_EVENTS {
        place(&pods, "busy", Some("a"));
    }
    assert!(!news.has_changed().unwrap());
    assert_eq!(read(&pods, &busy, &mut { position }), None);
    assert_eq!(read(&pods, &quiet, &mut position), Some(Vec::new()));
    pods.reset(ResourceSnapshot::clone(&pods.current()));
    assert!(news.has_changed().unwrap());
    assert_eq!(read(&pods, &quiet, &mut position), None);
    assert_eq!(pods.snapshot_about(Some(&Topic::Node("a".into()))).objects.len(), 2);
}

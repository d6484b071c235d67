//! Slows down the replacement of daemon pods that end at once, as those do that a kubelet rejects.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use balsa_base::backoff;
use balsa_controller_runtime::object::time_until;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::DaemonSet;

use crate::limits::{DAEMON_BACKOFF_FIRST, DAEMON_BACKOFF_MAX};

#[derive(Clone, Default)]
struct Pauses {
    generation: Option<i64>,
    /// By node: the end and the length of the last pause.
    nodes: BTreeMap<String, (Timestamp, Duration)>,
}

pub struct Backoff {
    pauses: Arc<Pauses>,
    replaced: Vec<String>,
}

impl Backoff {
    /// A changed spec starts without pauses.
    pub fn recall(world: &World, set: &DaemonSet) -> Self {
        let pauses =
            world.memory.recall::<Pauses>(set).filter(|pauses| pauses.generation == set.metadata.generation);
        Self { pauses: pauses.unwrap_or_default(), replaced: Vec::new() }
    }

    /// How long the node's ended pod must stay. `None` counts as a replacement.
    pub fn wait(&mut self, node: &str, now: Timestamp) -> Option<Duration> {
        let left = self.pauses.nodes.get(node).and_then(|(end, _)| time_until(*end, now));
        self.replaced.extend(left.is_none().then(|| node.to_owned()));
        left
    }

    pub fn remember(self, set: &DaemonSet, now: Timestamp) -> Option<Action> {
        if self.replaced.is_empty() {
            return None;
        }
        let mut nodes = self.pauses.nodes.clone();
        nodes.retain(|_, (end, _)| now < *end + DAEMON_BACKOFF_MAX);
        let growth = backoff::Backoff { first: DAEMON_BACKOFF_FIRST, longest: DAEMON_BACKOFF_MAX };
        for node in self.replaced {
            let pause = growth.after(nodes.get(&node).map_or(Duration::ZERO, |(_, last)| *last));
            nodes.insert(node, (now + pause, pause));
        }
        Some(Action::remember(set, Pauses { generation: set.metadata.generation, nodes }))
    }
}

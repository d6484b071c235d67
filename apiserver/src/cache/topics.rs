//! Indexes a window for the watchers of one object, or of one node's pods, so that other changes cost them nothing.

use std::collections::{HashMap, VecDeque};

use smol_str::SmolStr;
use tokio::sync::watch;

use super::object::ApiObject;
use super::window::ObjectEvent;

pub const NODE_FIELD: &str = "spec.nodeName";

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Topic {
    Object { namespace: SmolStr, name: SmolStr },
    Node(SmolStr),
}

/// It has only the topics that are watched.
#[derive(Debug, Default)]
pub struct Topics(HashMap<Topic, Followed>);

#[derive(Debug)]
struct Followed {
    news: watch::Sender<u64>,
    watchers: usize,
    /// Those of the topic's events, ascending.
    positions: VecDeque<u64>,
    /// `positions` lacks none from here on. It may lie before the window, so a quiet topic's watchers never fall out.
    complete_from: u64,
}

impl Topics {
    /// `end` is the position of the next event.
    pub fn follow(&mut self, topic: Topic, end: u64) -> watch::Receiver<u64> {
        let new = || Followed {
            news: watch::Sender::new(0),
            watchers: 0,
            positions: VecDeque::new(),
            complete_from: end,
        };
        let followed = self.0.entry(topic).or_insert_with(new);
        followed.watchers += 1;
        followed.news.subscribe()
    }

    pub fn leave(&mut self, topic: &Topic) {
        let followed = self.0.get_mut(topic).expect("its watcher follows it");
        followed.watchers -= 1;
        if followed.watchers == 0 {
            self.0.remove(topic);
        }
    }

    pub fn add(&mut self, event: &ObjectEvent, position: u64) {
        self.each_of(event, |followed| {
            followed.positions.push_back(position);
            followed.news.send_replace(position);
        });
    }

    /// The event has left the window.
    pub fn evict(&mut self, event: &ObjectEvent, position: u64) {
        self.each_of(event, |followed| {
            if followed.positions.pop_front_if(|first| *first == position).is_some() {
                followed.complete_from = position + 1;
            }
        });
    }

    pub fn reset(&mut self, end: u64) {
        for followed in self.0.values_mut() {
            (followed.positions, followed.complete_from) = (VecDeque::new(), end);
            followed.news.send_replace(end);
        }
    }

    /// Returns `None` if the index does not reach back to `from`.
    pub fn positions(&self, topic: &Topic, from: u64) -> Option<impl Iterator<Item = u64>> {
        let Followed { positions, .. } =
            self.0.get(topic).filter(|followed| followed.complete_from <= from)?;
        Some(positions.range(positions.partition_point(|position| *position < from)..).copied())
    }

    fn each_of(
        &mut self,
        ObjectEvent { object, previous, .. }: &ObjectEvent,
        mut change: impl FnMut(&mut Followed),
    ) {
        if self.0.is_empty() {
            return;
        }
        let (now, before) = (node_of(object), previous.as_deref().and_then(node_of));
        let nodes =
            now.into_iter().chain(before.filter(|_| before != now)).map(|node| Topic::Node(node.into()));
        for topic in
            nodes.chain([Topic::Object { namespace: object.namespace.clone(), name: object.name.clone() }])
        {
            self.0.get_mut(&topic).map(&mut change);
        }
    }
}

pub fn node_of(object: &ApiObject) -> Option<&str> {
    object.field(NODE_FIELD).filter(|node| !node.is_empty())
}

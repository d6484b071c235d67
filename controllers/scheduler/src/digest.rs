//! Reduces watched objects to the facts that the scheduler reads.
//!
//! It runs in the watches, so their caches hold no more.

use std::sync::Arc;

use balsa_client::{ObjectKey, Resource};
use balsa_controller_runtime::object::uid_of;
use balsa_controller_runtime::pod::{is_terminated, node_name};
use k8s_openapi::api::core::v1::{Node, Pod};
use serde_json::{Value, json};

use crate::config::Policy;
use crate::facts::{Footprint, Footprints, NodeFacts, PodFacts, Uid};
use crate::interner::Interner;
use crate::selector::Selector;

/// An object as it is kept.
pub trait Digest: Send + Sync + 'static {
    fn uid(&self) -> &str;
}

pub enum SeenPod {
    Waiting(Arc<PodFacts>),
    Gated(Uid),
    Bound {
        pod: Arc<Footprint>,
        node: Box<str>,
    },
    /// The pod has ended, is deleted before it got a node, or waits for another scheduler.
    Ignored(Uid),
}

/// A service or a controller.
pub struct Workload {
    pub key: ObjectKey,
    pub uid: String,
    pub selector: Option<Selector>,
}

pub fn pods(policy: Arc<Policy>) -> impl Fn(Pod) -> SeenPod {
    let footprints = Footprints::default();
    move |pod| {
        let pod = Arc::new(pod);
        let whole = policy.reads_whole_victims().then(|| pod.clone());
        let facts = PodFacts { footprint: Arc::new(Footprint { whole, ..footprints.of(&pod) }), pod };
        let node = node_name(&facts.pod);
        if is_terminated(&facts.pod) {
            return SeenPod::Ignored(facts.uid.clone());
        }
        if !node.is_empty() {
            return SeenPod::Bound { pod: facts.footprint, node: node.into() };
        }
        match policy.profile_of(&facts).filter(|_| !facts.is_deleting()) {
            Some(profile) if profile.is_gated(&facts) => SeenPod::Gated(facts.uid.clone()),
            Some(_) => SeenPod::Waiting(Arc::new(facts)),
            None => SeenPod::Ignored(facts.uid.clone()),
        }
    }
}

pub fn nodes(policy: &Policy) -> impl Fn(Node) -> NodeFacts + use<> {
    let (image_names, keeps_whole) = (Interner::default(), policy.reads_whole_nodes());
    move |node| {
        let whole = if keeps_whole { json!(node) } else { Value::Null };
        NodeFacts { whole, ..NodeFacts::with_images(node, &image_names) }
    }
}

pub fn workloads<K: Resource>(selector: fn(K) -> Option<Selector>) -> impl Fn(K) -> Workload {
    move |object| Workload {
        key: ObjectKey::of(&object),
        uid: object.uid().to_owned(),
        selector: selector(object),
    }
}

impl<K: Resource> Digest for K {
    fn uid(&self) -> &str {
        uid_of(self.metadata())
    }
}

impl Digest for SeenPod {
    fn uid(&self) -> &str {
        match self {
            Self::Waiting(pod) => &pod.uid,
            Self::Bound { pod, .. } => &pod.uid,
            Self::Gated(uid) | Self::Ignored(uid) => uid,
        }
    }
}

impl Digest for NodeFacts {
    fn uid(&self) -> &str {
        &self.uid
    }
}

impl Digest for Workload {
    fn uid(&self) -> &str {
        &self.uid
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse::decode;
    use crate::script_test::object;

    #[test]
    fn bound_pods_and_nodes_are_not_kept_whole_and_replicas_share_their_facts() {
        let digest = pods(Arc::default());
        let seen =
            ["p", "q"].map(|name| digest(decode(object("Pod", name, "{cpu: 1, nodeName: a}")).unwrap()));
        let [SeenPod::Bound { pod: p, .. }, SeenPod::Bound { pod: q, .. }] = seen else {
            panic!("not bound")
        };
        assert!(p.whole.is_none() && size_of::<Footprint>() <= 256);
        assert!(Arc::ptr_eq(&p.cohort, &q.cohort) && Arc::ptr_eq(&p.requests, &q.requests));
        assert!(nodes(&Policy::default())(Node::default()).whole.is_null());
    }
}

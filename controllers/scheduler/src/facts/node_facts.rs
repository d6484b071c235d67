//! The parts of a Node that the scheduler keeps.

use std::sync::Arc;

use balsa_controller_runtime::object::{name_of, uid_of};
use balsa_machinery::labels::Labels;
use k8s_openapi::api::core::v1::{Node, Taint};
use serde_json::Value;

use crate::interner::Interner;
use crate::resources::Resources;

#[derive(Debug)]
pub struct NodeFacts {
    pub name: String,
    pub uid: String,
    pub labels: Option<Labels>,
    pub is_cordoned: bool,
    /// The only declared feature that a new pod can need.
    pub restarts_all_containers: bool,
    pub taints: Vec<Taint>,
    pub allocatable: Resources,
    /// Each name of each image, with its bytes.
    pub images: Box<[(Arc<String>, i64)]>,
    /// The whole object if an extender or an expression reads it, and null otherwise.
    pub whole: Value,
}

impl NodeFacts {
    /// The facts that filters read.
    pub fn new(node: &Node) -> Self {
        let mut declared = node.status.iter().flat_map(|status| status.declared_features.iter().flatten());
        let offered =
            node.status.as_ref().and_then(|status| status.allocatable.as_ref().or(status.capacity.as_ref()));
        Self {
            name: name_of(&node.metadata).to_owned(),
            uid: uid_of(&node.metadata).to_owned(),
            labels: node.metadata.labels.clone(),
            is_cordoned: node.spec.as_ref().and_then(|spec| spec.unschedulable) == Some(true),
            taints: node.spec.as_ref().and_then(|spec| spec.taints.clone()).unwrap_or_default(),
            allocatable: Resources::parse(offered),
            restarts_all_containers: declared.any(|name| name == "RestartAllContainersOnContainerExits"),
            images: Box::default(),
            whole: Value::Null,
        }
    }

    pub fn with_images(node: Node, names: &Interner<String>) -> Self {
        let facts = Self::new(&node);
        let images = node.status.and_then(|status| status.images).into_iter().flatten().flat_map(|image| {
            let bytes = image.size_bytes.unwrap_or(0);
            image.names.into_iter().flatten().map(move |name| (names.share(name), bytes))
        });
        Self { images: images.collect(), ..facts }
    }
}

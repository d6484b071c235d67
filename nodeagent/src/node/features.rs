//! The features of the agent and its runtime, in the Node's status.

use k8s_openapi::api::core::v1::{NodeFeatures, NodeRuntimeHandler, NodeRuntimeHandlerFeatures, NodeStatus};

use crate::limits;
use crate::runtime::Runtime;

/// A stock control plane keeps pods that need one of these away from nodes that do not declare it. Sorted.
const DECLARED: &[&str] = &[
    "ExtendWebSocketsToKubelet",
    "InPlacePodLevelResourcesVerticalScaling",
    "InPlacePodVerticalScalingInitContainers",
    "RestartAllContainersOnContainerExits",
];

/// If the runtime does not answer, its fields stay unset, and a patch leaves them as they are.
pub async fn added(mut status: NodeStatus, runtime: &dyn Runtime) -> NodeStatus {
    status.declared_features = Some(DECLARED.iter().map(ToString::to_string).collect());
    let Ok(Ok(features)) = tokio::time::timeout(limits::RUNTIME_FEATURES, runtime.features()).await else {
        return status;
    };
    let handlers = features.handlers.into_iter().map(|handler| NodeRuntimeHandler {
        name: Some(handler.name),
        features: handler.features.map(|it| NodeRuntimeHandlerFeatures {
            recursive_read_only_mounts: Some(it.recursive_read_only_mounts),
            user_namespaces: Some(it.user_namespaces),
        }),
    });
    status.runtime_handlers = Some(handlers.collect());
    status.features =
        Some(NodeFeatures { supplemental_groups_policy: Some(features.supplemental_groups_policy) });
    status
}

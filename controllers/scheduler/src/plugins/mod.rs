//! Lists the plugins with their extension points and default weights.

mod balanced_allocation;
mod cel_score;
mod cel_types;
mod dynamic_resources;
mod image_locality;
mod inter_pod_affinity;
mod node_affinity;
mod node_declared_features;
mod node_ports;
mod node_resources_fit;
mod node_unschedulable;
mod node_volume_limits;
mod pod_topology_spread;
mod shape;
mod taint_toleration;
mod volume_binding;
mod volume_matching;
mod volume_restrictions;
mod volume_zone;

use std::sync::Arc;

use serde_json::Value;

use crate::parse::ensure;
use crate::plugin::Plugin;

pub struct Definition {
    pub name: &'static str,
    /// The extension points under which a configuration may name it, separated by spaces.
    pub points: &'static str,
    pub weight: i64,
    /// Makes the plugin from its arguments, which are a JSON object.
    pub build: fn(Value) -> Built,
}

pub type Built = Result<Arc<dyn Plugin>, String>;

pub const CEL_SCORE: &str = "CELScore";
pub const DYNAMIC_RESOURCES: &str = "DynamicResources";
pub const GANGS: &str = "GangScheduling";
pub const GATES: &str = "SchedulingGates";
pub const PREEMPTION: &str = "DefaultPreemption";
pub const RESOURCES_FIT: &str = "NodeResourcesFit";
pub const VOLUME_BINDING: &str = "VolumeBinding";

const FILTERS: &str = "preFilter filter";
const BOTH: &str = "preFilter filter preScore score";

/// The default profile, in the order of kube-scheduler.
pub static ALL: [Definition; 22] = [
    row(GATES, "preEnqueue", 1, plain::<BuiltIn>),
    row("PrioritySort", "queueSort", 1, plain::<BuiltIn>),
    row("NodeUnschedulable", "filter", 1, plain::<node_unschedulable::NodeUnschedulable>),
    // A pod that names its node never enters the queue.
    row("NodeName", "filter", 1, plain::<BuiltIn>),
    row("TaintToleration", "filter preScore score", 3, plain::<taint_toleration::TaintToleration>),
    row("NodeAffinity", BOTH, 2, node_affinity::build),
    row("NodePorts", FILTERS, 1, plain::<node_ports::NodePorts>),
    row(RESOURCES_FIT, BOTH, 1, node_resources_fit::build),
    row("VolumeRestrictions", FILTERS, 1, plain::<volume_restrictions::VolumeRestrictions>),
    row("NodeVolumeLimits", FILTERS, 1, plain::<node_volume_limits::NodeVolumeLimits>),
    row(VOLUME_BINDING, "preFilter filter preScore score reserve preBind", 1, volume_binding::build),
    row("VolumeZone", FILTERS, 1, plain::<volume_zone::VolumeZone>),
    row("PodTopologySpread", BOTH, 2, pod_topology_spread::build),
    row("InterPodAffinity", BOTH, 2, inter_pod_affinity::build),
    row(
        DYNAMIC_RESOURCES,
        "preEnqueue preFilter filter postFilter score reserve preBind",
        2,
        dynamic_resources::build,
    ),
    row(GANGS, "preEnqueue preFilter filter permit", 1, plain::<BuiltIn>),
    row(PREEMPTION, "postFilter", 1, plain::<BuiltIn>),
    row("NodeResourcesBalancedAllocation", "preScore score", 1, balanced_allocation::build),
    row("ImageLocality", "score", 1, plain::<image_locality::ImageLocality>),
    // Stock has no such plugin. It does nothing without an expression.
    row(CEL_SCORE, "score", 1, cel_score::build),
    row("DefaultBinder", "bind", 1, plain::<BuiltIn>),
    row("NodeDeclaredFeatures", FILTERS, 1, plain::<node_declared_features::NodeDeclaredFeatures>),
];

/// Stands for a step of the scheduler itself, which a profile switches by a plugin's name.
#[derive(Default)]
struct BuiltIn;

impl Plugin for BuiltIn {}

impl Definition {
    pub fn extends(&self, point: &str) -> bool {
        self.points.split(' ').any(|own| own == point)
    }
}

const fn row(name: &'static str, points: &'static str, weight: i64, build: fn(Value) -> Built) -> Definition {
    Definition { name, points, weight, build }
}

fn plain<P: Plugin + Default + 'static>(args: Value) -> Built {
    ensure(
        args.as_object().is_some_and(serde_json::Map::is_empty),
        "the plugin takes no arguments; leave them out",
    )?;
    Ok(Arc::new(P::default()))
}

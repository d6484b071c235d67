//! horizontal-pod-autoscaler: sets a workload's replicas by its metrics.
//!
//! Metrics cannot be watched, so each autoscaler has a round every sync period (`round.rs`): it reads the scale and the metrics
//! (`measure.rs`), turns each into replicas (`replicas.rs`), damps the highest (`behavior.rs`), and writes it (`rescale.rs`).
//! Source: the Kubernetes documentation, "Horizontal Pod Autoscaling", algorithm details; KEP-853.

mod behavior;
mod measure;
mod replicas;
mod report;
mod rescale;
mod round;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::time_until;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use jiff::Timestamp;
use k8s_openapi::api::autoscaling::v2::HorizontalPodAutoscalerSpec;

pub const CONTROLLER: Controller =
    Controller { name: "horizontal-pod-autoscaler-controller", workers: 5, keys: &keys, plan: &plan };

/// When the next round is due, unless the spec changes before.
struct NextRound {
    at: Timestamp,
    spec: HorizontalPodAutoscalerSpec,
}

fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    let Change::HorizontalPodAutoscaler(delta) = change else { return Vec::new() };
    vec![delta.key()]
}

fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(autoscaler) = world.autoscalers.find(key) else { return Vec::new() };
    let next = world.memory.recall::<NextRound>(&*autoscaler).filter(|next| next.spec == autoscaler.spec);
    if let Some(after) = next.and_then(|next| time_until(next.at, now)) {
        return vec![Action::LookAgain { after }];
    }
    let after = world.settings.autoscaler.sync_period;
    // This comes first, so that a round which fails after it has scaled is not repeated on the same metrics.
    let next = Action::remember(&*autoscaler, NextRound { at: now + after, spec: autoscaler.spec.clone() });
    vec![next, Action::ask(round::Round(autoscaler)), Action::LookAgain { after }]
}

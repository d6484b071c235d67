//! How a pod ends: when it is over, and who is killed in which order. Pure, as the rest of the plan.

use k8s_openapi::api::core::v1::{Container as Spec, Pod};

use super::observed::{Container, State};
use super::plan::{ENDING, KillReason, Plan, RuntimeOp, World, holds};
use super::{facts, restart};

/// Every container ended for good, or an init container failed for good.
pub fn is_over(world: &World<'_>) -> bool {
    if failed_init(world) {
        return true;
    }
    let mut specs = facts::containers(world.pod).iter().peekable();
    specs.peek().is_some() && specs.all(|spec| is_done(world, spec))
}

/// Ended, and its policy says that this was the last time.
fn is_done(world: &World<'_>, spec: &Spec) -> bool {
    let newest = world.observed.container(&spec.name);
    let newest = newest.filter(|c| !world.memory.resize.restarting.contains(&c.id));
    newest.is_some_and(|c| c.state == State::Exited && !restart::is_due(world, spec, c.exit_code))
}

fn failed_init(world: &World<'_>) -> bool {
    facts::init_containers(world.pod).iter().filter(|spec| !facts::is_sidecar(spec)).any(|spec| {
        is_done(world, spec) && world.observed.container(&spec.name).is_some_and(|c| c.exit_code != 0)
    })
}

/// Kills the containers, then the sandbox. [`super::stop_order`] holds back the signals of sidecars.
pub(crate) fn end(world: &World<'_>, plan: &mut Plan, finish: bool) {
    if world.observed.alive().next().is_some() {
        for victim in world.observed.alive() {
            kill(world, plan, victim, KillReason::PodEnds);
        }
        return;
    }
    if holds(world, plan, ENDING) {
        return;
    }
    let ready = world.observed.sandboxes.iter().filter(|sandbox| sandbox.is_ready);
    plan.ops.extend(ready.map(|sandbox| RuntimeOp::StopSandbox { id: sandbox.id.clone() }));
    release(world, plan);
    if finish && plan.ops.is_empty() {
        plan.ops.push(RuntimeOp::Finish);
    } else if world.memory.needs_release && plan.ops.is_empty() {
        plan.ops.push(RuntimeOp::Release);
    }
}

/// A sandbox that died by itself, as all do when the machine starts anew, still has its address until it is stopped.
pub(crate) fn release(world: &World<'_>, plan: &mut Plan) {
    let is_released = |id: &String| world.memory.released.contains(id);
    let dead = world.observed.sandboxes.iter().filter(|s| !s.is_ready && !is_released(&s.id));
    plan.ops.extend(dead.map(|sandbox| RuntimeOp::StopSandbox { id: sandbox.id.clone() }));
}

pub(crate) fn kill(world: &World<'_>, plan: &mut Plan, container: &Container, reason: KillReason) {
    let most =
        if world.memory.eviction.is_some() { world.memory.eviction_terms.grace_seconds } else { i64::MAX };
    let grace_seconds = grace_seconds(world.pod, &container.name, &reason).min(most);
    // A stop under way is repeated only to make it shorter.
    if world.memory.killing.get(&container.id).is_none_or(|given| grace_seconds < *given) {
        let (id, name) = (container.id.clone(), container.name.clone());
        plan.ops.push(RuntimeOp::KillContainer { id, name, grace_seconds, reason });
    }
}

/// A probe may set its own grace for the kill that it causes.
fn grace_seconds(pod: &Pod, name: &str, reason: &KillReason) -> i64 {
    if *reason == KillReason::AllRestart {
        return 0;
    }
    let spec = facts::find_container(pod, name);
    let probe = spec.as_deref().and_then(|spec| match reason {
        KillReason::LivenessFailed => spec.liveness_probe.as_ref(),
        KillReason::StartupFailed => spec.startup_probe.as_ref(),
        KillReason::PodEnds
        | KillReason::SpecChanged
        | KillReason::Resized
        | KillReason::SandboxLost
        | KillReason::AllRestart => None,
    });
    let own = probe.and_then(|probe| probe.termination_grace_period_seconds);
    own.unwrap_or_else(|| facts::grace_seconds(pod))
}

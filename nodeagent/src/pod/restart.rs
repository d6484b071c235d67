//! Decides whether an ended container starts again: `restartPolicyRules`, then `restartPolicy`. Pure.
//!
//! `RestartAllContainers` begins a new round of the pod in the same sandbox. Each container carries its round as an
//! annotation, so a restarted agent continues the restart. Containers of an earlier round are killed and count as not run.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Container as Spec, Pod};

use super::ending::kill;
use super::facts;
use super::observed::{Container, State};
use super::plan::{KillReason, Plan, Waiting, World};

pub const ROUND: &str = "balsa.local/restart-round";
pub const CONDITION: &str = "AllContainersRestarting";
const RESTART_ALL: &str = "RestartAllContainers";

pub fn is_due(world: &World<'_>, spec: &Spec, exit_code: i32) -> bool {
    by_spec(world.pod, spec, exit_code)
        || world.observed.container(&spec.name).is_some_and(|it| is_outdated(world, it))
}

/// Nothing in the pod's spec starts the container again after this exit.
pub(super) fn is_final(pod: &Pod, spec: &Spec, exit_code: i32) -> bool {
    let restarts_on_resize =
        spec.resize_policy.iter().flatten().any(|it| it.restart_policy == "RestartContainer");
    !by_spec(pod, spec, exit_code) && !can_restart_all(pod) && !restarts_on_resize
}

pub fn is_outdated(world: &World<'_>, container: &Container) -> bool {
    container.round < round(world)
}

/// The round that new containers belong to.
pub fn round(world: &World<'_>) -> u32 {
    if !can_restart_all(world.pod) {
        return 0;
    }
    last_round(world).saturating_add(is_triggered(world).into())
}

pub fn can_restart_all(pod: &Pod) -> bool {
    facts::all_containers(pod)
        .flat_map(|it| it.restart_policy_rules.iter().flatten())
        .any(|rule| rule.action == RESTART_ALL)
}

pub fn restarts_all(spec: &Spec, exit_code: i32) -> bool {
    action(spec, exit_code) == Some(RESTART_ALL)
}

/// A container has asked for a new round, and no container of that round exists yet.
pub fn is_triggered(world: &World<'_>) -> bool {
    let round = last_round(world);
    let ended = |spec: &Spec| {
        world.observed.container(&spec.name).filter(|it| it.state == State::Exited && it.round == round)
    };
    let done = |spec: &Spec| ended(spec).filter(|it| !by_spec(world.pod, spec, it.exit_code));
    let failed_init = facts::init_containers(world.pod).iter().filter_map(done).find(|it| it.exit_code != 0);
    let last_end = || {
        facts::containers(world.pod)
            .iter()
            .try_fold(Timestamp::MIN, |last, spec| Some(last.max(done(spec)?.finished_at?)))
    };
    // A sidecar that was stopped because the pod is over must not revive it.
    let over_at = failed_init.and_then(|it| it.finished_at).or_else(last_end).unwrap_or(Timestamp::MAX);
    facts::all_containers(world.pod).any(|spec| {
        ended(spec).is_some_and(|it| restarts_all(spec, it.exit_code) && it.finished_at <= Some(over_at))
    })
}

/// Kills the containers of earlier rounds. True: none of them runs.
pub fn clear_round(world: &World<'_>, plan: &mut Plan) -> bool {
    let (round, mut is_clear) = (round(world), true);
    let newest = facts::all_containers(world.pod).filter_map(|spec| world.observed.container(&spec.name));
    for old in newest.filter(|it| it.round < round) {
        let waiting = Waiting { reason: "RestartingAllContainers".to_owned(), message: String::new() };
        plan.waiting.insert(old.name.clone(), waiting);
        if matches!(old.state, State::Running | State::Unknown) {
            kill(world, plan, old, KillReason::AllRestart);
            is_clear = false;
        }
    }
    is_clear
}

fn last_round(world: &World<'_>) -> u32 {
    world.observed.containers.iter().map(|it| it.round).max().unwrap_or_default()
}

fn by_spec(pod: &Pod, spec: &Spec, exit_code: i32) -> bool {
    matches!(action(spec, exit_code), Some("Restart" | RESTART_ALL))
        || facts::restart_policy_of(pod, spec).restarts(exit_code)
}

/// The first rule that matches decides.
fn action(spec: &Spec, exit_code: i32) -> Option<&str> {
    spec.restart_policy_rules.iter().flatten().find_map(|rule| {
        let codes = rule.exit_codes.as_ref()?;
        let is_listed = codes.values.as_ref().is_some_and(|values| values.contains(&exit_code));
        (codes.operator == if is_listed { "In" } else { "NotIn" }).then_some(rule.action.as_str())
    })
}

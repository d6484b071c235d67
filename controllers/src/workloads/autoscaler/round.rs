//! One round of one autoscaler.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::{Error, ObjectKey, SubresourceRef};
use balsa_controller_runtime::object::api_time;
use balsa_controller_runtime::object::{key_of, label, name_of, namespace_of, uid_of};
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use balsa_controller_runtime::target::{Target, kind_of};
use balsa_machinery::Selector;
use jiff::Timestamp;
use k8s_openapi::api::autoscaling::v1::Scale;
use k8s_openapi::api::autoscaling::v2::{HorizontalPodAutoscaler, MetricStatus};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, LabelSelectorRequirement};

use super::behavior::{Behavior, History};
use super::measure::{Meter, resource_of};
use super::replicas::Workload;
use super::report::{ABLE, ACTIVE, AT_ZERO, Report};
use super::rescale::Rescale;

pub struct Round(pub Arc<HorizontalPodAutoscaler>);

/// Replicas, and the reason that the event gives.
pub type Wish = (i32, String);

#[async_trait]
impl Question for Round {
    async fn ask(self: Box<Self>, outside: &dyn Outside, world: &World, now: Timestamp) -> Answer {
        let mut report = Report::new(&self.0, now);
        match read_scale(outside, &self.0).await {
            Err(error) if error.is_unauthorized() => return Err(error),
            Err(error) => {
                report.fail(ABLE, "FailedGetScale", format!("cannot read the target's scale: {error}"))
            }
            Ok((target, scale)) => {
                report.set(ABLE, "True", "SucceededGetScale", "the target's scale was read");
                let current = replicas_of(&scale);
                report.status.current_replicas = Some(current).filter(|replicas| *replicas > 0);
                let mut history = world
                    .memory
                    .recall(&*self.0)
                    .map_or_else(|| History::new(current, now), Arc::unwrap_or_clone);
                let wish = decide(outside, world, &mut report, &scale, &mut history).await;
                // The proposal counts even if the write fails.
                report.actions.push(Action::remember(&*self.0, history.clone()));
                match wish {
                    // The condition is stored first: else a failed write would leave the target at zero for good.
                    Some((0, _)) if current > 0 && !report.is_true(AT_ZERO) => {
                        report.set_at_zero(true);
                        report.status.last_scale_time = Some(api_time(now));
                    }
                    Some(wish) if wish.0 != current => {
                        let Report { status, mut actions, .. } = report;
                        actions.push(Action::ask(Rescale {
                            autoscaler: self.0,
                            status,
                            history,
                            target,
                            scale,
                            wish,
                        }));
                        return Ok(actions);
                    }
                    Some(_) => {
                        report.status.desired_replicas = current;
                        if current > 0 && report.status.last_scale_time.is_some() {
                            report.set_at_zero(false);
                        }
                    }
                    None => {}
                }
            }
        }
        Ok(report.finish())
    }
}

async fn read_scale(
    outside: &dyn Outside,
    autoscaler: &HorizontalPodAutoscaler,
) -> Result<(Target, Scale), Error> {
    let reference = &autoscaler.spec.scale_target_ref;
    let ty = resource_of(outside, reference).await?;
    let key = ObjectKey::new(namespace_of(&autoscaler.metadata), &reference.name);
    let address = SubresourceRef { subresource: "scale".to_owned(), ..ty.target(&key.namespace, &key.name) };
    let scale: Scale = serde_json::from_value(outside.object(&address).await?)
        .map_err(|error| Error::Decode { what: "Scale", message: error.to_string() })?;
    Ok((Target { kind: kind_of(&ty), key, uid: uid_of(&scale.metadata).to_owned(), revision: 0 }, scale))
}

async fn decide(
    outside: &dyn Outside,
    world: &World,
    report: &mut Report<'_>,
    scale: &Scale,
    history: &mut History,
) -> Option<Wish> {
    let (autoscaler, flags, current) = (report.autoscaler, &world.settings.autoscaler, replicas_of(scale));
    let behavior = Behavior { spec: &autoscaler.spec, flags, current };
    let (least, most) = behavior.bounds();
    if current == 0 && !report.is_true(AT_ZERO) {
        report.set(ACTIVE, "False", "ScalingDisabled", "scaling is off while the target has no replicas");
        return Some((0, String::new()));
    } else if current > most {
        return Some((most, "Current number of replicas above Spec.MaxReplicas".to_owned()));
    } else if current < least {
        return Some((least, "Current number of replicas below Spec.MinReplicas".to_owned()));
    }
    let status = scale.status.clone().unwrap_or_default();
    let selector = status.selector.unwrap_or_default();
    let pods = select(world, report, &selector)?;
    let workload = Workload {
        pods,
        current,
        running: status.replicas,
        tolerated: behavior.tolerated(),
        flags,
        now: report.now,
    };
    let meter =
        Meter { outside, namespace: namespace_of(&autoscaler.metadata), selector: &selector, workload };
    let (proposal, metric) = propose(&meter, report).await?;
    let replicas = behavior.apply(proposal, history, report);
    Some((
        replicas,
        if replicas > current {
            format!("{metric} above target")
        } else {
            "All metrics below target".to_owned()
        },
    ))
}

/// The target's pods, unless another autoscaler counts one of them too.
fn select(world: &World, report: &mut Report<'_>, selector: &str) -> Option<Vec<Arc<Pod>>> {
    let Some(selector) = Selector::parse(selector).ok().filter(|selector| !selector.is_everything()) else {
        report.fail(ACTIVE, "InvalidSelector", "the target's scale needs a valid status.selector".to_owned());
        return None;
    };
    let meta = &report.autoscaler.metadata;
    let selects = |selector: &Selector, pod: &Pod| selector.matches_with(|name| label(&pod.metadata, name));
    let mut pods = world.pods.selected(namespace_of(meta), &structured(&selector));
    pods.retain(|pod| selects(&selector, pod));
    report.actions.push(Action::remember(report.autoscaler, selector));
    let rival = world.autoscalers.in_namespace(namespace_of(meta)).into_iter().find(|other| {
        let theirs = world.memory.recall::<Selector>(&**other).filter(|_| other.metadata.name != meta.name);
        theirs.is_some_and(|theirs| pods.iter().any(|pod| selects(&theirs, pod)))
    });
    if let Some(rival) = rival {
        let message = format!(
            "the autoscaler {} selects the same pods: delete one of the two",
            name_of(&rival.metadata)
        );
        report.fail(ACTIVE, "AmbiguousSelector", message);
        return None;
    }
    Some(pods)
}

/// The form that the label index takes. It lacks comparisons of numbers, so it may select more.
fn structured(selector: &Selector) -> LabelSelector {
    let rules = selector.expressions().map(|(key, operator, values)| LabelSelectorRequirement {
        key: key.to_owned(),
        operator: operator.to_owned(),
        values: Some(values.to_vec()),
    });
    LabelSelector { match_expressions: Some(rules.collect()), match_labels: None }
}

/// The highest proposal and its metric. While a metric is unreadable the workload may grow, but not shrink.
async fn propose(meter: &Meter<'_>, report: &mut Report<'_>) -> Option<Wish> {
    let (mut highest, mut failure, mut statuses) = (None, None, Vec::new());
    for metric in report.autoscaler.spec.metrics.as_deref().unwrap_or_default() {
        match meter.measure(metric).await {
            Ok(reading) => {
                highest = highest.max(Some((reading.replicas, reading.name)));
                statuses.push(reading.status);
            }
            Err(problem) => {
                let reason = format!("FailedGet{}Metric", metric.type_);
                report.warn(&reason, problem.clone());
                failure.get_or_insert((reason, problem));
                // kubectl pairs statuses with metrics by position.
                statuses.push(MetricStatus::default());
            }
        }
    }
    report.status.current_metrics = Some(statuses);
    let highest = highest.filter(|(replicas, _)| failure.is_none() || *replicas >= meter.workload.current);
    if let Some((_, name)) = &highest {
        report.set(ACTIVE, "True", "ValidMetricFound", format!("the replica count follows from {name}"));
    } else if let Some((reason, problem)) = failure {
        report.set(ACTIVE, "False", &reason, format!("cannot compute the replica count: {problem}"));
    }
    highest
}

pub fn replicas_of(scale: &Scale) -> i32 {
    scale.spec.as_ref().and_then(|spec| spec.replicas).unwrap_or(0)
}

impl fmt::Display for Round {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "measure {}", key_of(&self.0.metadata))
    }
}

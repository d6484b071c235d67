//! Turns the values of one metric into a number of replicas. Amounts are thousandths.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use balsa_controller_runtime::flags::autoscaler::AutoscalerFlags;
use balsa_controller_runtime::object::{is_deleting, name_of};
use balsa_controller_runtime::pod::{condition, is_ready, phase};
use balsa_machinery::Quantity as Amount;
use jiff::Timestamp;
use k8s_openapi::api::autoscaling::v2::{MetricTarget, MetricValueStatus};
use k8s_openapi::api::core::v1::{Pod, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

pub struct Workload<'a> {
    pub pods: Vec<Arc<Pod>>,
    /// Replicas in the scale's spec, and in its status.
    pub current: i32,
    pub running: i32,
    /// Ratios of value to target that change nothing.
    pub tolerated: RangeInclusive<f64>,
    pub flags: &'a AutoscalerFlags,
    pub now: Timestamp,
}

/// By pod name.
pub type Samples = BTreeMap<String, Sample>;

pub struct Sample {
    pub millis: f64,
    /// The start of the measured window.
    pub since: Option<Timestamp>,
}

/// A resource of a whole pod, or of one of its containers.
#[derive(Clone, Copy)]
pub struct Used<'a> {
    pub resource: &'a str,
    pub container: Option<&'a str>,
}

pub struct Proposal {
    pub replicas: i32,
    pub value: MetricValueStatus,
}

/// Sums over a group of pods. A pod weighs 1, or for utilization a hundredth of its request.
#[derive(Clone, Copy, Default)]
struct Sum {
    pods: f64,
    weight: f64,
    millis: f64,
}

impl Sum {
    fn plus(self, other: Sum) -> Sum {
        Sum {
            pods: self.pods + other.pods,
            weight: self.weight + other.weight,
            millis: self.millis + other.millis,
        }
    }

    /// Whole percents or thousandths. The addend keeps a rounding error from costing one.
    fn level(self) -> f64 {
        (self.millis / self.weight + 1e-9).floor()
    }
}

impl Workload<'_> {
    /// For a metric with one value per pod. Pods without a usable value are assumed to argue against the change.
    pub fn by_pods(
        &self,
        samples: &Samples,
        used: Option<Used<'_>>,
        target: &MetricTarget,
    ) -> Result<Proposal, String> {
        let percent = target.average_utilization.filter(|_| used.is_some() && target.average_value.is_none());
        let goal = percent
            .map_or_else(|| positive(&target.average_value), |percent| Ok(f64::from(percent.max(1))))?;
        let [measured, missing, unready] = self.group(samples, used, used.filter(|_| percent.is_some()))?;
        if measured.weight <= 0.0 {
            return Err("did not receive metrics for targeted pods (pods might be unready)".to_owned());
        }
        let grows = measured.level() > goal;
        let busy = if percent.is_some() { goal.max(100.0) } else { goal };
        let all = if grows {
            measured.plus(missing).plus(unready)
        } else {
            measured.plus(Sum { millis: missing.weight * busy, ..missing })
        };
        let ratio = all.level() / goal;
        let replicas = ceil(all.level() * all.pods / goal);
        let is_reversed =
            all.pods > measured.pods && (grows != (ratio > 1.0) || grows != (replicas > self.current));
        let value = MetricValueStatus {
            average_utilization: percent.map(|_| measured.level() as i32),
            average_value: quantity(measured.millis / measured.pods),
            value: None,
        };
        Ok(Proposal {
            replicas: if is_reversed || self.tolerated.contains(&ratio) { self.current } else { replicas },
            value,
        })
    }

    /// For a metric with one value for the whole workload.
    pub fn by_total(&self, millis: f64, target: &MetricTarget) -> Result<Proposal, String> {
        let mut value = MetricValueStatus::default();
        let (ratio, needed) = if target.type_ == "AverageValue" || target.value.is_none() {
            value.average_value = quantity((millis / f64::from(self.running.max(1))).ceil());
            let needed = millis / positive(&target.average_value)?;
            (needed / f64::from(self.running), needed)
        } else {
            value.value = quantity(millis);
            let ready = self.pods.iter().filter(|pod| phase(pod) == "Running" && is_ready(pod)).count();
            if ready == 0 && self.current > 0 {
                return Err("none of the target's pods is ready".to_owned());
            }
            let goal = positive(&target.value)?;
            (millis / goal, millis * ready.max(1) as f64 / goal)
        };
        let stays = self.current > 0 && self.tolerated.contains(&ratio);
        Ok(Proposal { replicas: if stays { self.current } else { ceil(needed) }, value })
    }

    /// The measured pods, those without a sample, and those that are still starting.
    fn group(
        &self,
        samples: &Samples,
        used: Option<Used<'_>>,
        weighed_by: Option<Used<'_>>,
    ) -> Result<[Sum; 3], String> {
        let [mut measured, mut missing, mut unready] = [Sum::default(); 3];
        let is_cpu = used.is_some_and(|used| used.resource == "cpu");
        for pod in self.pods.iter().filter(|pod| !is_deleting(&pod.metadata) && phase(pod) != "Failed") {
            let weight =
                weighed_by.map_or(Ok(1.0), |used| request(pod, used).map(|millis| millis / 100.0))?;
            let (group, millis) = match samples.get(name_of(&pod.metadata)) {
                _ if phase(pod) == "Pending" => (&mut unready, 0.0),
                None => (&mut missing, 0.0),
                Some(sample) if is_cpu && self.is_warm(pod, sample) != Some(true) => (&mut unready, 0.0),
                Some(sample) => (&mut measured, sample.millis),
            };
            *group = group.plus(Sum { pods: 1.0, weight, millis });
        }
        Ok([measured, missing, unready])
    }

    /// Whether the sample is free of the CPU burst of the pod's start.
    fn is_warm(&self, pod: &Pod, sample: &Sample) -> Option<bool> {
        let started = pod.status.as_ref()?.start_time.as_ref()?.0;
        let after = |time| started.checked_add(time).unwrap_or(Timestamp::MAX);
        let ready = condition(pod, "Ready")?;
        let changed = ready.last_transition_time.as_ref().map_or(started, |time| time.0);
        if self.now < after(self.flags.cpu_initialization) {
            return Some(ready.status != "False" && sample.since? >= changed);
        }
        Some(ready.status != "False" || changed >= after(self.flags.readiness_delay))
    }
}

fn request(pod: &Pod, Used { resource, container }: Used<'_>) -> Result<f64, String> {
    let of = |resources: &Option<ResourceRequirements>| {
        millis(resources.as_ref()?.requests.as_ref()?.get(resource)?)
    };
    let Some(spec) = &pod.spec else { return Ok(0.0) };
    if let Some(whole) = of(&spec.resources).filter(|_| container.is_none()) {
        return Ok(whole);
    }
    let sidecars =
        spec.init_containers.iter().flatten().filter(|one| one.restart_policy.as_deref() == Some("Always"));
    let counted =
        spec.containers.iter().chain(sidecars).filter(|one| container.is_none_or(|name| one.name == name));
    let missing = |name: &str| {
        format!("missing request for {resource} in container {name} of Pod {}", name_of(&pod.metadata))
    };
    counted.map(|one| of(&one.resources).ok_or_else(|| missing(&one.name))).sum()
}

pub fn millis(quantity: &Quantity) -> Option<f64> {
    Some(Amount::parse(&quantity.0).ok()?.milli_value() as f64)
}

fn positive(target: &Option<Quantity>) -> Result<f64, String> {
    target
        .as_ref()
        .and_then(millis)
        .filter(|millis| *millis > 0.0)
        .ok_or_else(|| "the target needs a positive value".to_owned())
}

fn quantity(millis: f64) -> Option<Quantity> {
    Some(Quantity(Amount::from_millis(millis as i64).to_string()))
}

/// The cast saturates.
fn ceil(replicas: f64) -> i32 {
    replicas.ceil().max(0.0) as i32
}

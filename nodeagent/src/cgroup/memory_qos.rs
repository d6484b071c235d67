//! Protects requested memory from reclaim, and throttles a container before it reaches its limit. Source: KEP-2570.

use balsa_machinery::quota::{self, Side};
use k8s_openapi::api::core::v1::{Container, Pod};

use super::Limit;
use crate::pod::facts::{self, QosClass};
use crate::pod::resources;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize)]
pub enum ReservationPolicy {
    #[default]
    None,
    TieredReservation,
}

#[derive(Debug, Clone, Copy, Default)]
pub struct MemoryQos {
    pub policy: ReservationPolicy,
    pub throttling_factor: Option<f64>,
    /// `featureGates` has `MemoryQoS: false`.
    pub is_disabled: bool,
    /// Stands for the limit of a container that has none.
    pub allocatable_bytes: u64,
}

impl MemoryQos {
    pub fn set_throttling_factor(&mut self, factor: f64) -> Result<(), String> {
        if factor <= 0. || factor > 1. {
            return Err("give a number above 0 and at most 1".to_owned());
        }
        self.throttling_factor = Some(factor);
        Ok(())
    }

    pub fn check(&self) -> Result<(), String> {
        // Kubelets before 1.37 wrote this default into their configuration.
        let has_factor = self.throttling_factor.is_some_and(|factor| factor != 0.9);
        if self.is_disabled && (has_factor || self.reserves()) {
            return Err("memoryThrottlingFactor and memoryReservationPolicy need the gate MemoryQoS: remove it from featureGates".to_owned());
        }
        Ok(())
    }

    pub fn is_in_use(&self) -> bool {
        !self.is_disabled && (self.reserves() || self.throttling_factor.is_some())
    }

    pub fn reserves(&self) -> bool {
        self.policy == ReservationPolicy::TieredReservation
    }

    pub fn of_container(&self, pod: &Pod, container: &Container) -> Vec<Limit> {
        let (own, of_pod) = (container.resources.as_ref(), facts::spec(pod).resources.as_ref());
        let request = facts::request(own, "memory").map_or(0, |it| it.value().cast_unsigned());
        let limit = resources::set_limit(own, "memory").map(|it| it.value().cast_unsigned());
        // Under a pod-level limit, the pod's group throttles.
        let of_node = resources::set_limit(of_pod, "memory").is_none().then_some(self.allocatable_bytes);
        self.limits(pod, request, limit.or(of_node))
    }

    pub fn of_pod(&self, pod: &Pod, limit: Option<u64>) -> Vec<Limit> {
        let request = quota::amount_of(&resources::with_overhead(pod, Side::Requests), "memory").value();
        self.limits(pod, request.cast_unsigned(), limit.filter(|_| facts::spec(pod).resources.is_some()))
    }

    fn limits(&self, pod: &Pod, request: u64, limit: Option<u64>) -> Vec<Limit> {
        let protection = self.reserves().then(|| match facts::qos_class(pod) {
            QosClass::Guaranteed => Limit::MemoryMin(request),
            QosClass::Burstable | QosClass::BestEffort => Limit::MemoryLow(request),
        });
        let throttle = self.throttling_factor.filter(|_| !self.is_disabled).map(|factor| {
            let high = limit.map(|limit| request + (limit.saturating_sub(request) as f64 * factor) as u64);
            Limit::MemoryHigh(
                high.map(|high| high - high % procfs::page_size()).filter(|high| *high > request),
            )
        });
        protection.into_iter().chain(throttle).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::Limit::{MemoryHigh, MemoryLow, MemoryMin};
    use super::*;

    const MI: u64 = 1 << 20;
    const QOS: MemoryQos = MemoryQos {
        policy: ReservationPolicy::TieredReservation,
        throttling_factor: Some(0.5),
        is_disabled: false,
        allocatable_bytes: 100 * MI,
    };
    const BURSTS: &str = "{requests: {memory: 2Mi}, limits: {memory: 6Mi}}";

    fn pod(of_pod: &str, of_container: &str) -> Pod {
        let text =
            format!("spec: {{resources: {of_pod}, containers: [{{name: a, resources: {of_container}}}]}}");
        serde_saphyr::from_str(&text).unwrap()
    }

    #[test]
    fn containers_are_protected_by_class_and_throttled_between_request_and_limit() {
        for (of_pod, own, limits) in [
            ("null", "{}", [MemoryLow(0), MemoryHigh(Some(50 * MI))]),
            ("null", BURSTS, [MemoryLow(2 * MI), MemoryHigh(Some(4 * MI))]),
            ("null", "{limits: {cpu: '1', memory: 2Mi}}", [MemoryMin(2 * MI), MemoryHigh(None)]),
            (BURSTS, "{}", [MemoryLow(0), MemoryHigh(None)]),
        ] {
            let pod = pod(of_pod, own);
            let container = &facts::containers(&pod)[0];
            assert_eq!(QOS.of_container(&pod, container), limits, "{of_pod} {own}");
            assert_eq!(MemoryQos::default().of_container(&pod, container), []);
        }
    }

    #[test]
    fn only_pod_level_resources_throttle_the_pod() {
        for (pod, high) in [(pod(BURSTS, "{}"), Some(4 * MI)), (pod("null", BURSTS), None)] {
            assert_eq!(QOS.of_pod(&pod, Some(6 * MI)), [MemoryLow(2 * MI), MemoryHigh(high)]);
        }
    }

    #[test]
    fn without_the_gate_only_the_former_default_passes() {
        let former = MemoryQos { is_disabled: true, throttling_factor: Some(0.9), ..MemoryQos::default() };
        assert!(former.check().is_ok() && former.of_pod(&pod(BURSTS, "{}"), Some(6 * MI)).is_empty());
        assert!(MemoryQos { is_disabled: true, ..QOS }.check().is_err());
    }
}

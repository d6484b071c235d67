//! A claim's requests in the form that the search reads: classes looked up, selectors compiled, constraints assigned.

use std::sync::Arc;

use balsa_client::ObjectKey;
use k8s_openapi::api::resource::v1::{
    DeviceClass, DeviceConstraint, DeviceRequest, ExactDeviceRequest, ResourceClaim,
};

use super::Devices;
use super::selectors::Selector;
use crate::limits::DEVICES_PER_CLAIM;
use crate::parse::ensure;

pub struct Demand {
    pub claim: Arc<ResourceClaim>,
    /// For each request its alternatives, best first. An exact request is its only alternative.
    pub requests: Vec<Vec<Alternative>>,
}

pub struct Alternative {
    /// `request` or `request/subrequest`.
    pub name: String,
    /// The position among the request's alternatives.
    pub rank: usize,
    pub request: ExactDeviceRequest,
    /// `None` asks for all devices that match.
    pub count: Option<usize>,
    pub class: Arc<DeviceClass>,
    pub selectors: Vec<Selector>,
    /// The constraints that apply, with their positions in the claim.
    pub constraints: Vec<(usize, DeviceConstraint)>,
}

impl Demand {
    /// The error is the reason that a pod gives for waiting.
    pub fn new(claim: Arc<ResourceClaim>, devices: &Devices) -> Result<Self, String> {
        let (mut requests, mut least) = (Vec::new(), 0_usize);
        for request in
            claim.spec.iter().flat_map(|spec| &spec.devices).flat_map(|all| all.requests.iter().flatten())
        {
            let ranked = spelled_out(request).enumerate();
            let alternatives = ranked.map(|(rank, named)| Alternative::new(named, rank, &claim, devices));
            let alternatives = alternatives.collect::<Result<Vec<_>, _>>()?;
            let place = format!("resource claim {}, request {}", ObjectKey::of(&*claim), request.name);
            let count = alternatives.iter().map(|alternative| alternative.count.unwrap_or(1)).min();
            least = least.saturating_add(count.ok_or_else(|| format!("{place}: unknown request type"))?);
            ensure(
                least <= DEVICES_PER_CLAIM,
                format!(
                    "{place}: exceeds the claim limit of {DEVICES_PER_CLAIM} devices; use several claims"
                ),
            )?;
            requests.push(alternatives);
        }
        Ok(Self { claim, requests })
    }
}

impl Alternative {
    fn new(
        (name, request): (String, ExactDeviceRequest),
        rank: usize,
        claim: &ResourceClaim,
        devices: &Devices,
    ) -> Result<Self, String> {
        let class_name = &request.device_class_name;
        let class = devices.classes.get(class_name).cloned();
        let class =
            class.ok_or_else(|| format!("request {name}: device class {class_name} does not exist"))?;
        let mut selectors = devices.selectors.compile(
            &format!("class {class_name}"),
            class.spec.as_ref().and_then(|spec| spec.selectors.as_deref()),
        )?;
        selectors.extend(
            devices
                .selectors
                .compile(&format!("claim {}", ObjectKey::of(claim)), request.selectors.as_deref())?,
        );
        let count = match request.allocation_mode.as_deref() {
            None | Some("ExactCount") => Some(request.count.unwrap_or(1).max(1) as usize),
            Some("All") => None,
            Some(mode) => return Err(format!("request {name}: unsupported count mode {mode}")),
        };
        let constraints = claim
            .spec
            .iter()
            .flat_map(|spec| &spec.devices)
            .flat_map(|all| all.constraints.iter().flatten())
            .cloned();
        let constraints =
            constraints.enumerate().filter(|(_, rule)| applies(rule.requests.as_deref(), &name)).collect();
        Ok(Self { name, rank, request, count, class, selectors, constraints })
    }

    pub fn is_admin(&self) -> bool {
        self.request.admin_access == Some(true)
    }
}

/// Whether the `requests` of a constraint or a configuration mean this alternative. An empty list means all.
pub fn applies(requests: Option<&[String]>, alternative: &str) -> bool {
    let (requests, parent) = (requests.unwrap_or_default(), alternative.split('/').next());
    requests.is_empty() || requests.iter().any(|name| name == alternative || Some(name.as_str()) == parent)
}

fn spelled_out(request: &DeviceRequest) -> impl Iterator<Item = (String, ExactDeviceRequest)> {
    let alternatives = request.first_available.iter().flatten().cloned().map(|sub| {
        let exact = ExactDeviceRequest {
            admin_access: None,
            allocation_mode: sub.allocation_mode,
            capacity: sub.capacity,
            count: sub.count,
            derived_attributes: sub.derived_attributes,
            device_class_name: sub.device_class_name,
            selectors: sub.selectors,
            tolerations: sub.tolerations,
        };
        (format!("{}/{}", request.name, sub.name), exact)
    });
    request.exactly.iter().map(|exact| (request.name.clone(), exact.clone())).chain(alternatives)
}
